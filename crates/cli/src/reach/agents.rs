//! Chooses among the agents on this host.

use trunkline_agent::socket::{Folders, LocalAgent, LocalError};
use trunkline_proto::NodeName;

use crate::context::{Context, own_release};

/// The agent for a command without NODE: that of the release that has this program, else the only one.
pub(crate) async fn own(cx: &Context) -> Result<LocalAgent, LocalError> {
    LocalAgent::own(own_release().as_deref(), &folders(cx)).await
}

/// The agent that serves `node`, else one whose node is connected to it, else that of this program's release, else the only one.
pub(crate) async fn that_knows(node: &NodeName, cx: &Context) -> Option<LocalAgent> {
    let mut all = LocalAgent::all(&folders(cx)).await;
    let release = own_release();
    let is_own = |agent: &LocalAgent| {
        release
            .as_ref()
            .is_some_and(|root| agent.serves_release(root))
    };
    let at = all
        .iter()
        .position(|agent| agent.node == *node)
        .or_else(|| all.iter().position(|agent| agent.has_link_to(node)))
        .or_else(|| all.iter().position(is_own))
        .or_else(|| (all.len() == 1).then_some(0))?;
    Some(all.swap_remove(at))
}

fn folders(cx: &Context) -> Folders {
    Folders::new(cx.env.path("XDG_RUNTIME_DIR"))
}
