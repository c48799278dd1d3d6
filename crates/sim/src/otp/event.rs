//! What happens next in the model.

use super::global::Message;

#[derive(Clone, Debug)]
pub(super) enum Event {
    Arrives {
        from: usize,
        to: usize,
        link: u64,
        message: Message,
    },
    Dials {
        from: usize,
        to: usize,
        dial: u64,
        attempt: usize,
    },
    Notices {
        node: usize,
        silent: usize,
    },
    Retransmits {
        from: usize,
        to: usize,
    },
    Locks {
        node: usize,
    },
    Merges {
        one: usize,
        other: usize,
        link: u64,
    },
    Chats {
        node: usize,
    },
    /// `global` on a node that was busy reads a `nodeup` or a `nodedown`.
    Reads {
        node: usize,
        peer: usize,
        up: bool,
    },
    Calls {
        node: usize,
        peer: usize,
    },
}

impl Event {
    /// Whether `global` handles it, and not `net_kernel`.
    pub(super) const fn is_for_global(&self) -> bool {
        match self {
            Self::Arrives { message, .. } => !matches!(message, Message::Close | Message::Any),
            Self::Locks { .. } | Self::Merges { .. } | Self::Reads { .. } => true,
            _ => false,
        }
    }
}
