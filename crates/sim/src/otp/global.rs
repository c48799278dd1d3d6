//! `global_name_server`: it connects every node with every other one, and cuts links if a full mesh
//! isn't possible (`prevent_overlapping_partitions`).
//!
//! The model has no registered names, and no messages between lockers: either both meshes are
//! locked at once, or the locker tries again.

use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use trunkline_proto::Instant;

use super::links::Waiting;
use super::set::NodeSet;
use super::{Event, Otp, Why};

/// What `global` on one node knows of the others. The fields are named as in its state.
#[derive(Clone, Debug)]
pub(super) struct Global {
    /// The members of this node's mesh.
    known: NodeSet,
    /// Nodes that asked to join meshes with this node.
    pending: NodeSet,
    /// Nodes that this node asked to join meshes.
    sessions: NodeSet,
    /// Nodes that were excluded. Their `nodedown` is expected.
    removing: NodeSet,
    /// The last loss that each node reported of each other node.
    reported: HashMap<(usize, usize), u64>,
    locked_until: Instant,
    /// When the locker tries next, and whether there is an event for that.
    tries_at: Instant,
    plans: bool,
}

/// A message between two nodes over their link.
#[derive(Clone, Debug)]
pub(super) enum Message {
    /// The link ends.
    Close,
    /// A tick, or a message of the application.
    Any,
    /// `init_connect`
    InitConnect,
    /// `in_sync`
    InSync,
    /// `new_nodes`
    NewNodes(Rc<NodeSet>),
    /// `lost_connection`
    Lost(Rc<Lost>),
    /// `remove_connection`
    Remove,
}

/// One node reports that it lost another.
#[derive(Clone, Debug)]
pub(super) struct Lost {
    by: usize,
    number: u64,
    node: usize,
    /// The nodes that have the report already.
    told: NodeSet,
}

/// How long a locker waits if its node knows no other node.
const FIRST_TRY: Duration = Duration::from_millis(200);

/// A node that is told of a loss repeats it to all others. With more nodes than this the model
/// omits that, because it matters only if some don't get the first message.
const REPEATS: usize = 32;

/// How long two meshes are locked while they join.
const LOCKED: Duration = Duration::from_millis(10);

impl Global {
    pub(super) fn new(nodes: usize) -> Self {
        let none = NodeSet::new(nodes);
        Self {
            known: none.clone(),
            pending: none.clone(),
            sessions: none.clone(),
            removing: none,
            reported: HashMap::new(),
            locked_until: Instant::ZERO,
            tries_at: Instant::ZERO,
            plans: false,
        }
    }

    /// A member of a mesh of all nodes.
    pub(super) fn with_all(nodes: usize, node: usize) -> Self {
        let mut global = Self::new(nodes);
        for peer in (0..nodes).filter(|peer| *peer != node) {
            global.known.insert(peer);
        }
        global
    }

    /// Whether the node was a member of the mesh, or about to join.
    fn forget(&mut self, node: usize) -> bool {
        self.sessions.remove(node);
        self.known.remove(node) | self.pending.remove(node)
    }
}

impl Otp {
    /// `global:disconnect/0` on `node`: the others keep their links.
    pub fn leave(&mut self, node: usize) {
        if !self.responds(node) {
            return;
        }
        for peer in self.links(node).collect::<Vec<_>>() {
            self.nodes[node].global.removing.insert(peer);
            self.close(node, peer, Why::Disconnect);
        }
    }

    /// Whether `node` sees the `global` names of `holder`: it has synchronized with that mesh.
    pub fn sees_names_of(&self, node: usize, holder: usize) -> bool {
        self.nodes[node].global.known.contains(holder)
    }

    /// `nodeup`
    pub(super) fn node_up(&mut self, node: usize, peer: usize) {
        if self.nodes[node].busy {
            let up = true;
            return self.nodes[node].held.push(Event::Reads { node, peer, up });
        }
        let global = &mut self.nodes[node].global;
        if self.config.connect_all && !global.known.contains(peer) && global.sessions.insert(peer) {
            self.tell(node, peer, Message::InitConnect);
        }
    }

    /// `nodedown`, or `extra_nodedown`: the link is missing and can't be made.
    pub(super) fn node_down(&mut self, node: usize, peer: usize) {
        if self.nodes[node].busy {
            let up = false;
            return self.nodes[node].held.push(Event::Reads { node, peer, up });
        }
        if !self.nodes[node].global.removing.remove(peer) {
            self.report_loss(node, peer);
        }
        self.nodes[node].global.forget(peer);
        self.wait_for_lock(node);
    }

    pub(super) fn receive(&mut self, node: usize, from: usize, message: Message) {
        let global = &mut self.nodes[node].global;
        match message {
            Message::Close => self.close(node, from, Why::ConnectionClosed),
            Message::Any => {}
            Message::InitConnect => {
                if global.sessions.contains(from) {
                    global.pending.insert(from);
                    self.wait_for_lock(node);
                }
            }
            Message::InSync => {
                global.pending.remove(from);
                global.sessions.remove(from);
                self.wait_for_lock(node);
            }
            Message::NewNodes(nodes) => self.add_nodes(node, &nodes),
            Message::Lost(lost) => self.receive_loss(node, &lost),
            Message::Remove => {
                if global.forget(from) {
                    global.removing.insert(from);
                    self.close(node, from, Why::Disconnect);
                }
            }
        }
    }

