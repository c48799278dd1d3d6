//! The agent that `exec` runs for the node of its child.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use trunkline_agent::Agent;
use trunkline_agent::config::Mode;
use trunkline_agent::erl_flags::ErlFlags;
use trunkline_agent::identity::Identity;
use trunkline_discovery::platform::{Env, FoundCookie, Named};

use crate::context::Context;
use crate::failure::Failure;

/// Starts the agent before the child, so that a wrong configuration stops both. `flags` and `env` are those of
/// the child.
pub(crate) async fn start(
    cx: &Context,
    named: &Named,
    cookie: FoundCookie,
    flags: ErlFlags,
    env: &Env,
) -> Result<Agent, Failure> {
    let mut config = cx.agent_config(env)?;
    if config.node.mode == Mode::Member {
        let what = "mode = \"member\" is for trunkline run: with exec, CMD is the node";
        return Err(Failure::usage(what, "[node]", "leave the key out"));
    }
    config.flags = flags;
    let identity = Identity {
        node: named.node.clone(),
        source: named.source.to_string(),
    };
    Ok(Agent::start_before_application(config, identity, cookie, env).await?)
}

/// Returns when the node has answered for [`SETTLED`]. A BEAM registers its name some milliseconds before it
/// handles signals.
pub(crate) async fn node_is_up(agent: &Agent) {
    let begun = Instant::now();
    let mut since = None;
    loop {
        let since = match agent.node_answers() {
            true => *since.get_or_insert_with(Instant::now),
            false => {
                since = None;
                Instant::now()
            }
        };
        if since.elapsed() >= SETTLED {
            return;
        }
        let starting = begun.elapsed() < STARTING;
        sleep(if starting {
            POLL_INTERVAL
        } else {
            SLOW_POLL_INTERVAL
        })
        .await;
    }
}

/// Twenty times the delay between registration and signal handling on an idle machine.
const SETTLED: Duration = Duration::from_millis(300);

/// How often to ask the agent during the first [`STARTING`].
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often to ask it later.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Most nodes are up after this time.
const STARTING: Duration = Duration::from_secs(30);
