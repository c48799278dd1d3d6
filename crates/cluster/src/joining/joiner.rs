//! The task that feeds [`Healing`] with requests, link events, listings and the time.

mod asks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt as _};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant as Clock, sleep_until};
use trunkline_etf::Term;
use trunkline_proto::{Instant, NodeName, Reason};
use trunkline_reconcile::healing::{Healing, Listing};

use super::request::{Greeted, Request, Requests, closed};
use super::terms::findings;
use super::{Board, Steps, log};
use crate::MemberEvent;
use asks::Done;

/// At most this many nodes test connections at once.
const TESTERS: usize = 32;

/// The task behind a [`Joining`](super::Joining).
pub(crate) struct Joiner {
    steps: Steps,
    board: Arc<Board>,
    events: mpsc::UnboundedSender<MemberEvent>,
    requests: Requests,
    healing: Healing,
    begun: Clock,
    waiting: BTreeMap<NodeName, (Greeted, oneshot::Sender<Result<(), Reason>>)>,
    links: BTreeSet<NodeName>,
    /// Peers that the hidden node connected to, to call them.
    asked: BTreeSet<NodeName>,
    /// Nodes whose mesh is being read.
    looking: BTreeSet<NodeName>,
    /// What was last written for `trunkline nodes`, and for other agents.
    published: Option<[Term; 2]>,
    is_publishing: bool,
    /// The last report on each visitor. One that keeps coming back is reported once.
    sent_off: BTreeMap<NodeName, MemberEvent>,
    /// Looks, direct dials and writes to our own node.
    own: JoinSet<Done>,
    /// The tests or dials that the machine waits for.
    tests: JoinSet<Done>,
    dials: JoinSet<Done>,
    /// Other steps that go through the connections in `asked`.
    chores: JoinSet<Done>,
    /// Claims and releases. Only the first one runs.
    claims: VecDeque<BoxFuture<'static, Done>>,
    /// How many claims were released. The answer to one from before is ignored.
    released: u64,
    testers: Arc<Semaphore>,
}

impl Joiner {
    pub(crate) fn new(
        steps: Steps,
        board: Arc<Board>,
        requests: Requests,
        events: mpsc::UnboundedSender<MemberEvent>,
    ) -> Self {
        Self {
            healing: Healing::new(steps.me().clone(), rand::random()),
            steps,
            board,
            events,
            requests,
            begun: Clock::now(),
            waiting: BTreeMap::new(),
            links: BTreeSet::new(),
            asked: BTreeSet::new(),
            looking: BTreeSet::new(),
            published: None,
            is_publishing: false,
            sent_off: BTreeMap::new(),
            own: JoinSet::new(),
            tests: JoinSet::new(),
            dials: JoinSet::new(),
            chores: JoinSet::new(),
            claims: VecDeque::new(),
            released: 0,
            testers: Arc::new(Semaphore::new(TESTERS)),
        }
    }

    /// Runs until dropped.
    pub(crate) async fn run(mut self) -> Infallible {
        let (mut listing, mut joins) =
            (self.board.listing.subscribe(), self.board.joins.subscribe());
        self.read_board();
        loop {
            self.flush();
            let due = self.healing.poll_timeout();
            let timer = async {
                match due {
                    Some(at) => sleep_until(self.begun + at.since_start()).await,
                    None => pending().await,
                }
            };
            let done = tokio::select! {
                // A listing comes before the requests that follow from it, and a link event before
                // the result of the dial that caused it.
                biased;
                Ok(()) = listing.changed() => { self.read_board(); continue }
                Ok(()) = joins.changed() => { self.read_board(); continue }
                Some(request) = self.requests.0.recv() => { self.request(request); continue }
                Some(done) = self.own.join_next() => done,
                Some(done) = self.tests.join_next() => done,
                Some(done) = self.dials.join_next() => done,
                Some(done) = self.chores.join_next() => done,
                done = next(&mut self.claims) => Ok(done),
                () = timer => { self.healing.handle_timeout(self.now()); continue }
            };
            self.done(done.unwrap_or(Done::Nothing));
        }
    }

    fn now(&self) -> Instant {
        Instant::at(self.begun.elapsed())
    }

