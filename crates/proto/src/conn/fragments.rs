//! Messages that come in fragments (`erl_dist_protocol`, "Distribution Header for fragmented
//! messages").

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use core::fmt;

use bytes::{Bytes, BytesMut};
use trunkline_etf::{Atom, RawTerm};

use super::{ConnectionError, Limits, Lost, Signal};
use crate::control::Control;

/// Names a fragment and its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FragmentId {
    /// The sender's number for the message, unique while it is unfinished.
    pub(super) sequence: u64,
    /// Counts down to 1.
    pub(super) fragment: u64,
}

/// Messages that are not complete yet.
#[derive(Clone, Default)]
pub(super) struct Fragments {
    open: BTreeMap<u64, Unfinished>,
    /// Bytes of their payloads.
    held: usize,
    /// Memory for their control messages and atoms.
    heads: usize,
    /// The last messages that were completed, the oldest first. The next one reuses their memory when their
    /// receivers have dropped them. Getting that much new memory from the system costs as much as
    /// everything else.
    spare: VecDeque<Spare>,
    /// How many incomplete messages use the memory of an earlier one.
    lent: usize,
    /// How many completed messages were ever kept in `spare`.
    remembered: u64,
    /// The first bytes of the last lost message that was completed.
    pub(super) lost_start: Option<Box<RawTerm>>,
}

/// A completed message whose memory can be reused.
#[derive(Clone)]
struct Spare {
    bytes: Bytes,
    /// The size of its memory.
    capacity: usize,
}

/// Shows only sizes, because the content is messages.
impl fmt::Debug for Fragments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fragments")
            .field("open", &self.open.len())
            .field("held", &self.held)
            .finish()
    }
}

#[derive(Clone)]
struct Unfinished {
    control: Control,
    atoms: Arc<[Atom]>,
    /// Memory for control message and atoms.
    head: usize,
    next: u64,
    /// The payload's size if all fragments are as long as the first. The peer controls that value,
    /// so it only serves to choose among existing memory.
    expected: usize,
    /// Whether it uses the memory of an earlier message.
    lent: bool,
    payload: Payload,
}

#[derive(Clone)]
enum Payload {
    Kept(BytesMut),
    /// The payload exceeded a limit. Its first bytes are kept, and the rest is received and
    /// dropped.
    Lost(Lost, Box<[u8]>),
}

/// Messages of this size leave their memory to the next one. The allocator has smaller pieces at
/// hand, and larger messages exceed the default limit. glibc returns such a piece to the system when
/// it is freed, so a new one costs a page fault for each 4 KiB. Small messages of others wait for that.
const REUSED_FROM: usize = 32 << 10;
const REUSED_TO: usize = 128 << 20;

/// The memory of the last two messages is kept, and that of earlier ones up to this sum. In a stream
/// the receiver still holds the last few.
const MAX_SPARE: usize = 4 << 20;

/// From this size on a message is worth separate reads for the heads of its fragments.
const LARGE: usize = 64 << 10;

/// How much of a lost payload is kept: enough for the caller and the tag of a call.
const LOST_START: usize = 1 << 10;

/// The most memory that one byte of a header or control message needs when it is decoded.
const GROWTH: usize = 24;

impl Fragments {
    /// The first fragment of several. It contains the header and the control message, which had
    /// `head` bytes before they were decoded. An incomplete message with the same number is
    /// dropped.
    pub(super) fn first(
        &mut self,
        id: FragmentId,
        (control, atoms, head): (Control, Arc<[Atom]>, usize),
        part: &[u8],
        limits: &Limits,
    ) -> Result<(), ConnectionError> {
        let next = id
            .fragment
            .checked_sub(1)
            .filter(|next| *next > 0)
            .ok_or_else(|| id.error())?;

        if let Some(abandoned) = self.open.remove(&id.sequence) {
            self.forget(&abandoned);
        }
        if self.open.len() >= limits.sequences {
            return Err(ConnectionError::TooManySequences);
        }
        if !control.has_payload() {
            return Err(ConnectionError::Trailing);
        }

        // The head is held decoded, which can take more memory than it did on the wire.
        let head = head.saturating_mul(GROWTH);
        self.heads = self.heads.saturating_add(head);
        if self.heads > limits.unfinished {
            return Err(ConnectionError::UnfinishedTooLarge {
                limit: limits.unfinished,
            });
        }

        let unfinished = Unfinished {
            control,
            atoms,
            head,
            next,
            expected: part
                .len()
                .saturating_mul(usize::try_from(id.fragment).unwrap_or(usize::MAX))
                .min(limits.message),
            lent: false,
            payload: Payload::Kept(BytesMut::new()),
        };
        self.open.insert(id.sequence, unfinished);

        self.hold(id, part.len(), limits);
        // The next fragment would double the buffer, and copy this one again.
        if let Some(payload) = self.room(id, part.len().saturating_mul(2)) {
            payload.extend_from_slice(part);
        } else if let Some(unfinished) = self.open.get_mut(&id.sequence)
            && let Payload::Lost(_, start) = &mut unfinished.payload
        {
            *start = start_of(part);
        }
        Ok(())
    }

