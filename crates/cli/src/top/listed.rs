//! The peers that the agent on this host misses. No link leads to them, so only its sources show
//! that they belong to the cluster.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use tokio::time::sleep;
use trunkline_agent::socket::LocalAgent;
use trunkline_agent::status::{AgentStatus, PeerStatus};

use super::poll::Poller;

#[derive(Default)]
pub(crate) struct Listed {
    /// The agent's node. The list applies only while that is a member.
    pub(crate) by: String,
    /// Each peer, and why it isn't connected.
    pub(crate) absent: BTreeMap<String, String>,
}

impl Listed {
    /// Leaves out the peers that are away on purpose.
    pub(super) fn of(agent: &LocalAgent) -> Self {
        let planned = &agent.health.draining;
        let mut absent = agent.status.absent();
        absent.retain(|peer| !peer.runs_other_image() && !planned.contains(&peer.node));
        let absent = absent.into_iter().map(|peer| {
            let why = cause(peer, &agent.status).map(|why| format!(": {why}"));
            let why = format!("listed, but not connected{}", why.unwrap_or_default());
            (peer.node.clone(), why)
        });
        Self {
            by: agent.node.to_string(),
            absent: absent.collect(),
        }
    }
}

/// A third member may know only the broken path.
fn cause(peer: &PeerStatus, status: &AgentStatus) -> Option<String> {
    let path = status
        .broken_paths
        .iter()
        .find(|it| it.contains(&peer.node));
    let path = path.map(|[one, other]| format!("{one} and {other} can't connect"));
    peer.reason.as_ref().map(|why| why.text.clone()).or(path)
}

impl Poller<'_> {
    /// Keeps the list current. The next sample applies it.
    pub(super) async fn follow_agent(&self, interval: Duration) -> Infallible {
        let Some(agent) = &self.peer.agent else {
            return std::future::pending().await;
        };
        loop {
            sleep(interval.max(Duration::from_secs(1))).await;
            // An agent that doesn't answer has not found its peers again.
            if let Ok(agent) = agent.again().await {
                // Subscribers wait for samples.
                self.cluster.send_if_modified(|cluster| {
                    cluster.listed = Listed::of(&agent);
                    false
                });
            }
        }
    }
}