    fn read_board(&mut self) {
        if !self.board.is_tested() {
            // The engine retries these peers, and the member then dials them itself.
            let peers: Vec<_> = self.waiting.keys().cloned().collect();
            peers.iter().for_each(|peer| self.give_up(peer));
            return self.healing.listed(self.now(), Listing::default());
        }
        let listing = self.board.listing.borrow().clone();
        if let Some((mut listing, taken)) = listing {
            listing.age = listing.age.map(|age| age + taken.elapsed());
            self.healing.listed(self.now(), listing);
        }
    }

    fn request(&mut self, request: Request) {
        match request {
            Request::Join(peer, answer) if self.links.contains(&peer.target.name) => {
                answer.send(Ok(())).ok();
            }
            Request::Join(peer, answer) => {
                let (now, name) = (self.now(), peer.target.name.clone());
                self.waiting.insert(name.clone(), (peer, answer));
                self.healing.wanted(now, &name);
            }
            Request::GiveUp(peer) => self.give_up(&peer),
            Request::Unanswered => self.healing.unanswered(self.now()),
            Request::Up(peer) => self.up(&peer),
            Request::Down(peer) => self.down(&peer),
            Request::Links(links) => {
                let known = self.links.clone();
                links.difference(&known).for_each(|peer| self.up(peer));
                known.difference(&links).for_each(|peer| self.down(peer));
            }
        }
    }

    fn give_up(&mut self, peer: &NodeName) {
        if self.waiting.contains_key(peer) {
            self.healing.unwanted(self.now(), peer);
            self.answer(peer, closed());
        }
    }

    fn up(&mut self, peer: &NodeName) {
        if self.links.insert(peer.clone()) {
            self.healing.link_up(self.now(), peer);
            self.answer(peer, Ok(()));
        }
    }

    fn down(&mut self, peer: &NodeName) {
        if self.links.remove(peer) {
            self.healing.link_down(self.now(), peer);
        }
    }

    fn answer(&mut self, peer: &NodeName, result: Result<(), Reason>) {
        // The next attempt must not find a connection that is stuck.
        if result.is_err() && self.asked.remove(peer) {
            self.steps.disconnect(peer);
        }
        if let Some((_, answer)) = self.waiting.remove(peer) {
            answer.send(result).ok();
        }
    }

    /// Starts what the machine asks for, and reports its state.
    fn flush(&mut self) {
        // A late answer would count for the next tests or dials.
        if !self.healing.is_testing() {
            self.tests = JoinSet::new();
        }
        if !self.healing.is_joining() {
            self.dials = JoinSet::new();
        }
        while let Some(ask) = self.healing.poll_ask() {
            tracing::debug!(?ask, "joining");
            self.ask(ask);
        }
        while let Some(event) = self.healing.poll_event() {
            (log::event(event, self.steps.me()).into_iter()).for_each(|line| self.say(line));
        }
        if !self.healing.is_joining() && self.claims.is_empty() && self.chores.is_empty() {
            let is_done = |peer: &NodeName| !self.waiting.contains_key(peer);
            let (done, asked) = std::mem::take(&mut self.asked)
                .into_iter()
                .partition(is_done);
            self.asked = asked;
            BTreeSet::iter(&done).for_each(|peer| self.steps.disconnect(peer));
        }
        self.publish();
    }

    fn publish(&mut self) {
        let healing = &self.healing;
        self.board.show(healing.broken(), healing.held_back());
        let broken = findings(healing.broken(), &BTreeMap::new());
        let terms = [broken, findings(healing.found(), &healing.refused())];
        if !self.is_publishing && self.published.as_ref() != Some(&terms) {
            let (steps, [broken, found]) = (self.steps.clone(), terms.clone());
            (self.published, self.is_publishing) = (Some(terms), true);
            let publish = async move { steps.publish(broken, found).await };
            self.own.spawn(publish.map(|()| Done::Published));
        }
    }

    fn say(&self, event: MemberEvent) {
        // If the driver is gone, it has dropped us too, and the event is not needed.
        self.events.send(event).ok();
    }
}

/// Runs the first of the futures, and removes it when it is done.
async fn next(queue: &mut VecDeque<BoxFuture<'static, Done>>) -> Done {
    let done = match queue.front_mut() {
        Some(first) => first.await,
        None => pending().await,
    };
    queue.pop_front();
    done
}

impl Drop for Joiner {
    /// Our node is gone, or the agent ends.
    fn drop(&mut self) {
        for peer in &self.asked {
            self.steps.disconnect(peer);
        }
        self.board.show(&BTreeSet::new(), &BTreeMap::new());
    }
}
