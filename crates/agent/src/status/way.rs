//! The JSON of `/api/v1/way`.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// Where the agent dials a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Way {
    /// The address, if it doesn't come from the node's name.
    pub address: Option<IpAddr>,
    /// The distribution port. Null if EPMD is asked for it.
    pub port: Option<u16>,
    /// Whether it is the agent's own node, and other nodes must ask EPMD for that port.
    pub needs_epmd: bool,
}