    /// Any later fragment. The last one completes the message.
    pub(super) fn next(
        &mut self,
        id: FragmentId,
        part: &[u8],
        limits: &Limits,
    ) -> Result<Option<Signal>, ConnectionError> {
        self.expect(id, part.len(), limits)?;
        if let Some(payload) = self.room(id, part.len()) {
            payload.extend_from_slice(part);
        }
        Ok(self.complete(id))
    }

    /// Begins a later fragment of `len` bytes. Append them to [`payload`](Self::payload) as they
    /// arrive. When all are there, call [`complete`](Self::complete).
    pub(super) fn expect(
        &mut self,
        id: FragmentId,
        len: usize,
        limits: &Limits,
    ) -> Result<(), ConnectionError> {
        let unfinished = self.open.get(&id.sequence).ok_or_else(|| id.error())?;
        if unfinished.next != id.fragment {
            return Err(id.error());
        }
        self.hold(id, len, limits);
        Ok(())
    }

    /// Whether the payload is kept and counted. That of a lost message is not.
    pub(super) fn keeps(&self, id: FragmentId) -> bool {
        let payload = self.open.get(&id.sequence).map(|message| &message.payload);
        matches!(payload, Some(Payload::Kept(_)))
    }

    /// The received part of the payload; `None` if the message is lost.
    pub(super) fn payload(&mut self, id: FragmentId) -> Option<&mut BytesMut> {
        match &mut self.open.get_mut(&id.sequence)?.payload {
            Payload::Kept(payload) => Some(payload),
            Payload::Lost(..) => None,
        }
    }

    /// The same, with room for `more` bytes. The buffer grows like a vector, or gets the memory of
    /// a message that its receiver has dropped, if that is not much larger than needed.
    pub(super) fn room(&mut self, id: FragmentId, more: usize) -> Option<&mut BytesMut> {
        let unfinished = self.open.get_mut(&id.sequence)?;
        let Payload::Kept(payload) = &mut unfinished.payload else {
            return None;
        };
        let wanted = payload.len().saturating_add(more);
        if payload.capacity() < wanted {
            match reuse(&mut self.spare, wanted, unfinished.expected) {
                Some(mut spare) => {
                    spare.extend_from_slice(payload);
                    *payload = spare;
                    if !unfinished.lent {
                        unfinished.lent = true;
                        self.lent = self.lent.saturating_add(1);
                    }
                }
                None => payload.reserve(more),
            }
        }
        Some(payload)
    }

    /// Whether an incomplete message is large enough for separate reads.
    pub(super) fn is_waiting(&self) -> bool {
        self.held >= LARGE && !self.open.is_empty()
    }

    /// Memory for incomplete messages and their heads, and memory that is kept for later ones. What
    /// receivers still hold doesn't count.
    pub(super) fn bytes(&self) -> usize {
        let kept = |spare: &Spare| {
            if spare.bytes.is_unique() {
                spare.capacity
            } else {
                0
            }
        };
        let kept = self.spare.iter().map(kept).fold(0, usize::saturating_add);
        let open = self.held.saturating_add(self.heads);
        open.saturating_add(kept)
    }

    /// Whether memory is kept for later messages, or in use by one that may not need it.
    pub(super) fn has_spare(&self) -> bool {
        self.lent > 0 || !self.spare.is_empty()
    }

    /// How many messages ever left their memory here.
    pub(super) fn remembered(&self) -> u64 {
        self.remembered
    }

    /// Releases the memory that is kept for later messages. A message that stayed much shorter than
    /// its first fragment promised releases what it doesn't need.
    pub(super) fn release(&mut self) {
        self.spare = VecDeque::new();
        for unfinished in self.open.values_mut() {
            if let Payload::Kept(payload) = &mut unfinished.payload
                && is_much(payload)
            {
                *payload = BytesMut::from(&payload[..]);
                if unfinished.lent {
                    unfinished.lent = false;
                    self.lent = self.lent.saturating_sub(1);
                }
            }
        }
    }

