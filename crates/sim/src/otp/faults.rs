//! Faults of nodes and of the network.

use std::time::Duration;

use super::global::{Global, Message};
use super::{Event, Otp};

impl Otp {
    /// Ends the node's process. Its host closes the connections.
    pub fn kill(&mut self, node: usize) {
        for peer in 0..self.len() {
            self.dials.remove(&(node, peer));
            self.stalls.remove(&(peer, node));
            let link = std::mem::take(&mut self.nodes[node].links[peer]);
            if link != 0 {
                self.ends -= 1;
                self.send(node, peer, link, Message::Close);
            }
        }
        let state = &mut self.nodes[node];
        (state.alive, state.frozen, state.busy) = (false, false, false);
        state.held.clear();
        state.global = Global::new(state.links.len());
    }

    /// The host loses its power. It closes no connection, and no packet reaches it any more.
    pub fn power_off(&mut self, node: usize) {
        for peer in (0..self.len()).filter(|peer| *peer != node) {
            self.set_lossy(node, peer, true);
            self.set_lossy(peer, node, true);
        }
        self.kill(node);
    }

    /// Starts a node that was killed.
    pub fn start(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        if !std::mem::replace(&mut node.alive, true) {
            node.starts += 1;
        }
    }

    /// Stops the processes of this host, but not its kernel.
    pub fn freeze(&mut self, node: usize) {
        self.nodes[node].frozen = self.nodes[node].alive;
        for peer in 0..self.len() {
            self.stall(node, peer);
        }
    }

    /// Continues them. They read what arrived meanwhile.
    pub fn thaw(&mut self, node: usize) {
        if !std::mem::take(&mut self.nodes[node].frozen) {
            return;
        }
        for event in std::mem::take(&mut self.nodes[node].held) {
            // The sockets are read in random order, each from its start.
            let from = match event {
                Event::Arrives { from, .. } => from as u64,
                _ => node as u64,
            };
            let question = [node as u64, from, self.now.since_start().as_micros() as u64];
            let [low, high] = [Duration::ZERO, Duration::from_millis(5)];
            let at = self.now + self.chance.between(low, high, &question);
            self.queue.add(at, event);
        }
        self.count_ticks_again(node);
        for peer in 0..self.len() {
            // The kernel has kept all data, and sends it now.
            self.queue.add(
                self.now,
                Event::Retransmits {
                    from: node,
                    to: peer,
                },
            );
        }
    }

    /// Sets whether a process of high priority holds the node's scheduler. A busy node greets,
    /// accepts links and sends ticks, but answers no call.
    pub fn set_busy(&mut self, node: usize, busy: bool) {
        self.nodes[node].busy = busy && self.nodes[node].alive;
        if !busy {
            for event in std::mem::take(&mut self.nodes[node].held) {
                self.queue.add(self.now, event);
            }
        }
    }

    /// Sets whether the handshake of two nodes fails although TCP passes.
    pub fn set_mismatched(&mut self, one: usize, other: usize, mismatched: bool) {
        for pair in [(one, other), (other, one)] {
            if mismatched {
                self.mismatched.insert(pair);
            } else {
                self.mismatched.remove(&pair);
            }
        }
    }

    /// Whether the handshake of two nodes fails.
    pub fn is_mismatched(&self, one: usize, other: usize) -> bool {
        self.mismatched.contains(&(one, other))
    }

    /// Begins or ends the loss of all packets from one host to another.
    pub fn set_lossy(&mut self, from: usize, to: usize, lossy: bool) {
        self.network.set_lossy(from, to, lossy);
        if !self.network.carries(from, to) {
            self.stall(from, to);
        } else {
            self.resume(from, to);
            self.tick_half_open(from, to);
            self.tick_half_open(to, from);
        }
    }

    /// Sets whether a firewall keeps one host from connecting to another.
    pub fn set_guarded(&mut self, from: usize, to: usize, guarded: bool) {
        self.network.set_guarded(from, to, guarded);
    }

    /// Sets how much longer packets from and to this host take.
    pub fn delay(&mut self, node: usize, by: Duration) {
        for peer in (0..self.len()).filter(|peer| *peer != node) {
            self.network.set_delay(node, peer, by);
            self.network.set_delay(peer, node, by);
        }
    }
}
