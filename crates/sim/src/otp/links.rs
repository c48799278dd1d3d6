//! `net_kernel`: dials, and the end of links.

use std::time::Duration;

use trunkline_proto::Instant;

use super::global::Message;
use super::{Event, Otp, Ticket, What, Why};

/// One node dials another.
#[derive(Clone, Debug)]
pub(super) struct Dial {
    number: u64,
    began: Instant,
    waiting: Vec<Waiting>,
}

/// The origin of a dial, which waits for its end.
#[derive(Clone, Copy, Debug)]
pub(super) enum Waiting {
    /// `net_kernel:connect_node/1`.
    Caller(Ticket),
    /// `global`, which wants to send that node a message.
    Global,
    /// A sent message. It is lost if the dial fails.
    Message,
}

/// When TCP repeats the first packet of a connection without an answer, and when `net_kernel`
/// gives up (`net_setuptime`).
const ATTEMPTS: [Duration; 4] = [
    Duration::ZERO,
    Duration::from_secs(1),
    Duration::from_secs(3),
    Duration::from_secs(7),
];

/// How long `net_kernel` needs to start a dial, before it can start another.
const BEGIN: [Duration; 2] = [Duration::from_micros(100), Duration::from_micros(1500)];

/// How late a timer fires.
const TIMER: [Duration; 2] = [Duration::ZERO, Duration::from_millis(3)];

impl Otp {
    /// `net_kernel:connect_node(Peer)` on `node`. [`What::Answer`] follows, unless the node ends.
    pub fn connect(&mut self, node: usize, peer: usize, ticket: Ticket) {
        self.dial(node, peer, Waiting::Caller(ticket));
    }

    /// `erlang:disconnect_node(Peer)` on `node`.
    pub fn disconnect(&mut self, node: usize, peer: usize) {
        if self.is_awake(node) {
            self.close(node, peer, Why::Disconnect);
        }
    }

    pub(super) fn dial(&mut self, from: usize, to: usize, waiting: Waiting) {
        if self.is_linked(from, to) {
            self.dialled(from, to, waiting, true);
        } else if let Some(dial) = self.dials.get_mut(&(from, to)) {
            dial.waiting.push(waiting);
        } else if self.nodes[from].alive {
            let number = self.number();
            let began = self.now.max(self.nodes[from].dials_at);
            let [low, high] = BEGIN;
            let took = self
                .chance
                .between(low, high, &[from as u64, to as u64, number]);
            self.nodes[from].dials_at = began + took;
            let dial = Dial {
                number,
                began,
                waiting: vec![waiting],
            };
            self.dials.insert((from, to), dial);
            self.plan_dial(from, to, 0);
        }
    }

    fn plan_dial(&mut self, from: usize, to: usize, attempt: usize) {
        let Some(dial) = self.dials.get(&(from, to)) else {
            return;
        };
        let after = if attempt + 1 < ATTEMPTS.len() {
            // One round trip to ask EPMD, one to connect, and one to send the name.
            self.network.round_trip(from, to) * 3
        } else {
            let [low, high] = TIMER;
            self.chance.between(low, high, &[dial.number, 6])
        };
        let at = dial.began + ATTEMPTS[attempt] + after;
        let event = Event::Dials {
            from,
            to,
            dial: dial.number,
            attempt,
        };
        self.queue.add(at, event);
    }

    /// The dial arrives at the other node, or is lost.
    pub(super) fn try_dial(&mut self, from: usize, to: usize, dial: u64, attempt: usize) {
        let pending = self.dials.get(&(from, to));
        if pending.is_none_or(|pending| pending.number != dial) {
            return;
        }
        let last = ATTEMPTS.len() - 1;
        let opens = self.network.connects(from, to);
        if attempt == last || opens && !self.nodes[to].alive {
            self.end_dial(from, to, false);
        } else if !opens || self.nodes[to].frozen {
            self.plan_dial(from, to, attempt + 1);
        } else if self.mismatched.contains(&(from, to)) {
            self.end_dial(from, to, false);
        } else if to > from && self.dials.contains_key(&(to, from)) {
            // If two nodes dial each other, the one with the greater name keeps its own dial
            // (`nok`), and the other one waits for it.
            self.plan_dial(from, to, last);
        } else {
            self.connected(from, to);
        }
    }

    fn connected(&mut self, from: usize, to: usize) {
        if self.is_linked(to, from) {
            self.close(to, from, Why::WaitPending);
        }
        if self.config.traffic.is_some() {
            // TCP's backoff was that of the old connection.
            self.stalls.remove(&(from, to));
            self.stalls.remove(&(to, from));
        }
        let link = self.number();
        self.nodes[from].links[to] = link;
        self.nodes[to].links[from] = link;
        self.ends += 2;
        self.report(to, What::Up(from));
        self.report(from, What::Up(to));
        self.node_up(to, from);
        self.node_up(from, to);
        self.end_dial(from, to, true);
        self.end_dial(to, from, true);
    }

    fn end_dial(&mut self, from: usize, to: usize, connected: bool) {
        let dial = self.dials.remove(&(from, to));
        for waiting in dial.into_iter().flat_map(|dial| dial.waiting) {
            self.dialled(from, to, waiting, connected);
        }
    }

    fn dialled(&mut self, from: usize, to: usize, waiting: Waiting, connected: bool) {
        match waiting {
            Waiting::Caller(ticket) => {
                let peer = to;
                self.report(
                    from,
                    What::Answer {
                        ticket,
                        peer,
                        connected,
                    },
                );
            }
            Waiting::Global if connected => self.tell(from, to, Message::InSync),
            // `extra_nodedown`: the link to this node is missing and can't be made.
            Waiting::Global => self.node_down(from, to),
            Waiting::Message => {}
        }
    }

    /// This end of the link closes.
    pub(super) fn close(&mut self, node: usize, peer: usize, why: Why) {
        let link = std::mem::take(&mut self.nodes[node].links[peer]);
        if link == 0 {
            return;
        }
        self.ends -= 1;
        self.end_stall(peer, node, link);
        self.report(node, What::Down(peer, why));
        if why != Why::ConnectionClosed {
            self.send(node, peer, link, Message::Close);
        }
        self.node_down(node, peer);
    }

    /// Sends a message over the link, if there is one.
    pub(super) fn tell(&mut self, from: usize, to: usize, message: Message) {
        let link = self.nodes[from].links[to];
        if link != 0 {
            self.send(from, to, link, message);
        }
    }

    pub(super) fn send(&mut self, from: usize, to: usize, link: u64, message: Message) {
        if let Some(stall) = self.stalls.get_mut(&(from, to)) {
            stall.unsent.push((link, message));
        } else {
            self.transmit(from, to, link, message);
        }
    }

    /// Sends a packet. It arrives unless the path is broken.
    pub(super) fn transmit(&mut self, from: usize, to: usize, link: u64, message: Message) {
        if self.network.carries(from, to) {
            let at = self.network.arrival(self.now, from, to);
            let event = Event::Arrives {
                from,
                to,
                link,
                message,
            };
            self.queue.add(at, event);
        }
    }
}