    fn remember(&mut self, bytes: &Bytes, capacity: usize) {
        if (REUSED_FROM..=REUSED_TO).contains(&bytes.len()) {
            let bytes = bytes.clone();
            self.spare.push_back(Spare { bytes, capacity });
            while self.spare.len() > 2
                && self.spare.iter().map(|it| it.capacity).sum::<usize>() > MAX_SPARE
            {
                self.spare.pop_front();
            }
            self.remembered = self.remembered.wrapping_add(1);
        }
    }

    /// All bytes of a fragment are there. The last one completes the message.
    pub(super) fn complete(&mut self, id: FragmentId) -> Option<Signal> {
        let unfinished = self.open.get_mut(&id.sequence)?;
        unfinished.next = unfinished.next.saturating_sub(1);
        if unfinished.next == 0 {
            self.finish(id.sequence)
        } else {
            None
        }
    }

    fn finish(&mut self, sequence: u64) -> Option<Signal> {
        let unfinished = self.open.remove(&sequence)?;
        self.forget(&unfinished);
        let Unfinished {
            control,
            atoms,
            payload,
            ..
        } = unfinished;

        let (payload, lost) = match payload {
            Payload::Kept(bytes) => {
                let bytes = if is_much(&bytes) {
                    Bytes::copy_from_slice(&bytes)
                } else {
                    let capacity = bytes.capacity();
                    let bytes = bytes.freeze();
                    self.remember(&bytes, capacity);
                    bytes
                };
                (Some(RawTerm::with_atoms(bytes, atoms)), None)
            }
            Payload::Lost(lost, start) => {
                self.lost_start = Some(Box::new(RawTerm::with_atoms(start.into(), atoms)));
                (None, Some(lost))
            }
        };

        Some(Signal {
            control,
            payload,
            lost,
        })
    }

    /// Stops counting a message.
    fn forget(&mut self, message: &Unfinished) {
        let payload = match &message.payload {
            Payload::Kept(payload) => payload.len(),
            Payload::Lost(..) => 0,
        };
        self.lent = self.lent.saturating_sub(usize::from(message.lent));
        self.held = self.held.saturating_sub(payload);
        self.heads = self.heads.saturating_sub(message.head);
    }

    /// Counts `more` bytes of a message. If that exceeds a limit, its payload is dropped.
    fn hold(&mut self, id: FragmentId, more: usize, limits: &Limits) {
        let Some(unfinished) = self.open.get_mut(&id.sequence) else {
            return;
        };
        match &mut unfinished.payload {
            Payload::Kept(payload) => {
                let there = payload.len();
                let len = there.saturating_add(more);
                let held = self.held.saturating_add(more);
                let all = held.saturating_add(self.heads);
                for (bytes, limit) in [(len, limits.message), (all, limits.unfinished)] {
                    if bytes > limit {
                        self.held = self.held.saturating_sub(there);
                        unfinished.payload = Payload::Lost(Lost { len, limit }, start_of(payload));
                        return;
                    }
                }
                self.held = held;
            }
            Payload::Lost(lost, _) => lost.len = lost.len.saturating_add(more),
        }
    }
}

/// Memory for `wanted` bytes, from a message that its receiver has dropped. Memory of more than
/// twice the expected size is kept for a longer message, and that of less than half for a shorter one.
fn reuse(spare: &mut VecDeque<Spare>, wanted: usize, expected: usize) -> Option<BytesMut> {
    let most = wanted.max(expected).saturating_mul(2);
    let fits =
        |it: &Spare| (expected.div_euclid(2)..=most).contains(&it.capacity) && it.bytes.is_unique();
    let found = spare.remove(spare.iter().position(fits)?)?;
    let mut memory = found.bytes.try_into_mut().ok()?;
    memory.clear();
    // Memory that is too small is released.
    (memory.capacity() >= wanted).then_some(memory)
}

fn start_of(payload: &[u8]) -> Box<[u8]> {
    payload.get(..LOST_START).unwrap_or(payload).into()
}

/// Whether far more memory is held than needed.
fn is_much(payload: &BytesMut) -> bool {
    payload.capacity() >= REUSED_FROM && payload.len() < payload.capacity().div_euclid(2)
}

impl FragmentId {
    const fn error(self) -> ConnectionError {
        let Self { sequence, fragment } = self;
        ConnectionError::FragmentOutOfOrder { sequence, fragment }
    }
}
