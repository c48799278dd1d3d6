//! Finds the node's name. The sources have a fixed order.

use std::fmt;

use trunkline_proto::{Basename, NodeName};

use super::droplet::Metadata;
use super::host::Listed;
use super::kubernetes::{self, PodHost};
use super::{
    CloudHost, Env, Network, OwnAddress, Platform, PlatformError, clouds, detect, fly, guess, host,
};
use crate::dns::Family;
use crate::naming::Naming;

/// The operator's settings for the name. By default everything is detected.
#[derive(Clone, Debug, Default)]
pub struct NameOptions {
    /// The flag, which overrides everything else.
    pub flag: Option<NodeName>,
    /// `[node] name` of the configuration.
    pub config: Option<NodeName>,
    /// Whether to ignore `RELEASE_NODE` (`env --force`).
    pub ignore_release_node: bool,
    /// The platform to use instead of the detected one.
    pub platform: Option<Platform>,
    /// Droplets: the network of the address.
    pub network: Network,
    /// Droplets: whether to use the IPv6 address.
    pub ipv6: bool,
    /// Droplets: the part before the `@`. The Droplet's name if not set.
    pub basename: Option<Naming>,
    /// Fly: the part before the `@`. Made from the app's name and its image if not set.
    pub fly_basename: Option<Basename>,
    /// Pods: the part before the `@`. Without it they have no name.
    pub pod_basename: Option<Basename>,
    /// Pods: what follows the `@`.
    pub pod_host: PodHost,
    /// Droplets: the address of the metadata service. `droplet::METADATA_URL` if not set.
    pub metadata_url: Option<String>,
    /// Machines of other clouds: how the topologies of these clouds name them.
    pub clouds: Vec<CloudHost>,
    /// Nodes that topologies list by name. The one with an address of this host is our own.
    pub listed: Vec<NodeName>,
    /// Services that may know the address for the name. They come before the platform.
    pub own_addresses: Vec<OwnAddress>,
    /// Hosts of no known platform: the part before the `@`. Without it they have no name.
    pub host_basename: Option<Basename>,
    /// Hosts of no known platform: host names whose addresses are those of the nodes.
    pub hosts: Vec<String>,
}

impl NameOptions {
    /// Sets the part before the `@` for every platform. Listed nodes have names of their own, so
    /// they are removed.
    #[must_use]
    pub fn with_basename(mut self, basename: &Basename) -> Self {
        for host in &mut self.clouds {
            host.basename = Some(Naming::Fixed(basename.clone()));
        }
        Self {
            basename: Some(Naming::Fixed(basename.clone())),
            fly_basename: Some(basename.clone()),
            pod_basename: Some(basename.clone()),
            host_basename: Some(basename.clone()),
            listed: Vec::new(),
            ..self
        }
    }

    /// The platform that names this node: the given one, the detected one, or the cloud of a
    /// topology if this is one of its machines. That cloud comes before a platform that only a
    /// token shows.
    pub fn platform_here(&self, env: &Env) -> Option<Platform> {
        let detected = || match detect(env) {
            Some(detected) if !detected.is_guess() => Some(detected.platform),
            guess => clouds::here(&self.clouds, env).or_else(|| guess.map(|guess| guess.platform)),
        };
        self.platform.or_else(detected)
    }
}

/// A name, and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The name. From `RELEASE_NODE`, flag and configuration it is as written, from a platform it
    /// is canonical.
    pub node: NodeName,
    /// Its source.
    pub source: NameSource,
}

/// The source of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NameSource {
    /// The command line.
    Flag,
    /// The configuration file.
    Config,
    /// `RELEASE_NODE`.
    ReleaseNode,
    /// The platform.
    Platform(Platform),
    /// A topology lists the node, and this host has its address.
    Listed,
    /// The basename of a topology, and this host's address.
    Host,
}

impl fmt::Display for NameSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag => f.pad("--name"),
            Self::Config => f.pad("the configuration"),
            Self::ReleaseNode => f.pad("RELEASE_NODE"),
            Self::Platform(platform) => platform.fmt(f),
            Self::Listed => f.pad("the topology that lists it"),
            Self::Host => f.pad("the topology's basename and this host's address"),
        }
    }
}

