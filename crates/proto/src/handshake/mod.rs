//! The distribution handshake, version 6 (`erl_dist_protocol`, "Distribution Handshake"), as state
//! machines without I/O. Each state is a struct that takes and returns frames.
//!
//! ```text
//! initiator                                              acceptor
//! Start            -- send_name -->                      AwaitName
//! AwaitStatus      <-- status --                         Caller (its driver decides)
//!   AliveQuestion  -- status true/false -->                AwaitAlive
//! AwaitChallenge   <-- send_challenge --                 Challenger
//! Greeted          -- send_challenge_reply -->           AwaitReply
//! AwaitAck         <-- send_challenge_ack --             AwaitReply
//! Connected                                              Connected
//! ```
//!
//! Start with [`initiator::Start`] or [`acceptor::AwaitName`]. A [`HandshakeFramer`] splits
//! received bytes into frames; the frames here have no length. Challenges are arguments, because
//! they must be unpredictable and this crate has no randomness.

pub mod acceptor;
mod admission;
mod error;
mod framer;
pub mod initiator;
mod message;
mod other_protocol;

pub use admission::{Admission, dynamic_name};
pub use error::HandshakeError;
pub use framer::{FrameTooLarge, HandshakeFramer, Prefix};
pub use message::{
    Challenge, ChallengeAck, ChallengeReply, Malformed, MessageKind, SendName, Status,
};
pub use other_protocol::other_protocol;

use alloc::string::String;

use crate::{Creation, Flags, NodeName};

/// What this node says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Local {
    /// Its name, or the request for one.
    pub name: LocalName,
    /// Its flags. [`Flags::hidden_default`] for a node that uses this crate.
    pub flags: Flags,
    /// Its creation. [`Creation::ANY`] with [`LocalName::Dynamic`].
    pub creation: Creation,
}

impl Local {
    /// A node with a name.
    pub const fn new(name: NodeName, flags: Flags, creation: Creation) -> Self {
        Self {
            name: LocalName::Fixed(name),
            flags,
            creation,
        }
    }

    /// A node that gets name and creation from the acceptor. Such a node is always hidden.
    pub fn dynamic(host: impl Into<String>, flags: Flags) -> Self {
        Self {
            name: LocalName::Dynamic { host: host.into() },
            flags: flags.with(Flags::NAME_ME).without(Flags::PUBLISHED),
            creation: Creation::ANY,
        }
    }
}

/// The name that a caller sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalName {
    /// A name of its own.
    Fixed(NodeName),
    /// The caller asks the acceptor for a name (`NAME_ME`).
    Dynamic {
        /// The host of that name, the part after the `@`.
        host: String,
    },
}

/// What the other node says about itself in its first message, before any cookie is checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Greeting {
    /// Its name.
    pub name: NodeName,
    /// The flags that it announced.
    pub flags: Flags,
    /// Its creation.
    pub creation: Creation,
}

/// The result of a handshake: both sides have proved the cookie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connected {
    /// This node's name. If it asked for one, the acceptor has chosen it.
    pub me: NodeName,
    /// This node's creation. If it asked for a name, the acceptor has chosen it.
    pub my_creation: Creation,
    /// The other node's name.
    pub peer: NodeName,
    /// The flags that the other node announced.
    pub peer_flags: Flags,
    /// The flags of this connection: those that both nodes announced.
    pub flags: Flags,
    /// The other node's creation.
    pub creation: Creation,
}

/// Which of two simultaneous dials is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Race {
    /// The caller's: answer [`acceptor::Caller::accept_simultaneous`], and give up our own attempt.
    Theirs,
    /// Ours: answer [`acceptor::Caller::refuse_nok`], and keep our own attempt.
    Ours,
}

/// Decides which dial is kept when `caller` connects while `me` is dialling it. The greater name
/// wins, compared byte by byte.
pub fn race(me: &NodeName, caller: &NodeName) -> Race {
    if caller.as_str().as_bytes() > me.as_str().as_bytes() {
        Race::Theirs
    } else {
        Race::Ours
    }
}
