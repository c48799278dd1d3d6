//! Waits for an agent that has just started. Before it has attached it lists no peer, so `doctor`
//! would dial none.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use trunkline_agent::socket::{Folders, LocalAgent};

/// Whether the agent is not attached, and has neither a reason nor a planned stop.
pub(super) fn is_pending(agent: &LocalAgent) -> bool {
    let node = &agent.status.node;
    !node.attached && node.reason.is_none() && !agent.health().draining.contains(&node.name)
}

/// The agents, as soon as those of the examined nodes have attached and tried their peers, or after
/// `limit`.
pub(super) async fn wait(
    mut agents: Vec<LocalAgent>,
    is_examined: impl Fn(&LocalAgent) -> bool,
    folders: &Folders,
    limit: Duration,
) -> Vec<LocalAgent> {
    if !agents.iter().any(|it| is_examined(it) && is_pending(it)) {
        return agents;
    }

    let began = Instant::now();
    let connects =
        |it: &LocalAgent| it.status.node.attached && it.first_round_ended() == Some(false);
    let starts = |it: &LocalAgent| is_examined(it) && (is_pending(it) || connects(it));
    while agents.iter().any(starts) && began.elapsed() < limit {
        sleep(LOOK).await;
        agents = LocalAgent::all(folders).await;
    }
    agents
}

const LOOK: Duration = Duration::from_millis(200);
