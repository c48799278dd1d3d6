//! Drives [`Healing`] as `crates/cluster` does in `joining/`.

mod asks;
mod programs;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use trunkline_proto::{Instant, NodeName, Reason};
use trunkline_reconcile::healing::{Ask, Claims, Healing, Listing, Path, View};

use crate::agent::{Wake, closed};
use crate::shared::Shared;
use crate::world::Line;
use programs::{QUICK, relay};

pub(crate) use programs::Claim;

/// Joins peers to the mesh of one node.
#[derive(Clone, Debug)]
pub(crate) struct Joiner {
    node: usize,
    /// The life of its agent, and its own number. It ends with the agent's connection to the node.
    life: u64,
    number: u64,
    /// The clock of `healing` begins with it.
    begun: Instant,
    healing: Healing,
    waiting: BTreeSet<NodeName>,
    links: BTreeSet<NodeName>,
    /// The nodes whose meshes are being read.
    looks: BTreeSet<NodeName>,
    /// Peers that the agent disconnects from once no join runs.
    finished: BTreeSet<NodeName>,
    /// Claims and releases. Only the first one runs.
    claims: VecDeque<Ask>,
    /// Running dials, by the number of their [`Ticket`](crate::otp::Ticket).
    dials: BTreeMap<u64, Dials>,
    /// Distinguishes the running tests from earlier ones.
    tests: u64,
    timer: Option<Instant>,
    answers: Vec<(NodeName, Result<(), Reason>)>,
}

/// The dials of one node.
#[derive(Clone, Debug)]
struct Dials {
    via: NodeName,
    from: NodeName,
    /// How many are still running.
    open: usize,
    linked: BTreeSet<NodeName>,
}

/// Something that the joiner waits for.
#[derive(Clone, Debug)]
pub(crate) enum Done {
    Looked(NodeName, Box<Result<View, Reason>>),
    /// This node has not answered yet. The agent waits until then.
    Looking(NodeName, Instant),
    /// The answer to a claim, or the end of a release.
    Claimed(Option<(NodeName, Option<Claims>)>),
    CookiesDiffer(Path),
    /// These members have found the host of this node dead.
    Dead(Vec<usize>, usize),
    Tested(u64, NodeName, Option<BTreeSet<NodeName>>),
    /// The time limit of these dials is over.
    Dialled(u64),
    Timer,
}

impl Joiner {
    pub(crate) fn new(node: usize, life: u64, shared: &mut Shared) -> Self {
        let number = shared.number();
        let me = shared.names.of(node).clone();
        Self {
            node,
            life,
            number,
            begun: shared.now,
            healing: Healing::new(me, shared.chance.draw(&[number, 7])),
            waiting: BTreeSet::new(),
            links: BTreeSet::new(),
            looks: BTreeSet::new(),
            finished: BTreeSet::new(),
            claims: VecDeque::new(),
            dials: BTreeMap::new(),
            tests: 0,
            timer: None,
            answers: Vec::new(),
        }
    }

    /// This peer answers and should be linked to the node.
    pub(crate) fn join(&mut self, peer: &NodeName, shared: &mut Shared) {
        self.waiting.insert(peer.clone());
        self.finished.remove(peer);
        self.healing.wanted(self.now(shared), peer);
        self.flush(shared);
    }

    /// The source has answered.
    pub(crate) fn listed(&mut self, listing: Listing, shared: &mut Shared) {
        self.healing.listed(self.now(shared), listing);
        self.flush(shared);
    }

    /// A listed peer doesn't answer.
    pub(crate) fn unanswered(&mut self, shared: &mut Shared) {
        self.healing.unanswered(self.now(shared));
        self.flush(shared);
    }

    /// This peer should not be joined any more.
    pub(crate) fn give_up(&mut self, peer: &NodeName, shared: &mut Shared) {
        if self.waiting.contains(peer) {
            self.healing.unwanted(self.now(shared), peer);
        }
        self.answer(peer, Err(closed()));
        self.flush(shared);
    }

    pub(crate) fn link_up(&mut self, peer: &NodeName, shared: &mut Shared) {
        if self.links.insert(peer.clone()) {
            self.healing.link_up(self.now(shared), peer);
            self.answer(peer, Ok(()));
        }
        self.flush(shared);
    }

    pub(crate) fn link_down(&mut self, peer: &NodeName, shared: &mut Shared) {
        if self.links.remove(peer) {
            self.healing.link_down(self.now(shared), peer);
        }
        self.flush(shared);
    }

    /// All links of the node, those of agents included.
    pub(crate) fn list(&mut self, links: &BTreeSet<NodeName>, shared: &mut Shared) {
        for peer in links.difference(&self.links.clone()) {
            self.link_up(peer, shared);
        }
        for peer in self.links.clone().difference(links) {
            self.link_down(peer, shared);
        }
    }

