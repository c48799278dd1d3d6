//! The messages between the demo and its nodes. A node gets one JSON line on stdin and prints one
//! for each event on stdout. The cookie is sent this way, because other users can see arguments.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use trunkline_proto::NodeName;

/// The configuration of a node. It has no `Debug`, because it contains the cookie.
#[derive(Serialize, Deserialize)]
pub(crate) struct NodeSetup {
    /// The node's name.
    pub(crate) name: String,
    /// The names of all nodes.
    pub(crate) nodes: Vec<String>,
    /// The port of the EPMD.
    pub(crate) epmd_port: u16,
    /// The address of the name server.
    pub(crate) nameserver: SocketAddr,
    /// The name to look up.
    pub(crate) query: String,
    /// The cookie.
    pub(crate) secret_cookie: String,
}

/// An event of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub(crate) enum Report {
    /// The node listens and is registered.
    Ready,
    /// The node is connected to `peer`.
    Up { peer: String },
    /// The node has lost the connection to `peer`.
    Down { peer: String, why: String },
    /// A dial failed for a reason that needs an operator. `line` is what an agent logs.
    CannotConnect { line: String },
    /// The node can't start.
    Failed { why: String },
}

impl Report {
    /// [`Report::Up`] for this peer.
    pub(crate) fn up(peer: &NodeName) -> Self {
        Self::Up {
            peer: peer.to_string(),
        }
    }
}
