//! Drives [`Healing`] for an attached node. Its requests become programs that run on BEAM nodes.

mod request;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::{Arc, PoisonError, RwLock};

use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant as Clock, sleep_until};
use trunkline_node::Target;
use trunkline_proto::{Instant, NodeName, Reason, Step};
use trunkline_reconcile::Membership;
use trunkline_reconcile::healing::{Ask, Healing, HealingEvent, Path};

use super::beam::Beam;
use super::mesh::{LOOK_LIMIT, Programs, Seen, broken_term};
use super::{membership, say};
use crate::{MemberError, MemberEvent};
use request::Request;

pub(super) use request::Joining;

/// At most this many nodes test connections at once, each to at most `TESTED` others.
const TESTERS: usize = 8;
const TESTED: usize = 8;

/// Pairs of living nodes that can't connect, as far as the current session knows.
pub(super) type BrokenPaths = Arc<RwLock<BTreeSet<Path>>>;

/// The task behind [`Joining`].
pub(super) struct Joiner {
    beam: Beam,
    programs: Arc<Programs>,
    events: mpsc::UnboundedSender<MemberEvent>,
    broken: BrokenPaths,
    /// The broken paths that were last written into the node: all known ones, and those that our
    /// tests found.
    published: Option<[BTreeSet<Path>; 2]>,
    healing: Healing,
    begun: Clock,
    requests: mpsc::UnboundedReceiver<Request>,
    waiting: BTreeMap<NodeName, (Target, oneshot::Sender<Result<(), Reason>>)>,
    links: BTreeSet<NodeName>,
    /// Peers that the agent itself connected to, to call them.
    asked: BTreeSet<NodeName>,
    asks: JoinSet<Done>,
    tests: JoinSet<Done>,
    testers: Arc<Semaphore>,
}

/// The result of an [`Ask`].
enum Done {
    Looked(NodeName, Result<Seen, Reason>),
    Tested(NodeName, Option<BTreeSet<NodeName>>),
    Dialled(NodeName, BTreeSet<NodeName>),
    /// A peer outside of `global`'s meshes was dialled directly.
    Connected(NodeName, bool),
    Published,
}

impl Joiner {
    pub(super) fn new(
        beam: Beam,
        programs: Arc<Programs>,
        events: mpsc::UnboundedSender<MemberEvent>,
        broken: BrokenPaths,
    ) -> (Self, Joining) {
        let (sender, requests) = mpsc::unbounded_channel();
        let joiner = Self {
            healing: Healing::new(beam.name.clone(), rand::random()),
            beam,
            programs,
            events,
            broken,
            published: None,
            begun: Clock::now(),
            requests,
            waiting: BTreeMap::new(),
            links: BTreeSet::new(),
            asked: BTreeSet::new(),
            asks: JoinSet::new(),
            tests: JoinSet::new(),
            testers: Arc::new(Semaphore::new(TESTERS)),
        };
        (joiner, Joining(sender))
    }

