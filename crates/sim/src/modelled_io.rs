//! The I/O around the real [`Joiner`], as `crates/cluster` has it in `joining/`.

mod invariants;
mod programs;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::healing::joiner::{Answer, Input, Job, Joiner, Outcome, Output};
use trunkline_reconcile::healing::{Ask, Path};

use crate::agent::Wake;
use crate::otp::Ticket;
use crate::shared::Shared;
use crate::world::Line;
use invariants::Waits;
use programs::{DIAL_LIMIT, Progress, QUICK, relay};

pub(crate) use programs::Claim;

/// Joins peers to the mesh of one node.
#[derive(Clone, Debug)]
pub(crate) struct JoinTask {
    node: usize,
    /// The life of its agent, and its own number. It ends with the agent's connection to the node.
    life: u64,
    number: u64,
    joiner: Joiner,
    /// Running dials, by the number of their [`Ticket`].
    dials: BTreeMap<u64, Dials>,
    timer: Option<Instant>,
    pub(crate) answers: Vec<(NodeName, Answer)>,
    waits: Waits,
}

/// The dials of one node.
#[derive(Clone, Debug)]
struct Dials {
    job: u64,
    route: [NodeName; 2],
    /// How many are still running.
    open: usize,
    linked: BTreeSet<NodeName>,
}

/// Something that the task waits for.
#[derive(Clone, Debug)]
pub(crate) enum Done {
    Input(Box<Input>),
    /// The job with this number, which began then, goes on.
    Job(u64, Box<Job>, Instant),
    /// The time limit of these dials is over.
    Dialled(u64),
    /// This peer greeted then. Invariant A is checked.
    Waits(NodeName, Instant),
}

impl JoinTask {
    pub(crate) fn new(node: usize, life: u64, shared: &mut Shared) -> Self {
        let number = shared.number();
        let me = shared.names.of(node).clone();
        Self {
            node,
            life,
            number,
            joiner: Joiner::new(me, shared.chance.draw(&[number, 7])),
            dials: BTreeMap::new(),
            timer: None,
            answers: Vec::new(),
            waits: Waits::default(),
        }
    }

    pub(crate) fn handle(&mut self, input: Input, shared: &mut Shared) {
        self.watch_queue(shared.now);
        match &input {
            Input::Greeted(peer) => self.watch(peer, shared),
            Input::Done(..) => shared.note(self.node, || format!("{input:?}")),
            Input::Timeout => self.timer = None,
            _ => {}
        }

        self.joiner.handle(shared.now, (shared.falsify)(input));
        while let Some(output) = self.joiner.poll_output() {
            if !matches!(output, Output::Event(_) | Output::HangUp(_)) {
                shared.note(self.node, || format!("{output:?}"));
            }
            match output {
                Output::Start(number, job) => self.run(number, job, shared.now, shared),
                Output::Answer(peer, answer) => {
                    self.waits.answered(&peer, &answer, shared.now);
                    self.answers.push((peer, answer));
                }
                Output::HangUp(peer) => shared.disconnect_agent(self.node, &peer),
                Output::Event(event) => shared.say(self.node, Line::Healing(event)),
                Output::Dropped(_) | Output::Visitor(..) => {}
            }
        }

        let healing = self.joiner.healing();
        if healing.is_testing() || healing.is_joining() {
            self.waits.tested = shared.now;
        }
        shared
            .published
            .insert(self.node, (healing.found().clone(), healing.refused()));

        let due = self.joiner.poll_timeout().map(|due| due.max(shared.now));
        if let Some(due) = due.filter(|due| self.timer.is_none_or(|timer| *due < timer)) {
            self.timer = Some(due);
            let timeout = Done::Input(Box::new(Input::Timeout));
            self.wake(due.saturating_since(shared.now), timeout, shared);
        }
    }

    pub(crate) fn broken(&self) -> BTreeSet<Path> {
        self.joiner.broken()
    }

    pub(crate) fn done(&mut self, number: u64, done: Done, shared: &mut Shared) {
        match done {
            _ if number != self.number => {}
            Done::Input(input) => self.handle(*input, shared),
            Done::Job(number, job, began) => self.run(number, *job, began, shared),
            Done::Dialled(dials) => {
                if let Some(Dials { job, .. }) = self.dials.remove(&dials) {
                    self.handle(Input::Done(job, Outcome::Reached(None)), shared);
                }
            }
            Done::Waits(peer, greeted) => self.check_dial(peer, greeted, shared),
        }
    }

    fn run(&mut self, number: u64, job: Job, began: Instant, shared: &mut Shared) {
        if let Job::Ask(Ask::Dial { via, from, to }) = job {
            return self.dial(number, [via, from], &to, shared);
        }
        let age = shared.now.saturating_since(began);
        let (wait, done) = match programs::run(self.node, &job, age, shared) {
            Progress::Done(took, outcome) => {
                (took, Done::Input(Box::new(Input::Done(number, outcome))))
            }
            Progress::Again(wait) => (wait, Done::Job(number, Box::new(job), began)),
        };
        self.wake(wait, done, shared);
    }

    /// Makes a node dial others.
    fn dial(&mut self, job: u64, route: [NodeName; 2], to: &[NodeName], shared: &mut Shared) {
        if to.contains(&route[1]) {
            shared.breach(self.node, "has a node dial itself");
        }
        let source = relay(self.node, route.each_ref(), DIAL_LIMIT, shared);
        let asker = self.node;
        let number = shared.number();
        let limit = source.err().unwrap_or(DIAL_LIMIT);
        self.wake(limit, Done::Dialled(number), shared);
        let open = to.len();
        let linked = BTreeSet::new();
        self.dials.insert(
            number,
            Dials {
                job,
                route,
                open,
                linked,
            },
        );
        for to in to {
            if let (Ok((source, _)), Some(to)) = (source, shared.number_of(to)) {
                shared.otp.connect(source, to, Ticket { asker, number });
            }
        }
    }

    /// A dial ended, if it is one of this task.
    pub(crate) fn dialled(&mut self, number: u64, peer: usize, linked: bool, shared: &mut Shared) {
        let Some(dials) = self.dials.get_mut(&number) else {
            return;
        };
        dials.open -= 1;
        if linked {
            dials.linked.insert(shared.names.of(peer).clone());
        } else if let Some(from) = shared.number_of(&dials.route[1]) {
            shared.fails(from, peer);
        }
        if dials.open == 0
            && let Some(Dials {
                job, route, linked, ..
            }) = self.dials.remove(&number)
        {
            // The answer needs the links that the request came by.
            let is_reported = relay(self.node, route.each_ref(), QUICK, shared) != Err(QUICK);
            let outcome = Outcome::Reached(is_reported.then_some(linked));
            self.handle(Input::Done(job, outcome), shared);
        }
    }

    fn wake(&self, wait: Duration, done: Done, shared: &mut Shared) {
        let wake = Wake::Joiner(self.number, done);
        shared.wake(self.node, self.life, wait, wake);
    }
}
