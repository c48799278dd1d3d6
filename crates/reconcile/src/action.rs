//! What the driver is asked to do, and how it went.

use core::net::IpAddr;

use trunkline_proto::{Creation, NodeName, Reason};

use crate::evidence::TopologyId;

/// One thing to do. The driver runs actions concurrently and reports the end of each.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Reach the peer, exchange greetings, and have our node dial it; then
    /// [`crate::Engine::connect_result`]. The action holds one of `max_attempts` slots until then.
    Connect {
        /// The peer and its address.
        target: Dial,
        /// How far our own handshake may go.
        proof: Proof,
    },
    /// The peer of a running [`Action::Connect`] should not be connected any more. An attempt that
    /// is waiting ends early. Its result is reported all the same.
    GiveUp {
        /// The peer.
        peer: NodeName,
    },
    /// Check the health of a peer; then [`crate::Engine::health`].
    Check {
        /// The topology whose check it is.
        topology: TopologyId,
        /// The peer and its address. The name is the listed one.
        target: Dial,
    },
    /// Probe the peer up to its greeting and no further; then [`crate::Engine::looked`].
    Look {
        /// The peer and its address.
        target: Dial,
    },
    /// Cut the link: the operator chose `on_removed = "disconnect"`. The link event follows.
    Disconnect {
        /// The peer.
        peer: NodeName,
    },
    /// Read the list of all links; then [`crate::Engine::audit`], or
    /// [`crate::Engine::audit_failed`].
    Audit,
}

/// A peer and its address.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Dial {
    /// The name.
    pub node: NodeName,
    /// The address, if a source knows a better one than the name gives.
    pub address: Option<IpAddr>,
    /// The distribution port, if a source knows it.
    pub port: Option<u16>,
}

/// How far our own handshake may go. A peer whose cookie differs logs each full handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Proof {
    /// No full handshake now.
    No,
    /// One, if the peer greets us and the connect still fails.
    WhenItFails,
    /// First, and our node dials the peer only if it passes: the last one did not.
    First,
}

/// How an attempt to connect went.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Attempt {
    /// Connected, or why not.
    pub result: Result<(), Reason>,
    /// The peer's creation, if it greeted us.
    pub creation: Option<Creation>,
    /// Whether a full handshake of our own was made.
    pub proved: bool,
}

impl From<Result<(), Reason>> for Attempt {
    fn from(result: Result<(), Reason>) -> Self {
        Self {
            result,
            creation: None,
            proved: false,
        }
    }
}

/// The links of our node, as an audit finds them.
pub type Links = alloc::collections::BTreeSet<NodeName>;
