//! The agent's own hidden nodes: one for each form of its name (see [`crate::own_name`]).

use std::sync::Arc;

use trunkline_node::{Node, Resolve, StartError, Target};
use trunkline_proto::{NodeName, Reason};

use super::{AttachConfig, AttachError};
use crate::own_name::{OwnName, old_form};

/// Both nodes. The agent connects to any BEAM node with only one of them.
#[derive(Clone, Debug)]
pub(super) struct HiddenNodes {
    new: Node,
    /// Connects only to nodes that refuse the name of `new`.
    old: Node,
    epmd_port: u16,
}

impl HiddenNodes {
    pub(super) async fn start(
        config: &AttachConfig,
        resolver: &Arc<dyn Resolve>,
    ) -> Result<Self, AttachError> {
        let new = config.agent_name()?;
        let old = old_form(&new).expect("the agent's name begins with rem-trunkline-");
        Ok(Self {
            new: start(new, config, resolver).await?,
            old: start(old, config, resolver).await?,
            epmd_port: config.epmd_port,
        })
    }

    /// Connects to `target` under the name that it allows. Returns the node that has the connection.
    pub(super) async fn connect(&self, target: &Target) -> Result<&Node, Reason> {
        let mut name = OwnName::towards(self.new.name(), &target.name, self.epmd_port);
        loop {
            let is_new = name.get() == self.new.name();
            let node = if is_new { &self.new } else { &self.old };
            let result = node.connect(target).await;
            let result = result.map(|_| node).map_err(|error| error.into_reason());
            if !name.switches_after(&result) {
                return result;
            }
        }
    }

    /// The node with the new name, and the one with the old name.
    pub(super) const fn both(&self) -> [&Node; 2] {
        [&self.new, &self.old]
    }
}

async fn start(
    name: NodeName,
    config: &AttachConfig,
    resolver: &Arc<dyn Resolve>,
) -> Result<Node, StartError> {
    let mut node = Node::builder(name)
        .cookie(config.cookie.clone())
        .epmd_port(config.epmd_port)
        // A second agent must not replace the first one.
        .respect_existing()
        // The session decides when to dial.
        .auto_connect(false)
        .resolver(Arc::clone(resolver));
    if let Some(tls) = &config.tls {
        node = node.tls(tls.clone());
    }
    node.start().await
}
