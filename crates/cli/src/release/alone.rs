//! A release that wants no cluster starts although nothing names its node.

use std::ffi::OsStr;

use trunkline_agent::Identity;
use trunkline_agent::identity::{build_cx, name};
use trunkline_discovery::platform::{Env, Platform, StrategyChoice, default_strategy};

use super::args::NameArgs;
use crate::context::Context;

/// Whether the release will start without distribution.
pub(crate) fn is_undistributed(env: &Env) -> bool {
    env.text("RELEASE_DISTRIBUTION") == Some("none")
}

/// The name that the mix release `release` has without Trunkline, if no peer looks for another one. For a node that nothing else names.
pub(crate) fn name(release: &OsStr, naming: &NameArgs, cx: &Context) -> Option<Identity> {
    let mut env = cx.env.clone();
    if env.get("RELEASE_NODE").is_some() {
        return None;
    }
    env.set("RELEASE_NAME", release);
    let why = no_cluster(&env, naming, cx)?;
    env.set("RELEASE_NODE", release);
    // With `RELEASE_DISTRIBUTION=name` on a host without a domain, OTP can't add the host.
    let on_loopback = || format!("{}@127.0.0.1", release.to_str()?).parse().ok();
    let node = name::given(None, &env).unwrap_or_else(|_| on_loopback())?;
    match why {
        NoCluster::Off => tracing::info!("every topology is off: starting alone as {node}"),
        NoCluster::Unconfigured => tracing::warn!(
            "no topology is configured: starting as {node}, without peers on other hosts · no trunkline.toml with a topology · \
             for a cluster, write one or set DNS_CLUSTER_QUERY"
        ),
    }
    let source = "the release's name and this host's".to_owned();
    Some(Identity { node, source })
}

enum NoCluster {
    /// Every topology is switched off.
    Off,
    /// Neither a file nor the environment has a topology.
    Unconfigured,
}

fn no_cluster(env: &Env, naming: &NameArgs, cx: &Context) -> Option<NoCluster> {
    let config = trunkline_agent::AgentConfig::load(cx.config_file().ok()?, env).ok()?;
    let config = config.with_fallback(cx.fallback());
    // A cloud's metadata service may fail for a moment, and the cloud's token may be set only for the agent.
    let platform = naming
        .platform
        .or_else(|| config.own_name(env).platform_here(env));
    if platform.is_some_and(|it| it != Platform::Kubernetes) {
        return None;
    }
    let has_topology = config.has_written_topology() || cx.fallback().is_some();
    if !has_topology && default_strategy(env).choice == StrategyChoice::LocalEpmd {
        return Some(NoCluster::Unconfigured);
    }
    let topologies = config.build(&build_cx(env).ok()?).ok()?;
    let is_off = topologies.iter().all(|topology| topology.off.is_some());
    is_off.then_some(NoCluster::Off)
}
