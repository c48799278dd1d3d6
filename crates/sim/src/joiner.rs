//! Drives [`Healing`] as `crates/cluster` does in `attached/joining.rs`, with the programs that it
//! runs on nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use trunkline_proto::{Instant, NodeName, Reason, Step};
use trunkline_reconcile::healing::{Ask, Healing, Mesh};

use crate::agent::{Seen, Wake, closed, probe};
use crate::otp::Ticket;
use crate::shared::Shared;
use crate::world::Line;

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
    /// Running dials, by the number of their [`Ticket`].
    dials: BTreeMap<u64, Dials>,
    /// Distinguishes the running tests from earlier ones.
    tests: u64,
    timer: Option<Instant>,
    answers: Vec<(NodeName, Result<(), Reason>)>,
}

/// The dials of one node.
#[derive(Clone, Debug)]
struct Dials {
    from: NodeName,
    /// How many are still running.
    open: usize,
    linked: BTreeSet<NodeName>,
}

/// Something that the joiner waits for.
#[derive(Clone, Debug)]
pub(crate) enum Done {
    Looked(NodeName, Result<Mesh, Reason>),
    Tested(u64, NodeName, Option<BTreeSet<NodeName>>),
    /// The time limit of these dials is over.
    Dialled(u64),
    Timer,
}

/// How long a program on a node takes if every node answers.
const QUICK: Duration = Duration::from_millis(5);

/// How long it takes to read a mesh if one of its members doesn't answer.
const SLOW_LOOK: Duration = Duration::from_secs(2);

/// How long the agent tries to connect to a peer.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// A node tests this many others at once, and waits this long for those that don't answer.
const TESTED: usize = 8;
const TEST_WAIT: Duration = Duration::from_millis(1500);

