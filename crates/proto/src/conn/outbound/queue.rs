//! Encodes messages and decides where they wait: among the frames that are sent next, or in a lane.

use alloc::collections::VecDeque;

use bytes::{BufMut, Bytes};

use super::Outbound;
use crate::Instant;
use crate::conn::PushError;
use crate::conn::fragments::FragmentId;
use crate::conn::frame::{HEADER, VERSION};
use crate::conn::lanes::Waiting;
use crate::conn::payload::{Payload, Queued, encode};
use crate::conn::ready::Ready;
use crate::control::{Control, Sender};

/// A whole message of at least this size counts as a large one, because a stream of them is also
/// fastest in large writes.
const LARGE: usize = 32 << 10;

impl Outbound {
    pub(super) fn push_from(
        &mut self,
        now: Instant,
        sender: Sender<'_>,
        forced: bool,
        control: &Control,
        payload: Payload<'_>,
    ) -> Result<Queued, PushError> {
        let before = self.before_of(sender);
        let before_forced = self.forced();

        // Any lane may hold this sender's earlier messages, which must not be overtaken.
        if sender == Sender::Unknown {
            while self.advance().is_some() {}
            // All of it goes at once, so there are no turns to count.
            self.turns = 0;
        }

        if self.refers() || self.lanes.has(sender.pid()) {
            let placed = self.write_separately(sender, forced, control, payload);
            self.scratch.clear();
            placed?;
        } else {
            self.write(sender, forced, control, payload)?;
        }

        // A hidden peer gets its ticks whatever else is sent: some nodes built on
        // `erl_interface` send only when they receive one.
        if !self.peer_hidden {
            self.quiet_since = self.quiet_since.max(now);
        }
        Ok(Queued {
            bytes: self.queued(),
            before,
            forced: before_forced,
        })
    }

    /// Encodes a message after everything that is ready. If it must be split, it moves to its
    /// sender's lane, which is empty.
    fn write(
        &mut self,
        sender: Sender<'_>,
        forced: bool,
        control: &Control,
        payload: Payload<'_>,
    ) -> Result<(), PushError> {
        let frame = self.ready.begin(self.headers);
        let begin = self.ready.chunks.mark();
        let head = encode(control, payload, self.headers, &mut self.ready.chunks);
        let len = self.ready.chunks.len_since(begin);
        if self.cuts(sender, len.saturating_sub(head)) {
            let parts = self.ready.chunks.split_off(begin);
            self.ready.chunks.truncate(frame);
            let mut waiting = self.waiting_message(parts, len, head, true)?;
            waiting.forced = forced;
            self.lanes.push(sender.pid(), waiting);
            return Ok(());
        }
        self.ready.end(frame)?;
        self.count_queued(len, forced);
        Ok(())
    }

    /// Encodes a message separately, and then appends it to `ready` or to its sender's lane.
    fn write_separately(
        &mut self,
        sender: Sender<'_>,
        forced: bool,
        control: &Control,
        payload: Payload<'_>,
    ) -> Result<(), PushError> {
        self.scratch.refer = self.refers();
        let begin = self.scratch.chunks.mark();
        let head = encode(control, payload, self.headers, &mut self.scratch);
        let len = self.scratch.len();
        let cut = self.cuts(sender, len.saturating_sub(head));
        if cut || self.lanes.has(sender.pid()) {
            let parts = self.scratch.chunks.split_off(begin);
            let mut waiting = self.waiting_message(parts, len, head, cut)?;
            waiting.forced = forced;
            self.lanes.push(sender.pid(), waiting);
            return Ok(());
        }
        Ready::check(len)?;
        let frame = self.ready.begin_with(|out| {
            out.put_slice(&[VERSION, HEADER]);
            self.atoms.header(self.scratch.atoms.entries(), out);
        });
        self.ready.chunks.append(&mut self.scratch.chunks);
        self.ready.end(frame)?;
        self.count_queued(len, forced);
        Ok(())
    }

    /// Whether the message is split. With an unknown sender it isn't, because that sender's later
    /// messages could go between the fragments.
    fn cuts(&self, sender: Sender<'_>, payload: usize) -> bool {
        self.fragments && payload > self.sending.whole && sender != Sender::Unknown
    }

    /// `len` bytes were queued and overtook the lanes. If that happens often enough, a lane gets
    /// its turn, so that a busy sender can't starve the others.
    fn count_queued(&mut self, len: usize, forced: bool) {
        if forced {
            self.ready.forced = self.ready.forced.saturating_add(len);
        }
        if len >= LARGE && self.lanes.is_empty() {
            self.bulk.moved(len);
        } else {
            self.bulk.whole(!self.lanes.is_empty());
        }
        if self.lanes.is_empty() {
            return;
        }
        self.past = self.past.saturating_add(len);
        if self.past >= self.bulk.piece(&self.sending) {
            self.past = 0;
            self.advance();
        }
    }

    /// A message of `len` bytes that has to wait. The first `head` bytes are the control message.
    fn waiting_message(
        &mut self,
        parts: VecDeque<Bytes>,
        len: usize,
        head: usize,
        cut: bool,
    ) -> Result<Waiting, PushError> {
        let piece = self.bulk.piece(&self.sending);
        // The most that one of its frames holds.
        Ready::check(if cut { head.saturating_add(piece) } else { len })?;
        let payload = len.saturating_sub(head);
        let cut = cut.then(|| FragmentId {
            sequence: self.lanes.sequence(),
            fragment: u64::try_from(payload.div_ceil(piece)).unwrap_or(u64::MAX),
        });
        Ok(Waiting {
            atoms: self.scratch.atoms.take(),
            parts,
            len,
            control: head,
            cut,
            piece,
            forced: false,
        })
    }

    /// Lets lanes take turns until there is enough for one write.
    pub(super) fn refill(&mut self) {
        let portion = self.bulk.portion(&self.sending);
        while self.ready.chunks.len() < portion && self.advance().is_some() {}
    }

    /// All that was ready is being written.
    pub(super) fn begin_write(&mut self) {
        self.going_forced = core::mem::take(&mut self.ready.forced);
        self.going_turns = core::mem::take(&mut self.turns);
    }

    /// Moves one frame from the lanes. Returns its size; `None` if none waits.
    fn advance(&mut self) -> Option<usize> {
        let piece = self.bulk.piece(&self.sending);
        let atoms = &mut self.atoms;
        let ready = &mut self.ready;
        let moved = self.lanes.advance(piece, atoms, ready)?;
        self.bulk.moved(moved);
        self.turns = self.turns.saturating_add(moved);
        Some(moved)
    }
}
