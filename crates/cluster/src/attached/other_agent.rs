//! Finds an agent that serves our node under the other form of our name. The node itself refuses
//! only a second agent with the same name.

use std::time::Duration;

use tokio::time::sleep;
use trunkline_node::Target;
use trunkline_node::probe::{Depth, ProbeConfig, probe};
use trunkline_proto::{NodeName, Reason, Step};

use crate::beam::calls::Beam;
use crate::member::MemberError;
use crate::remote::hidden_nodes::HiddenNodes;

/// The name of the other agent, if one is connected to the node. Fails if our connection has ended.
pub(super) async fn find(ours: &HiddenNodes, beam: &Beam) -> Result<Option<NodeName>, Reason> {
    let hidden = match beam.nodes("hidden").await {
        Ok(hidden) => hidden,
        Err(MemberError::Failed(_)) => return Ok(None),
        Err(MemberError::Detached) => {
            let step = Step::Connect;
            return Err(Reason::Closed { step });
        }
    };
    let mut names = ours.both().into_iter().map(|node| node.name());
    let other = names.find(|name| *name != beam.node.name() && hidden.contains(*name));
    Ok(other.cloned())
}

/// Waits while the node has a connection to `other`. The node's answer to a greeting under that
/// name shows this, so the application sees no link come and go.
pub(super) async fn wait_until_gone(other: NodeName, probing: &ProbeConfig, target: &Target) {
    let config = ProbeConfig {
        me: other,
        depth: Depth::Greeting,
        ..probing.clone()
    };
    loop {
        sleep(LOOK).await;
        match probe(&config, target).await.result {
            Err(Reason::AlreadyConnected) => {}
            Err(Reason::NotAllowed { .. }) => return sleep(REFUSED_PAUSE).await,
            _ => return,
        }
    }
}

/// How often we look for the other agent. A second agent with the same name retries as often.
const LOOK: Duration = Duration::from_secs(1);

/// The node logs each greeting that it refuses.
const REFUSED_PAUSE: Duration = Duration::from_secs(20);