/// The time limit for a node to test others, and to dial them.
const TEST_LIMIT: Duration = Duration::from_secs(6);
const DIAL_LIMIT: Duration = Duration::from_secs(15);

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
            dials: BTreeMap::new(),
            tests: 0,
            timer: None,
            answers: Vec::new(),
        }
    }

    /// This peer answers and should be linked to the node.
    pub(crate) fn join(&mut self, peer: &NodeName, shared: &mut Shared) {
        self.waiting.insert(peer.clone());
        self.healing.wanted(self.now(shared), peer);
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
        self.answer(peer, Err(closed()), shared);
        self.flush(shared);
    }

    pub(crate) fn link_up(&mut self, peer: &NodeName, shared: &mut Shared) {
        if self.links.insert(peer.clone()) {
            self.healing.link_up(self.now(shared), peer);
            self.answer(peer, Ok(()), shared);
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
        if !matches!(done, Done::Timer) {
            shared.note(self.node, || format!("{done:?}"));
        }
        let now = self.now(shared);
        match done {
            Done::Looked(node, Ok(mesh)) => {
                if &node == shared.names.of(self.node) {
                    // Their link events may have been missed.
                    for peer in &mesh.nodes {
                        self.answer(peer, Ok(()), shared);
                    }
                }
                self.healing.looked(now, &node, Some(mesh));
            }
            Done::Looked(node, Err(reason)) => {
                self.healing.looked(now, &node, None);
                self.answer(&node, Err(reason), shared);
            }
            Done::Tested(tests, from, reached) if tests == self.tests => {
                self.healing.tested(now, &from, reached.as_ref());
            }
            Done::Tested(..) => {}
            Done::Dialled(dials) => self.end_dials(dials, now),
            Done::Timer => {
                self.timer = None;
                self.healing.handle_timeout(now);
            }
        }
        self.flush(shared);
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
        if dials.open == 0 {
            self.end_dials(number, self.now(shared));
            self.flush(shared);
        }
    }

    fn end_dials(&mut self, number: u64, now: Instant) {
        if let Some(dials) = self.dials.remove(&number) {
            self.healing.dialled(now, &dials.from, &dials.linked);
        }
    }

    /// The results for waiting peers.
    pub(crate) fn take_answers(&mut self) -> Vec<(NodeName, Result<(), Reason>)> {
        std::mem::take(&mut self.answers)
    }

    fn answer(&mut self, peer: &NodeName, result: Result<(), Reason>, shared: &mut Shared) {
        if self.waiting.remove(peer) {
            self.answers.push((peer.clone(), result));
        }
        shared.disconnect_agent(self.node, peer);
    }

    fn flush(&mut self, shared: &mut Shared) {
        if !self.healing.is_testing() {
            self.tests += 1;
        }
        while let Some(ask) = self.healing.poll_ask() {
            shared.note(self.node, || format!("{ask:?}"));
            self.ask(ask, shared);
        }
        while let Some(event) = self.healing.poll_event() {
            shared.say(self.node, Line::Healing(event));
        }
        shared.publish(self.node, self.healing.found());
        let due = self.healing.poll_timeout();
        let due = due.map(|due| (self.begun + due.since_start()).max(shared.now));
        if let Some(due) = due.filter(|due| self.timer.is_none_or(|timer| *due < timer)) {
            self.timer = Some(due);
            self.wake(due.saturating_since(shared.now), Done::Timer, shared);
        }
    }

    fn ask(&mut self, ask: Ask, shared: &mut Shared) {
        match ask {
            Ask::Look { node } => {
                let (took, seen) = self.look(&node, shared);
                self.wake(took, Done::Looked(node, seen), shared);
            }
            Ask::Test { via, from, to } => {
                let (took, reached) = test(self.node, [&via, &from], &to, shared);
                self.wake(took, Done::Tested(self.tests, from, reached), shared);
            }
            Ask::Dial { via, from, to } => self.dial([via, from], to, shared),
            _ => shared.breach(self.node, "asks for something new"),
        }
    }

    /// Reads the mesh of the node, or of a peer. The agent connects to the peer first.
    fn look(&self, name: &NodeName, shared: &mut Shared) -> (Duration, Result<Mesh, Reason>) {
        let Some(peer) = shared.number_of(name) else {
            let step = Step::Epmd;
            return (CONNECT_LIMIT, Err(Reason::Timeout { step }));
        };
        if self.waiting.contains(name) {
            match probe(self.node, Some(peer), name, shared) {
                Seen::Greets(_) => shared.connect_agent(self.node, peer),
                Seen::Refuses(reason) => return (QUICK, Err(reason)),
                Seen::Nothing => {
                    let step = Step::Epmd;
                    return (CONNECT_LIMIT, Err(Reason::Timeout { step }));
                }
            }
        }
        if !shared.asks(self.node, peer) {
            return (QUICK, Err(closed()));
        }
        let mut members: Vec<_> = shared.otp.links(peer).chain([peer]).collect();
        members.sort_by_key(|member| shared.names.of(*member));
        let (mut took, mut agents) = (QUICK, Vec::new());
        // As the program does: eight members at a time, until one has an agent.
        for some in members.chunks(8) {
            shared.otp.send_to(peer, some);
            let answers = |member: &usize| *member == peer || shared.otp.answers(peer, *member);
            if !some.iter().all(answers) {
                took = SLOW_LOOK;
            }
            agents = some.to_vec();
            agents.retain(|member| answers(member) && shared.joins(*member));
            if !agents.is_empty() {
                break;
            }
        }
        let others = agents.iter().filter(|member| **member != self.node);
        let broken = others.flat_map(|member| shared.broken(*member)).collect();
        let name = |node: usize| shared.names.of(node).clone();
        let mesh = Mesh {
            nodes: members.into_iter().map(name).collect(),
            broken,
            agents: agents.into_iter().map(name).collect(),
        };
        (took, Ok(mesh))
    }

    /// Makes a node dial others.
    fn dial(&mut self, [via, from]: [NodeName; 2], to: Vec<NodeName>, shared: &mut Shared) {
        if to.contains(&from) {
            shared.breach(self.node, "has a node dial itself");
        }
        let source = relay(self.node, [&via, &from], DIAL_LIMIT, shared);
        let (asker, number) = (self.node, shared.number());
        let limit = source.err().unwrap_or(DIAL_LIMIT);
        self.wake(limit, Done::Dialled(number), shared);
        let dials = Dials {
            from,
            open: to.len(),
            linked: BTreeSet::new(),
        };
        self.dials.insert(number, dials);
        let Ok(source) = source else {
            return;
        };
        for to in to
            .iter()
            .filter_map(|to| shared.number_of(to))
            .collect::<Vec<_>>()
        {
            shared.otp.connect(source, to, Ticket { asker, number });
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

/// The number of `from`, if the agent of `node` reaches it through `via`. Otherwise the time until
/// that fails, at most `limit`.
fn relay(
    node: usize,
    [via, from]: [&NodeName; 2],
    limit: Duration,
    shared: &Shared,
) -> Result<usize, Duration> {
    let (Some(via), Some(from)) = (shared.number_of(via), shared.number_of(from)) else {
        return Err(QUICK);
    };
    if !shared.is_connected(node, via) || !(via == from || shared.otp.is_linked(via, from)) {
        return Err(QUICK);
    }
    let answers = shared.asks(node, via) && (via == from || shared.otp.answers(via, from));
    if answers { Ok(from) } else { Err(limit) }
}

/// Which of `to` the node `from` can connect to, and how long it takes to find out.
fn test(
    node: usize,
    [via, from]: [&NodeName; 2],
    to: &[NodeName],
    shared: &Shared,
) -> (Duration, Option<BTreeSet<NodeName>>) {
    let from = match relay(node, [via, from], TEST_LIMIT, shared) {
        Ok(from) => from,
        Err(took) => return (took, None),
    };
    let mut took = QUICK;
    let mut reached = BTreeSet::new();
    for some in to.chunks(TESTED) {
        let answers = some
            .iter()
            .map(|to| probe(from, shared.number_of(to), to, shared));
        let answers: Vec<_> = answers.collect();
        let silent = answers.iter().any(|seen| matches!(seen, Seen::Nothing));
        took += if silent { TEST_WAIT } else { QUICK };
        let greets = some
            .iter()
            .zip(&answers)
            .filter(|(_, seen)| matches!(seen, Seen::Greets(_)));
        reached.extend(greets.map(|(to, _)| to.clone()));
    }
    (took, Some(reached))
}