/// The node's name: the [`given`] one, otherwise the listed node of this host, otherwise one with
/// an address that a service knows, otherwise the platform's. The local EPMD would be the last
/// source. Callers ask it themselves, because it is only valid for attaching to a running node.
///
/// A Droplet that only the host shows is a guess. An address of this host that a topology lists
/// replaces one that neither the host nor the list has. Where a topology lists both families, the
/// address is of the `preferred` one.
pub async fn name(
    env: &Env,
    options: &NameOptions,
    preferred: Family,
) -> Result<Named, PlatformError> {
    if let Some(named) = given(env, options)? {
        return Ok(named);
    }

    let named = |node, source| Ok(Named { node, source });
    let listed = match options.platform {
        None => host::look_in(&options.listed, env.text("RELEASE_NAME")).await,
        Some(_) => Listed::Unclear,
    };
    let unnamed = match listed {
        Listed::Here(node) => return named(node, NameSource::Listed),
        Listed::Elsewhere => PlatformError::NotListed,
        Listed::Unclear if options.host_basename.is_some() => PlatformError::NoRoute,
        Listed::Unclear => PlatformError::NoPlatform,
    };

    if options.platform.is_none()
        && let Some(basename) = &options.host_basename
        && let Some(ip) = host::known_address(&options.own_addresses).await
    {
        return named(NodeName::from_ip(basename, ip), NameSource::Host);
    }

    let Some(platform) = options.platform_here(env) else {
        return on_other_host(options, preferred).await.ok_or(unnamed);
    };
    let found = on_platform(platform, env, options).await;

    // A guess can be wrong: a container on a Droplet has another address than the Droplet, and
    // DigitalOcean's token may be set on a host that is no Droplet.
    if guess::is_guess(platform, options) {
        let better = match &found {
            Ok(node) => guess::corrected(node, platform, options, preferred).await,
            Err(_) if platform != Platform::Droplet => None,
            Err(PlatformError::Metadata { .. })
                if detect(env).is_some_and(|detected| detected.is_guess()) =>
            {
                return on_other_host(options, preferred).await.ok_or(unnamed);
            }
            Err(_) => guess::from_list(options, preferred).await,
        };
        if let Some(better) = better {
            return Ok(better);
        }
    }
    named(found?, NameSource::Platform(platform))
}

async fn on_platform(
    platform: Platform,
    env: &Env,
    options: &NameOptions,
) -> Result<NodeName, PlatformError> {
    match platform {
        Platform::Fly => fly::node_name(env, options.fly_basename.as_ref()),
        Platform::Kubernetes => {
            kubernetes::node_name(env, options.pod_basename.as_ref(), &options.pod_host)
        }
        Platform::Droplet => droplet(options).await,
        cloud => clouds::node_name(cloud, options, env).await,
    }
}

async fn on_other_host(options: &NameOptions, preferred: Family) -> Option<Named> {
    let basename = options.host_basename.as_ref()?;
    let hosts = &options.hosts;
    let listed = &options.listed;
    let ip = host::own_address(&options.own_addresses, hosts, listed, preferred).await?;
    Some(Named {
        node: NodeName::from_ip(basename, ip),
        source: NameSource::Host,
    })
}

/// The name that a person set by flag, configuration or `RELEASE_NODE`.
///
/// # Errors
/// A `RELEASE_NODE` that is no name.
pub fn given(env: &Env, options: &NameOptions) -> Result<Option<Named>, PlatformError> {
    let named = |node: NodeName, source| Ok(Some(Named { node, source }));
    if let Some(node) = &options.flag {
        return named(node.clone(), NameSource::Flag);
    }
    if let Some(node) = &options.config {
        return named(node.clone(), NameSource::Config);
    }
    let text = env.get("RELEASE_NODE");
    let Some(text) = text.filter(|_| !options.ignore_release_node) else {
        return Ok(None);
    };
    let text = text.to_string_lossy();
    // For a release `RELEASE_NODE=my_app` is enough.
    let completed = || {
        text.parse::<Basename>()
            .ok()
            .and_then(|_| host::completed(&text, env))
    };
    let node = text.parse().or_else(|why| {
        completed().ok_or_else(|| PlatformError::BadName {
            place: "RELEASE_NODE",
            value: text.clone().into_owned(),
            why,
        })
    })?;
    named(node, NameSource::ReleaseNode)
}

