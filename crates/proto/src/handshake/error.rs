//! Errors of the handshake, and which side causes them.

use alloc::string::ToString;
use alloc::vec::Vec;

use thiserror::Error;

use super::{FrameTooLarge, Malformed, Status};
use crate::{Flags, NodeName, Reason};

/// Why a handshake failed. The connection can't be used any more: write
/// [`HandshakeError::farewell`] and close it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum HandshakeError {
    /// The other end broke the protocol, or speaks another one.
    #[error("it sent {0}")]
    Malformed(#[from] Malformed),
    /// The other end speaks another protocol.
    #[error("it sent {0}")]
    FrameTooLarge(#[from] FrameTooLarge),
    /// A status that is not a valid answer at this point.
    #[error("it sent an unexpected status: {0:?}")]
    StatusNotDue(Status),
    /// The other node lacks flags that this one requires.
    #[error("it does not offer {missing}")]
    MissingFlags {
        /// The missing flags.
        missing: Flags,
    },
    /// The other node uses the handshake from before OTP 23.
    #[error("it uses the handshake of OTP 22 or older")]
    OldVersion,
    /// Another node answers than the one that was dialled.
    #[error("{actual} answers instead of {wanted}")]
    NameMismatch {
        /// The name that was dialled.
        wanted: NodeName,
        /// The name that answers.
        actual: NodeName,
    },
    /// The other end refuses this node.
    #[error("it does not allow this node")]
    NotAllowed,
    /// The other node was dialling this one, and its connection is kept.
    #[error("it dialled at the same time, and its attempt won")]
    Nok,
    /// The other node still has a connection to this name, and keeps it.
    #[error("it still has a connection to this name")]
    StillAlive,
    /// The proof was made with another cookie.
    #[error("it has a different cookie")]
    CookieMismatch,
}

impl HandshakeError {
    /// The error as a [`Reason`], which all parts of the project use.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Malformed(_) | Self::FrameTooLarge(_) | Self::StatusNotDue(_) => {
                Reason::NotDist {
                    detail: self.to_string(),
                }
            }
            Self::MissingFlags { .. } | Self::OldVersion => Reason::Incompatible {
                detail: self.to_string(),
            },
            Self::NameMismatch { actual, .. } => Reason::NameMismatch {
                actual: actual.clone(),
            },
            Self::NotAllowed => Reason::NotAllowed { here: false },
            Self::Nok => Reason::LostRace,
            Self::StillAlive => Reason::AlreadyConnected,
            Self::CookieMismatch => Reason::CookieMismatch,
        }
    }

    /// What an acceptor writes before it closes. A caller that lacks flags gets `not_allowed`.
    pub fn farewell(&self) -> Option<Vec<u8>> {
        match self {
            Self::MissingFlags { .. } | Self::OldVersion => Some(Status::NotAllowed.encode()),
            _ => None,
        }
    }

    pub(super) fn from_malformed(error: Malformed) -> Self {
        match error {
            Malformed::OldVersion => Self::OldVersion,
            other => Self::Malformed(other),
        }
    }

    /// Checks the flags that the other node announced.
    pub(super) fn check_flags(announced: Flags) -> Result<(), Self> {
        let missing = announced.missing_from(Flags::MANDATORY_26);
        if missing.is_empty() {
            Ok(())
        } else {
            Err(Self::MissingFlags { missing })
        }
    }
}
