//! Asks the agent on this host where it dials its node and that node's peers.

use std::sync::Arc;

use tokio::sync::Semaphore;
use trunkline_agent::socket::{LocalAgent, Way};
use trunkline_node::Target;
use trunkline_proto::NodeName;

/// At most this many questions at once. The agent closes the oldest of more than 32 connections.
static QUESTIONS: Semaphore = Semaphore::const_new(16);

/// The agent whose ways a command takes. Without one it knows no way.
#[derive(Clone, Debug, Default)]
pub(crate) struct AgentWays(Option<Arc<LocalAgent>>);

impl AgentWays {
    /// `epmd_port` is that of the command. Another EPMD than the agent's has other nodes, which may
    /// have the same names.
    pub(crate) fn new(agent: Option<&LocalAgent>, epmd_port: u16) -> Self {
        let agent = agent.filter(|agent| agent.status.node.epmd_port == epmd_port);
        Self(agent.cloned().map(Arc::new))
    }

    /// The agent's present way to `node`, if it has one.
    pub(crate) async fn to(&self, node: &NodeName) -> Option<Way> {
        let agent = self.0.as_ref()?;
        let _turn = QUESTIONS.acquire().await.ok()?;
        agent.way_to(node).await
    }

    /// Where to dial now: as the agent does, else at `plain`. Each dial asks again, because a node
    /// that restarts gets another port.
    pub(crate) async fn target(&self, plain: Target) -> Target {
        let way = self.to(&plain.name).await;
        along(way, plain)
    }
}

/// `plain` with the address and the port of `way`, if there is one.
pub(super) fn along(way: Option<Way>, plain: Target) -> Target {
    match way {
        Some(Way { address, port, .. }) => Target {
            name: plain.name,
            address,
            port,
        },
        None => plain,
    }
}
