//! Finds `config :trunkline, dead_after:` outside of the node, which gives it to its agent in a
//! variable.

use trunkline_agent::config::DEAD_AFTER_VARIABLE;
use trunkline_discovery::Env;

use super::child::key_of_release;
use crate::context::Context;

/// Gives `cx` the value among the lines that an application has printed.
pub(super) fn take(printed: &str, cx: &Context) {
    let mut lines = printed.lines().rev();
    if let Some(value) = lines.find_map(|line| line.strip_prefix(MARK)) {
        cx.dead_after.set(value.trim().to_owned()).ok();
    }
}

/// The environment as the application's agent would have it. `mix trunkline` sets the variable
/// itself.
pub(crate) fn agent_env(cx: &Context) -> Env {
    let of_release = || {
        let term = key_of_release("dead_after", &cx.env)?;
        let is_off = term.is_atom("nil") || term.is_atom("false");
        let text = trunkline_etf::from_term(&term).unwrap_or_else(|_| term.to_string());
        (!is_off).then_some(text)
    };

    let mut env = cx.env.clone();
    let value = cx.dead_after.get().cloned().or_else(of_release);
    if let Some(value) = value.filter(|value| !value.is_empty()) {
        env.set(DEAD_AFTER_VARIABLE, value);
    }
    env
}

/// The start of the line in `elixir/lib/trunkline/topologies.ex`.
const MARK: &str = "config :trunkline, dead_after:";
