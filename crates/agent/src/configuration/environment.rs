//! The topology when none is configured: the environment chooses it.

use trunkline_discovery::Env;
use trunkline_discovery::platform::{StrategyChoice, default_strategy};

use super::TopologyOptions;
use crate::release::erl_flags::ErlFlags;

/// The topology that the environment chooses, and why, in one clause.
pub(super) fn choose(env: &Env) -> (TopologyOptions, String) {
    let chosen = default_strategy(env);
    let why = match chosen.choice {
        StrategyChoice::LocalEpmd => "nothing else is configured".to_owned(),
        _ => format!("${} is set", chosen.because),
    };
    // A node with a fixed port has no EPMD to ask.
    let is_off =
        chosen.choice == StrategyChoice::LocalEpmd && ErlFlags::of(env).node_port().is_some();
    let (strategy, mut options) = chosen.choice.options();
    if is_off {
        options.insert("enabled".into(), false.into());
    }
    (TopologyOptions::new(strategy, strategy, options), why)
}