    /// Runs until dropped.
    pub(super) async fn run(mut self) -> Infallible {
        loop {
            self.flush();
            let due = self.healing.poll_timeout();
            let timer = async {
                match due {
                    Some(at) => sleep_until(self.begun + at.since_start()).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                Some(request) = self.requests.recv() => self.request(request),
                Some(done) = self.asks.join_next() => if let Ok(done) = done { self.done(done) },
                Some(done) = self.tests.join_next() => if let Ok(done) = done { self.done(done) },
                () = timer => self.healing.handle_timeout(self.now()),
            }
        }
    }

    fn now(&self) -> Instant {
        Instant::at(self.begun.elapsed())
    }

    fn request(&mut self, request: Request) {
        match request {
            Request::Join(target, answer) => {
                let (now, name) = (self.now(), target.name.clone());
                self.waiting.insert(name.clone(), (target, answer));
                self.healing.wanted(now, &name);
            }
            Request::GiveUp(peer) => {
                if self.waiting.contains_key(&peer) {
                    self.healing.unwanted(self.now(), &peer);
                }
                self.answer(&peer, closed());
            }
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
        if let Some((_, answer)) = self.waiting.remove(peer) {
            answer.send(result).ok();
        }
        self.disconnect(peer);
    }

    /// Closes the agent's own connection to a peer.
    fn disconnect(&mut self, peer: &NodeName) {
        if self.asked.remove(peer) {
            self.beam.node.disconnect(peer);
        }
    }

    /// Runs the requests of [`Healing`], and reports its events.
    fn flush(&mut self) {
        if !self.healing.is_testing() && !self.tests.is_empty() {
            // A late answer would count for the next tests.
            self.tests = JoinSet::new();
        }
        while let Some(ask) = self.healing.poll_ask() {
            self.ask(ask);
        }
        while let Some(event) = self.healing.poll_event() {
            self.say(event);
        }
        let paths = [self.healing.broken(), self.healing.found()].map(Clone::clone);
        if self.published.as_ref() != Some(&paths) {
            let mut shown = self.broken.write().unwrap_or_else(PoisonError::into_inner);
            shown.clone_from(&paths[0]);
            let (beam, [broken, found]) = (self.beam.clone(), paths.each_ref().map(broken_term));
            self.published = Some(paths);
            self.asks.spawn(async move {
                // `trunkline nodes` reads the first, other agents the second. The next change
                // writes both again.
                beam.set_env("broken", broken).await.ok();
                beam.set_env("found", found).await.ok();
                Done::Published
            });
        }
    }

    fn ask(&mut self, ask: Ask) {
        let (beam, programs) = (self.beam.clone(), Arc::clone(&self.programs));
        match ask {
            Ask::Look { node } => {
                let target = self.waiting.get(&node).map(|(target, _)| target.clone());
                if target.is_some() {
                    self.asked.insert(node.clone());
                }
                self.asks.spawn(async move {
                    let seen = look(&beam, &programs, &node, target).await;
                    Done::Looked(node, seen)
                });
            }
            Ask::Test { via, from, to } => {
                let testers = Arc::clone(&self.testers);
                self.tests.spawn(async move {
                    let mut reached = BTreeSet::new();
                    // The semaphore is never closed.
                    let _turn = testers.acquire().await;
                    for to in to.chunks(TESTED) {
                        match programs.test(&beam.node, [&via, &from], to).await {
                            Ok(some) => reached.extend(some),
                            // The node can't run programs, so its paths can't be tested.
                            Err(MemberError::Failed(_)) => reached.extend(to.iter().cloned()),
                            Err(MemberError::Detached) => return Done::Tested(from, None),
                        }
                    }
                    Done::Tested(from, Some(reached))
                });
            }
            Ask::Dial { via, from, to } => {
                self.asks.spawn(async move {
                    let linked = programs.dial(&beam.node, [&via, &from], &to).await;
                    Done::Dialled(from, linked.unwrap_or_default())
                });
            }
            _ => {}
        }
    }

    fn done(&mut self, done: Done) {
        let now = self.now();
        match done {
            Done::Looked(node, Ok(Seen::Whole(mesh))) => {
                if node == self.beam.name {
                    // Their link events may have been missed.
                    mesh.nodes.iter().for_each(|peer| self.answer(peer, Ok(())));
                }
                self.healing.looked(now, &node, Some(mesh));
            }
            Done::Looked(node, Ok(Seen::Partial)) if node == self.beam.name => {
                self.healing.looked(now, &node, None);
                let peers: Vec<_> = self.waiting.keys().cloned().collect();
                peers.into_iter().for_each(|peer| self.connect(peer));
            }
            Done::Looked(node, Ok(Seen::Partial)) => {
                self.healing.looked(now, &node, None);
                self.connect(node);
            }
            // `net_kernel:allow/1` on the peer may allow our node and not its agent.
            Done::Looked(node, Err(Reason::NotAllowed { .. })) => {
                self.healing.looked(now, &node, None);
                self.connect(node);
            }
            Done::Looked(node, Err(reason)) => {
                self.healing.looked(now, &node, None);
                self.answer(&node, Err(reason));
            }
            Done::Tested(from, reached) => self.healing.tested(now, &from, reached.as_ref()),
            Done::Dialled(from, linked) => self.healing.dialled(now, &from, &linked),
            Done::Connected(peer, true) => self.answer(&peer, Ok(())),
            Done::Connected(peer, false) => self.answer(&peer, closed()),
            Done::Published => {}
        }
    }

    /// Connects a peer outside of `global`'s meshes, which needs no test.
    fn connect(&mut self, peer: NodeName) {
        if self.waiting.contains_key(&peer) {
            let beam = self.beam.clone();
            self.asks.spawn(async move {
                let connected = beam.connect_node(&peer).await;
                Done::Connected(peer, connected == Ok(true))
            });
        }
    }

    fn say(&mut self, event: HealingEvent) {
        let event = match event {
            HealingEvent::Broken(paths) => MemberEvent::Alert(format!(
                "{} can't connect, so that not all nodes can be in one cluster · {} · open the distribution port and \
                 EPMD's (4369) between these hosts",
                list(&paths),
                self.beam.name
            )),
            HealingEvent::Mended(paths) => MemberEvent::AlertOver(format!(
                "{} can connect again · {}",
                list(&paths),
                self.beam.name
            )),
            HealingEvent::DialsByItself(path) => MemberEvent::Alert(format!(
                "the application connects this node by itself although {path} can't connect: OTP cuts links between \
                 other nodes each time · {} · set -kernel dist_auto_connect never, or mend the path",
                self.beam.name
            )),
            HealingEvent::Refused(peer) => {
                let detail = "net_kernel:connect_node/1 there gave false".to_owned();
                return self.answer(&peer, Err(Reason::DiffersFromHere { detail }));
            }
            _ => return,
        };
        say(&self.events, event);
    }
}

impl Drop for Joiner {
    /// The attached node is gone, or the agent ends.
    fn drop(&mut self) {
        for peer in &self.asked {
            self.beam.node.disconnect(peer);
        }
        let mut broken = self.broken.write().unwrap_or_else(PoisonError::into_inner);
        broken.clear();
    }
}

/// Reads the mesh of our own node or of a peer. The agent connects to the peer first.
async fn look(
    beam: &Beam,
    programs: &Programs,
    node: &NodeName,
    target: Option<Target>,
) -> Result<Seen, Reason> {
    if let Some(target) = target {
        let connected = beam.node.connect(&target).await;
        connected.map_err(|error| error.into_reason())?;
    }
    let membership = membership::read(&beam.node, node, LOOK_LIMIT);
    let (membership, seen) = tokio::join!(membership, programs.look(beam, node));
    if membership == Some(Membership::Left) {
        return Err(Reason::Left);
    }
    match seen {
        // The node can't run our programs, so nothing can be tested there.
        Err(MemberError::Failed(_)) => Ok(Seen::Partial),
        seen => seen.map_err(|_| Reason::Timeout {
            step: Step::Connect,
        }),
    }
}

/// At most this many paths are named. The status has all of them.
const SHOWN: usize = 4;

fn list(paths: &[Path]) -> String {
    let shown: Vec<_> = paths.iter().take(SHOWN).map(ToString::to_string).collect();
    let shown = shown.join(", ");
    match paths.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown}, and {more} more pairs"),
    }
}

const fn closed() -> Result<(), Reason> {
    Err(Reason::Closed {
        step: Step::Connect,
    })
}