    pub(crate) fn done(&mut self, number: u64, done: Done, shared: &mut Shared) {
        if number != self.number {
            return;
        }
        if !matches!(done, Done::Timer | Done::Looking(..) | Done::Dialled(_)) {
            shared.note(self.node, || format!("{done:?}"));
        }
        let now = self.now(shared);
        match done {
            Done::Looked(node, seen) => self.looked(&node, *seen, shared),
            Done::Looking(node, limit) => self.read(node, limit, shared),
            Done::Claimed(answer) => {
                self.claims.pop_front();
                self.next_claim(shared);
                if let Some((via, claims)) = answer {
                    self.healing.claimed(now, &via, claims);
                }
            }
            Done::CookiesDiffer(path) => self.healing.cookies_differ(&path),
            Done::Dead(members, dead) => {
                for member in members {
                    shared.otp.disconnect(member, dead);
                }
            }
            Done::Tested(tests, from, reached) if tests == self.tests => {
                self.healing.tested(now, &from, reached.as_ref());
            }
            Done::Tested(..) => {}
            Done::Dialled(dials) => {
                if let Some(dials) = self.dials.remove(&dials) {
                    self.healing.dial_unreported(now, &dials.from);
                }
            }
            Done::Timer => {
                self.timer = None;
                self.healing.handle_timeout(now);
            }
        }
        self.flush(shared);
    }

    fn looked(&mut self, node: &NodeName, seen: Result<View, Reason>, shared: &mut Shared) {
        self.looks.remove(node);
        match &seen {
            // Their link events may have been missed.
            Ok(view) if node == shared.names.of(self.node) => {
                (view.mesh.nodes.iter()).for_each(|peer| self.answer(peer, Ok(())));
            }
            Ok(_) => {}
            Err(reason) => {
                shared.disconnect_agent(self.node, node);
                self.answer(node, Err(reason.clone()));
            }
        }
        self.healing.viewed(self.now(shared), node, seen.ok());
    }

    /// A dial ended, if it is one of this joiner.
    pub(crate) fn dialled(
        &mut self,
        number: u64,
        peer: usize,
        connected: bool,
        shared: &mut Shared,
    ) {
        let Some(dials) = self.dials.get_mut(&number) else {
            return;
        };
        dials.open -= 1;
        if connected {
            dials.linked.insert(shared.names.of(peer).clone());
        }
        if dials.open > 0 {
            return;
        }
        if let Some(Dials {
            via, from, linked, ..
        }) = self.dials.remove(&number)
        {
            let now = self.now(shared);
            // The answer needs the links that the request came by.
            match relay(self.node, [&via, &from], QUICK, shared) {
                Ok(_) => self.healing.dialled(now, &from, &linked),
                Err(_) => self.healing.dial_unreported(now, &from),
            }
        }
        self.flush(shared);
    }

    /// The results for waiting peers.
    pub(crate) fn take_answers(&mut self) -> Vec<(NodeName, Result<(), Reason>)> {
        std::mem::take(&mut self.answers)
    }

    fn answer(&mut self, peer: &NodeName, result: Result<(), Reason>) {
        if self.waiting.remove(peer) {
            self.answers.push((peer.clone(), result));
            self.finished.insert(peer.clone());
        }
    }

    fn flush(&mut self, shared: &mut Shared) {
        if !self.healing.is_testing() {
            self.tests += 1;
        }
        if !self.healing.is_joining() {
            self.dials.clear();
        }
        while let Some(ask) = self.healing.poll_ask() {
            shared.note(self.node, || format!("{ask:?}"));
            self.ask(ask, shared);
        }
        while let Some(event) = self.healing.poll_event() {
            shared.say(self.node, Line::Healing(event));
        }
        if !self.healing.is_joining() && self.claims.is_empty() {
            for peer in std::mem::take(&mut self.finished) {
                shared.disconnect_agent(self.node, &peer);
            }
        }
        let findings = (self.healing.found().clone(), self.healing.refused());
        shared.published.insert(self.node, findings);
        let due = self.healing.poll_timeout();
        let due = due.map(|due| (self.begun + due.since_start()).max(shared.now));
        if let Some(due) = due.filter(|due| self.timer.is_none_or(|timer| *due < timer)) {
            self.timer = Some(due);
            self.wake(due.saturating_since(shared.now), Done::Timer, shared);
        }
    }

    fn now(&self, shared: &Shared) -> Instant {
        Instant::at(shared.now.saturating_since(self.begun))
    }

    fn wake(&self, wait: Duration, done: Done, shared: &mut Shared) {
        let wake = Wake::Joiner(self.number, done);
        shared.wake(self.node, self.life, wait, wake);
    }
}
