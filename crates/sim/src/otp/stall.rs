//! Ticks and TCP's retransmissions. A link on which nothing arrives ends late, or recovers.

use std::time::Duration;

use trunkline_proto::Instant;

use super::global::Message;
use super::{Event, Otp, Why};

/// Nothing arrives from one node at another, which still has the link.
#[derive(Clone, Debug)]
pub(super) struct Stall {
    /// When the last tick arrived.
    heard: Instant,
    /// When the other node ends the link.
    ends: Instant,
    /// Messages that TCP retransmits, each with the number of its link.
    pub(super) unsent: Vec<(u64, Message)>,
}

/// TCP's first wait for an acknowledgement. Each further one is twice as long, up to
/// [`LONGEST_WAIT`].
const FIRST_WAIT: Duration = Duration::from_millis(200);

const LONGEST_WAIT: Duration = Duration::from_secs(120);

impl Otp {
    /// From now on no packet from `from` arrives at `to`.
    pub(super) fn stall(&mut self, from: usize, to: usize) {
        if !self.is_linked(to, from) || self.stalls.contains_key(&(from, to)) {
            return;
        }
        // An idle node sends only ticks.
        let chats = self.config.chat.or(self.config.traffic).is_some();
        let heard = if chats {
            self.now
        } else {
            self.tick_before(from)
        };
        let ends = self.give_up(to, heard);
        let stall = Stall {
            heard,
            ends,
            unsent: Vec::new(),
        };
        self.stalls.insert((from, to), stall);
        let (node, silent) = (to, from);
        self.queue.add(ends, Event::Notices { node, silent });
    }

    /// `to` has closed this link. A sender with traffic learns that from its next retransmission.
    pub(super) fn end_stall(&mut self, from: usize, to: usize, link: u64) {
        let sends = self.config.traffic.is_some() && self.nodes[from].links[to] == link;
        match self.stalls.get_mut(&(from, to)) {
            Some(stall) if sends => stall.unsent.push((link, Message::Any)),
            _ => {
                self.stalls.remove(&(from, to));
            }
        }
    }

    /// The path works again, and lost packets are retransmitted.
    pub(super) fn resume(&mut self, from: usize, to: usize) {
        let Some(stall) = self.stalls.get(&(from, to)) else {
            return;
        };
        // The first lost packet was the next message, or on an idle link the next tick.
        let question = [from as u64, to as u64, 11];
        let message = |interval| self.chance.between(Duration::ZERO, interval, &question);
        let lost = stall.heard
            + self
                .config
                .traffic
                .map_or_else(|| self.config.tick(), message);
        let mut at = lost;
        let mut wait = FIRST_WAIT;
        while at < self.now {
            at = at + wait;
            wait = LONGEST_WAIT.min(wait * 2);
        }
        if lost >= self.now {
            at = self.now;
        }
        self.queue.add(at, Event::Retransmits { from, to });
    }

    /// A node may still have a link that the other end has closed. Its next tick finds that out.
    pub(super) fn tick_half_open(&mut self, node: usize, peer: usize) {
        if self.is_linked(node, peer) && !self.is_linked(peer, node) {
            let at = self.tick_before(node) + self.config.tick();
            let event = Event::Arrives {
                from: node,
                to: peer,
                link: self.nodes[node].links[peer],
                message: Message::Any,
            };
            self.queue.add(at, event);
        }
    }

    pub(super) fn retransmit(&mut self, from: usize, to: usize) {
        if !self.network.carries(from, to) {
            return;
        }
        let stall = self.stalls.remove(&(from, to));
        for (link, message) in stall.into_iter().flat_map(|stall| stall.unsent) {
            self.send(from, to, link, message);
        }
    }

    /// A node checks whether another one was silent for `net_ticktime`.
    pub(super) fn notice(&mut self, node: usize, silent: usize) {
        let stall = self.stalls.get(&(silent, node));
        if stall.is_some_and(|stall| stall.ends <= self.now) {
            self.close(node, silent, Why::NetTickTimeout);
        }
    }

    /// A node that was frozen has counted no ticks meanwhile.
    pub(super) fn count_ticks_again(&mut self, node: usize) {
        for silent in 0..self.len() {
            let ends = self.give_up(node, self.now);
            if let Some(stall) = self.stalls.get_mut(&(silent, node)) {
                stall.ends = ends;
                self.queue.add(ends, Event::Notices { node, silent });
            }
        }
    }

    /// `net_kernel` checks at each tick, and ends a link if nothing arrived for four of them.
    fn give_up(&self, node: usize, heard: Instant) -> Instant {
        let tick = self.config.tick();
        let before = self.tick_at(node, heard);
        let first = if before < heard {
            before + tick
        } else {
            before
        };
        first + tick * 4
    }

    fn tick_before(&self, node: usize) -> Instant {
        self.tick_at(node, self.now)
    }

    /// The last tick of this node up to `at`. Each node counts from its own start.
    fn tick_at(&self, node: usize, at: Instant) -> Instant {
        let tick = self.config.tick().as_micros() as u64;
        let phase = self.chance.draw(&[node as u64, 2]) % tick;
        let at = at.since_start().as_micros() as u64;
        let ticks = at.saturating_sub(phase) / tick;
        Instant::at(Duration::from_micros(phase + ticks * tick))
    }
}
