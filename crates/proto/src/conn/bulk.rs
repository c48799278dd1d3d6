//! Decides how large the pieces of large messages are, from the messages that were sent lately.
//!
//! Two goals conflict. A stream of large messages is fastest with few and large writes: each write
//! costs a system call and ends in a segment that is not full. But a small message of another
//! process waits for the running write and the frame that has begun. So pieces are small while
//! small messages are sent, and several pieces are written at once when there has been none for
//! long.

use super::Sending;

/// After this many bytes of fragments without a message between them, none is expected.
const UNDISTURBED: usize = 32 << 20;

/// The same after a message went between two fragments. It is several times what both systems
/// buffer for one connection (Linux lets a receive buffer grow to 32 MiB). The answer to such a
/// message comes after all that. A caller that waits for the answer before it sends again would
/// otherwise seem gone each time.
const UNDISTURBED_AGAIN: usize = 256 << 20;

/// After this many whole messages before a large one, more are expected. A call is two or three.
const MANY: u32 = 16;

/// How much is written at once when no other messages are expected: a quarter of a millisecond
/// within one host.
const PORTION: usize = 1 << 20;

/// What was sent lately.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Bulk {
    /// Bytes of fragments since a whole message was sent between two of them.
    alone: usize,
    /// Whether that happened, not long ago.
    disturbed: bool,
    /// Whole messages since the last long run of fragments.
    whole: u32,
}

impl Bulk {
    /// `bytes` of a fragmented message are sent next.
    pub(super) fn moved(&mut self, bytes: usize) {
        self.alone = self.alone.saturating_add(bytes);
        if self.is_alone() {
            self.whole = 0;
            self.disturbed = false;
        }
    }

    /// A whole message was queued. `between` says whether it goes between fragments of others.
    pub(super) fn whole(&mut self, between: bool) {
        if between {
            *self = Self {
                alone: 0,
                disturbed: true,
                whole: MANY,
            };
        } else {
            self.whole = self.whole.saturating_add(1);
        }
    }

    /// Whether no messages are expected between fragments.
    pub(super) const fn is_alone(self) -> bool {
        let enough = if self.disturbed {
            UNDISTURBED_AGAIN
        } else {
            UNDISTURBED
        };
        self.alone >= enough
    }

    /// The payload bytes in one fragment of a new message. One turn of a sender is as long.
    pub(super) fn piece(self, sending: &Sending) -> usize {
        let piece = if self.whole >= MANY {
            sending.piece.min(sending.shared_piece)
        } else {
            sending.piece
        };
        piece.max(1)
    }

    /// How many bytes are prepared for one write.
    pub(super) fn portion(self, sending: &Sending) -> usize {
        let piece = self.piece(sending);
        if self.is_alone() {
            piece.max(PORTION)
        } else {
            piece
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_between_fragments_keeps_pieces_small_for_long() {
        let sending = Sending::default();
        let mut bulk = Bulk::default();
        assert_eq!(bulk.piece(&sending), 256 << 10);
        assert_eq!(bulk.portion(&sending), 256 << 10);
        bulk.moved(UNDISTURBED - 1);
        assert!(!bulk.is_alone());
        bulk.moved(1);
        assert_eq!(bulk.portion(&sending), PORTION);
        bulk.whole(true);
        assert!(!bulk.is_alone());
        assert_eq!(bulk.piece(&sending), 64 << 10);
        assert_eq!(bulk.portion(&sending), 64 << 10);
        bulk.moved(UNDISTURBED_AGAIN - 1);
        assert_eq!(bulk.piece(&sending), 64 << 10, "not for long enough");
        assert!(!bulk.is_alone());
        bulk.moved(1);
        assert_eq!(bulk.piece(&sending), 256 << 10);
        assert!(bulk.is_alone());
        bulk.moved(1);
        assert!(bulk.is_alone(), "for good");
    }

    #[test]
    fn many_small_messages_make_the_pieces_of_a_large_one_small() {
        let sending = Sending::default();
        let mut bulk = Bulk::default();
        for _ in 1..MANY {
            bulk.whole(false);
        }
        assert_eq!(bulk.piece(&sending), 256 << 10, "some calls");
        bulk.whole(false);
        assert_eq!(bulk.piece(&sending), 64 << 10);
        // These messages did not go between fragments.
        bulk.moved(UNDISTURBED);
        bulk.whole(false);
        assert!(bulk.is_alone());
    }

    #[test]
    fn pieces_are_never_larger_than_configured() {
        let mut sending = Sending::default().with_piece(1000);
        sending.shared_piece = 1;
        let mut bulk = Bulk::default();
        assert_eq!(bulk.piece(&sending), 1000);
        bulk.whole(true);
        assert_eq!(bulk.piece(&sending), 1);
        sending.shared_piece = 5000;
        assert_eq!(bulk.piece(&sending), 1000);
    }
}
