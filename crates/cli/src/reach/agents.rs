//! Chooses among the agents on this host.

use trunkline_agent::socket::{Folders, LocalAgent, LocalError};
use trunkline_proto::NodeName;

use crate::context::{Context, own_release};

/// The agent for a command without NODE: that of the release that has this program, else the only one.
pub(crate) async fn own(cx: &Context) -> Result<LocalAgent, LocalError> {
    LocalAgent::own(own_release().as_deref(), &folders(cx)).await
}

/// The agent that serves `node`, else one whose node is connected to it, else one that lists it, else the only one.
pub(crate) async fn that_knows(node: &NodeName, cx: &Context) -> Option<LocalAgent> {
    let mut all = LocalAgent::all(&folders(cx)).await;
    let lists = |agent: &LocalAgent| {
        let topologies = agent.status.topologies.iter();
        let mut peers = topologies.flat_map(|topology| &topology.peers);
        peers.any(|peer| peer.node == node.as_str())
    };
    let at = all
        .iter()
        .position(|agent| agent.node == *node)
        .or_else(|| all.iter().position(|agent| agent.has_link_to(node)))
        .or_else(|| all.iter().position(lists))
        .or_else(|| (all.len() == 1).then_some(0))?;
    Some(all.swap_remove(at))
}

fn folders(cx: &Context) -> Folders {
    Folders::new(cx.env.path("XDG_RUNTIME_DIR"))
}