async fn droplet(options: &NameOptions) -> Result<NodeName, PlatformError> {
    let metadata = Metadata::new(options.metadata_url.as_deref())?;
    metadata
        .node_name(options.network, options.ipv6, options.basename.as_ref())
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env(vars: &[(&str, &str)]) -> Env {
        vars.iter().copied().collect::<Env>().with_root("/nowhere")
    }

    #[tokio::test]
    async fn order() {
        let mut options = NameOptions {
            flag: "a@h".parse().ok(),
            config: "b@h".parse().ok(),
            ..NameOptions::default()
        };
        let fly = [("FLY_APP_NAME", "d"), ("FLY_PRIVATE_IP", "fdaa::1")];
        let mut env = env(&fly);
        env.set("RELEASE_NODE", "c@h");
        let mut seen = Vec::new();
        for step in 0..4 {
            let named = name(&env, &options, Family::V4).await.unwrap();
            seen.push(format!("{} from {}", named.node, named.source));
            match step {
                0 => options.flag = None,
                1 => options.config = None,
                _ => options.ignore_release_node = true,
            }
        }
        assert_eq!(
            seen,
            [
                "a@h from --name",
                "b@h from the configuration",
                "c@h from RELEASE_NODE",
                "d@fdaa::1 from fly"
            ]
        );
    }

    #[tokio::test]
    async fn nothing_to_go_by() {
        let options = NameOptions::default();
        assert_eq!(
            name(&env(&[]), &options, Family::V4).await,
            Err(PlatformError::NoPlatform)
        );
        let bad = name(&env(&[("RELEASE_NODE", "a b")]), &options, Family::V4).await;
        assert!(matches!(
            bad,
            Err(PlatformError::BadName {
                place: "RELEASE_NODE",
                ..
            })
        ));
    }

    #[tokio::test]
    async fn list_is_blamed_only_when_all_its_nodes_are_on_other_hosts() {
        let uname = rustix::system::uname();
        let own = |alive| format!("{alive}@{}", uname.nodename().to_string_lossy());
        for (listed, expected) in [
            (["a@203.0.113.5", "b@127.0.0.1"], PlatformError::NotListed),
            (["a@localhost", "b@127.0.0.1"], PlatformError::NoPlatform),
            ([&own("a"), &own("b")], PlatformError::NoPlatform),
        ] {
            let options = NameOptions {
                listed: listed.map(|node| node.parse().unwrap()).into(),
                ..NameOptions::default()
            };
            let named = name(&env(&[]), &options, Family::V4).await;
            assert_eq!(named, Err(expected), "{listed:?}");
        }
    }

    #[tokio::test]
    async fn what_topologies_say_comes_before_the_platform() {
        let fly = env(&[("FLY_APP_NAME", "d"), ("FLY_PRIVATE_IP", "fdaa::1")]);
        let uname = rustix::system::uname();
        let own = format!("web@{}", uname.nodename().to_string_lossy());
        let mut options = NameOptions {
            listed: vec![own.parse().unwrap()],
            host_basename: "app".parse().ok(),
            ..NameOptions::default()
        };
        let named = name(&fly, &options, Family::V4).await.unwrap();
        assert_eq!(
            (named.node.as_str(), named.source),
            (own.as_str(), NameSource::Listed)
        );
        options.listed.clear();
        let named = name(&fly, &options, Family::V4).await.unwrap();
        assert_eq!(named.source, NameSource::Platform(Platform::Fly));
        // There is no platform, but a topology sets the names of the nodes.
        options.hosts = vec!["localhost".to_owned()];
        let named = name(&env(&[]), &options, Family::V4).await.unwrap();
        assert_eq!(
            (named.node.alive(), named.source),
            ("app", NameSource::Host)
        );
        assert!(named.node.ip().is_some_and(|ip| ip.is_loopback()));
    }
}
