//! Errors that end a connection, and reasons why a message can't be sent.

use thiserror::Error;
use trunkline_etf::DecodeError;

use crate::control::ControlError;

/// Why a connection can't go on. An [`Inbound`](super::Inbound) returns nothing afterwards: close
/// the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConnectionError {
    /// The peer was silent for longer than its tick time allows.
    #[error("nothing was received for longer than the tick time")]
    TickTimeout,
    /// A frame beyond [`Limits::frame`](super::Limits::frame).
    #[error("a frame of {len} bytes is too large")]
    FrameTooLarge {
        /// The length that was claimed.
        len: usize,
    },
    /// A frame that begins with no known number, or with one that was not negotiated.
    #[error("an unexpected frame that begins with {0}")]
    UnexpectedFrame(u8),
    /// A frame that ends inside its header.
    #[error("a truncated frame")]
    Truncated,
    /// A header refers to an entry of the atom cache that does not exist.
    #[error("the atom cache has no entry {slot}")]
    NoSuchAtom {
        /// Segment × 256 + index.
        slot: u16,
    },
    /// A new entry of the atom cache is not an atom.
    #[error("an atom in a header is too long or not UTF-8")]
    BadAtom,
    /// More atoms in the cache than [`Limits::atoms`](super::Limits::atoms).
    #[error("more than {limit} atoms in the cache")]
    TooManyAtoms {
        /// The limit.
        limit: usize,
    },
    /// A fragment without a first one, or out of order.
    #[error("fragment {fragment} of sequence {sequence} is out of order")]
    FragmentOutOfOrder {
        /// The sender's number for the message.
        sequence: u64,
        /// Counts down to 1.
        fragment: u64,
    },
    /// More unfinished messages than [`Limits::sequences`](super::Limits::sequences).
    #[error("too many unfinished messages")]
    TooManySequences,
    /// Control messages of unfinished messages beyond
    /// [`Limits::unfinished`](super::Limits::unfinished).
    #[error("control messages of unfinished messages take more than {limit} bytes")]
    UnfinishedTooLarge {
        /// The limit.
        limit: usize,
    },
    /// The control message is not a valid term.
    #[error("invalid control message: {0}")]
    Term(#[from] DecodeError),
    /// The control message is not in the specification.
    #[error("invalid control message: {0}")]
    Control(#[from] ControlError),
    /// A message without its payload.
    #[error("a message without its payload")]
    NoPayload,
    /// Bytes after a message that has no payload.
    #[error("bytes after a message that has no payload")]
    Trailing,
}

/// Why a message can't be sent. The connection is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PushError {
    /// The control message needs a payload and there is none, or the other way round.
    #[error("the payload does not match its control message")]
    Payload,
    /// A frame holds 4 GiB at most.
    #[error("a message of {len} bytes is too large")]
    TooLarge {
        /// Its length.
        len: usize,
    },
}