    /// A node lost a link that `global` didn't cut. The others must drop the lost node, too.
    fn report_loss(&mut self, node: usize, lost: usize) {
        if self.config.connect_all && self.config.prevention {
            let mut told = NodeSet::new(self.len());
            told.insert(lost);
            let number = self.number();
            let by = node;
            let node = lost;
            self.spread(
                by,
                &Lost {
                    by,
                    number,
                    node,
                    told,
                },
            );
        }
    }

    /// Sends the report to all members that don't have it yet.
    fn spread(&mut self, node: usize, lost: &Lost) {
        let global = &self.nodes[node].global;
        let others = global.known.or(&global.pending).minus(&lost.told);
        let others = others
            .iter()
            .filter(|peer| *peer != lost.by && self.is_linked(node, *peer));
        let others: Vec<_> = others.collect();
        if others.is_empty() {
            return;
        }
        let mut lost = lost.clone();
        lost.told.remove(lost.node);
        if self.len() > REPEATS {
            for peer in &others {
                lost.told.insert(*peer);
            }
        }
        let lost = Rc::new(lost);
        for peer in others {
            self.tell(node, peer, Message::Lost(Rc::clone(&lost)));
        }
    }

    fn receive_loss(&mut self, node: usize, lost: &Lost) {
        let reported = &mut self.nodes[node].global.reported;
        let last = reported.entry((lost.by, lost.node)).or_default();
        if *last >= lost.number {
            return;
        }
        *last = lost.number;
        self.spread(node, lost);
        let gone = if lost.node == node {
            lost.by
        } else {
            lost.node
        };
        if self.nodes[node].global.forget(gone) {
            self.nodes[node].global.removing.insert(gone);
            self.tell(node, gone, Message::Remove);
            self.wait_for_lock(node);
        }
    }

    /// The locker waits until nothing has changed for a while.
    fn wait_for_lock(&mut self, node: usize) {
        let wait = match self.nodes[node].global.known.len() {
            0 => FIRST_TRY,
            known => Duration::from_millis(3000.min(1000 + 100 * known as u64)),
        };
        self.plan_lock(node, wait);
    }

    fn plan_lock(&mut self, node: usize, wait: Duration) {
        let at = self.now + wait;
        let global = &mut self.nodes[node].global;
        global.tries_at = at;
        if global.pending.len() > 0 && !std::mem::replace(&mut global.plans, true) {
            self.queue.add(at, Event::Locks { node });
        }
    }

    /// The locker tries to lock the meshes of this node and of one that wants to join.
    pub(super) fn lock(&mut self, node: usize) {
        let global = &mut self.nodes[node].global;
        if global.tries_at > self.now {
            self.queue.add(global.tries_at, Event::Locks { node });
            return;
        }
        global.plans = false;
        let pending: Vec<_> = global.pending.minus(&global.known).iter().collect();
        if pending.is_empty() {
            return;
        }
        let question = [node as u64, self.now.since_start().as_micros() as u64];
        let other = pending[self.chance.below(pending.len(), &question)];
        if self.nodes[other].global.pending.contains(node) && self.lock_both(node, other) {
            let link = self.nodes[node].links[other];
            let one = node;
            let event = Event::Merges { one, other, link };
            self.queue.add(self.now + LOCKED / 2, event);
        }
        self.wait_for_lock(node);
    }

    /// Locks all nodes of both meshes, or none.
    fn lock_both(&mut self, one: usize, other: usize) -> bool {
        let mut all = vec![one, other];
        for node in [one, other] {
            for peer in self.nodes[node].global.known.iter() {
                // The locker waits for the answer of every node.
                if !self.answers(node, peer) {
                    return false;
                }
                all.push(peer);
            }
        }
        let free = |node: &usize| self.nodes[*node].global.locked_until <= self.now;
        if !all.iter().all(free) {
            return false;
        }
        for node in all {
            self.nodes[node].global.locked_until = self.now + LOCKED;
        }
        true
    }

    /// Two nodes exchange their lists of known nodes.
    pub(super) fn merge(&mut self, one: usize, other: usize, link: u64) {
        if self.nodes[one].links[other] != link || self.nodes[other].links[one] != link {
            return;
        }
        let known = |node: usize| self.nodes[node].global.known.clone();
        let (ours, theirs) = (known(one), known(other));
        self.resolve(one, other, &theirs);
        self.resolve(other, one, &ours);
    }

    /// `resolved`: `node` tells its mesh about `other` and the nodes known there.
    fn resolve(&mut self, node: usize, other: usize, met: &NodeSet) {
        let mut new = met.clone();
        new.insert(other);
        let new = Rc::new(new);
        for peer in self.nodes[node].global.known.clone().iter() {
            self.tell(node, peer, Message::NewNodes(Rc::clone(&new)));
        }
        let global = &mut self.nodes[node].global;
        for peer in new.iter() {
            global.forget(peer);
        }
        global.known = global.known.or(&new);
        global.known.remove(node);
        // In this order, because `global` builds the list from its end.
        let met: Vec<_> = met.iter().filter(|peer| *peer != node).collect();
        for peer in met.into_iter().rev() {
            self.dial(node, peer, Waiting::Global);
        }
        self.plan_lock(node, Duration::ZERO);
    }

    /// Other nodes joined this node's mesh, so it connects to them.
    fn add_nodes(&mut self, node: usize, nodes: &NodeSet) {
        for peer in nodes.iter().filter(|peer| *peer != node) {
            if self.nodes[node].global.known.insert(peer) {
                self.dial(node, peer, Waiting::Global);
            }
        }
        self.wait_for_lock(node);
    }
}
