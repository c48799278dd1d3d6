//! Joins two meshes only when the join will hold.
//!
//! OTP's `global` allows only full meshes (`prevent_overlapping_partitions`, the default since OTP
//! 25). When two nodes of a mesh can't connect, it cuts links between other nodes. An agent that
//! keeps redialling a node which `global` left out makes it cut again each time. For such nodes a
//! [`Healing`] decides when a peer that the engine wants is dialled. It works in rounds:
//!
//! | file | step |
//! |---|---|
//! | `round` | reads our own mesh and those of the waiting peers; a silent member has no say |
//! | `line` | makes the nodes of a large cold start go in the order of their names |
//! | `choice` | picks the largest mesh that ours can join, if it is our agent's turn |
//! | `trial` | tests every member of one mesh against every member of the other |
//! | `join` | claims both meshes against concurrent joins, and has every pair dialled |
//! | `findings` | keeps the paths that are broken and the dials that failed, and reports them |
//! | `unlisted` | sends off a visitor that is in the way, and drops a dead host |
//!
//! The machine does no I/O, and time is an argument. [`Healing::poll_ask`] says what to find out or
//! to do, and the driver reports each result.

// Each rule has a test in `crates/reconcile/tests/rules/healing.rs` and a fault in `crates/sim`.

mod choice;
mod findings;
mod hold;
mod join;
mod line;
mod round;
mod trial;
mod types;
mod unlisted;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use trunkline_proto::{Instant, NodeName};

use crate::backoff::Jitter;
use crate::names::is_helper;
use findings::Findings;
use join::Join;
use trial::Trial;
use unlisted::Unlisted;

pub use hold::Hold;
pub use types::{Ask, Claims, HealingEvent, Listing, Mesh, Path, Refusal, View};

/// Wait before the next round when meshes could not be joined. Jitter shortens it to half at most.
const RETRY: Duration = Duration::from_secs(2);

/// The same wait for an agent that only observes.
const CHECK: Duration = Duration::from_secs(5);

/// After a lost link no mesh is joined for this time. Jitter shortens it to half at most.
const CALM: Duration = Duration::from_millis(600);

/// One agent's part in joining meshes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Healing {
    me: NodeName,
    now: Instant,
    jitter: Jitter,
    /// Listed peers that answer and have no link to our node, and since when.
    waiting: BTreeMap<NodeName, Instant>,
    /// Why each of them is not joined, as the last round found it.
    holds: BTreeMap<NodeName, Hold>,
    /// When the last link of our node came up. While links come up, other agents are at work.
    progress: Instant,
    /// The meshes of this round, by the node that was asked.
    views: BTreeMap<NodeName, View>,
    /// The nodes whose meshes were requested and have not arrived.
    reading: BTreeSet<NodeName>,
    /// When the running round began.
    began: Option<Instant>,
    /// No mesh is joined before this.
    calm: Instant,
    /// Broken paths are not tested again before this.
    retest: Instant,
    /// While all peers that answer are connected, other agents' findings are not read again before
    /// this.
    ask_others: Instant,
    phase: Phase,
    /// The nodes that hold a claim of ours, each with the node that it is asked through. `None` for
    /// a driver that reports with [`Healing::looked`], which knows no claims.
    claims: Option<BTreeMap<NodeName, NodeName>>,
    findings: Findings,
    unlisted: Unlisted,
    asks: VecDeque<Ask>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Idle {
        until: Option<Instant>,
    },
    /// Reads meshes.
    Looking {
        open: BTreeSet<NodeName>,
        until: Instant,
    },
    Testing(Box<Trial>),
    Joining(Box<Join>),
}

impl Healing {
    /// A machine for the agent of `me`.
    pub fn new(me: NodeName, seed: u64) -> Self {
        Self {
            findings: Findings::new(me.clone()),
            me,
            now: Instant::ZERO,
            jitter: Jitter::new(seed),
            waiting: BTreeMap::new(),
            holds: BTreeMap::new(),
            progress: Instant::ZERO,
            views: BTreeMap::new(),
            reading: BTreeSet::new(),
            began: None,
            calm: Instant::ZERO,
            retest: Instant::ZERO,
            ask_others: Instant::ZERO,
            phase: Phase::Idle { until: None },
            claims: None,
            unlisted: Unlisted::default(),
            asks: VecDeque::new(),
        }
    }

    /// A listed peer answers and has no link to our node.
    pub fn wanted(&mut self, now: Instant, peer: &NodeName) {
        self.now = now;
        if !self.waiting.contains_key(peer) {
            self.waiting.insert(peer.clone(), now);
            self.wake();
        }
    }

    /// A listed peer doesn't answer our node. If other nodes reach it, the path is broken and their
    /// agents know it.
    pub fn unanswered(&mut self, now: Instant) {
        self.now = now;
        let idle = matches!(self.phase, Phase::Idle { .. }) && self.waiting.is_empty();
        if idle && self.ask_others <= now {
            self.ask_others = self.after(self.unlisted.scaled(CHECK));
            self.look_around();
        }
    }

    /// The peer no longer answers, or should not be connected.
    pub fn unwanted(&mut self, now: Instant, peer: &NodeName) {
        self.now = now;
        self.stop_waiting(peer);
        // A path to a dead node is not a broken path.
        self.findings.forget(|path| path.has(peer));
        let is_part = match &self.phase {
            Phase::Testing(trial) => trial.has(peer),
            Phase::Joining(join) => join.waits_with(peer),
            Phase::Idle { .. } | Phase::Looking { .. } => false,
        };
        if is_part {
            self.begin();
        }
    }

    /// A link of our node came up. A driver that calls [`Healing::listed`] reports visible ones only.
    pub fn link_up(&mut self, now: Instant, peer: &NodeName) {
        self.now = now;
        if !is_helper(peer) {
            self.progress = now;
            self.unlisted.link_up(peer);
            let wanted = self.stop_waiting(peer);
            self.findings.link_up(peer, wanted);
            if self.unlisted.suspect() == Some(peer) {
                self.wake();
            }
            // Without claims no later step would notice that our mesh has changed.
            let is_outdated = matches!(self.phase, Phase::Looking { .. } | Phase::Testing(_));
            if is_outdated && self.claims.is_none() && !self.views.is_empty() {
                self.begin();
            }
        }
    }

    /// A link of our node is gone.
    pub fn link_down(&mut self, now: Instant, peer: &NodeName) {
        self.now = now;
        if !is_helper(peer) {
            let wait = self.jitter.spread(CALM);
            self.calm = self.calm.max(self.after(wait));
            self.findings.link_down(peer);
            self.watch_for_visitor(peer);
        }
    }

    /// As [`Healing::viewed`], for a driver that carries out only [`Ask::Look`], [`Ask::Test`] and
    /// [`Ask::Dial`].
    pub fn looked(&mut self, now: Instant, node: &NodeName, mesh: Option<Mesh>) {
        self.now = now;
        self.take_view(node, mesh.map(View::from));
    }

    /// The result of an [`Ask::Look`]; `None` when the node can't be asked.
    pub fn viewed(&mut self, now: Instant, node: &NodeName, view: Option<View>) {
        self.now = now;
        self.claims.get_or_insert_default();
        self.take_view(node, view);
    }

    /// The next thing to find out or to do.
    pub fn poll_ask(&mut self) -> Option<Ask> {
        self.asks.pop_front()
    }

    /// The next thing to say.
    pub fn poll_event(&mut self) -> Option<HealingEvent> {
        self.findings.events.pop_front()
    }

    /// When [`Healing::handle_timeout`] is due.
    pub fn poll_timeout(&self) -> Option<Instant> {
        match &self.phase {
            Phase::Idle { until } => *until,
            Phase::Looking { until, .. } => Some(*until),
            Phase::Joining(join) => Some(join.until),
            Phase::Testing(_) => None,
        }
    }

    /// Does what is due.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.now = now;
        if self.poll_timeout().is_none_or(|due| due > now) {
            return;
        }
        match &self.phase {
            Phase::Looking { .. } => self.meshes_read(),
            Phase::Joining(_) => self.join_timeout(),
            Phase::Idle { .. } | Phase::Testing(_) => self.begin(),
        }
    }

    /// Paths between living nodes that are known to be broken, or whose dial fails.
    pub const fn broken(&self) -> &BTreeSet<Path> {
        &self.findings.broken
    }

    /// Broken paths that our own tests found, for other agents.
    pub const fn found(&self) -> &BTreeSet<Path> {
        &self.findings.found
    }

    /// Pairs whose dial failed in a join of ours, for other agents.
    pub fn refused(&self) -> BTreeMap<Path, Refusal> {
        let refusals = self.findings.refusals();
        refusals.map(|(path, why)| (path.clone(), why)).collect()
    }

    /// Why each waiting peer is not joined. A peer is missing until a round has looked at it.
    pub const fn held_back(&self) -> &BTreeMap<NodeName, Hold> {
        &self.holds
    }

    /// Whether tests run. If not, the driver can end those that are left.
    pub const fn is_testing(&self) -> bool {
        matches!(self.phase, Phase::Testing(_))
    }

    /// Whether a join runs. Meanwhile the agent stays connected to the peers that it has read.
    pub const fn is_joining(&self) -> bool {
        matches!(self.phase, Phase::Joining(_))
    }

    /// Something changed that needs a round. A running round goes on, unless it only repeats tests.
    fn wake(&mut self) {
        let due = match &self.phase {
            Phase::Idle { until } => *until,
            Phase::Testing(trial) if trial.sides.is_none() => None,
            _ => return,
        };
        self.began = None;
        self.resume();
        if let (Phase::Idle { until: Some(until) }, Some(due)) = (&mut self.phase, due) {
            *until = due.min(*until);
        }
    }

    /// Begins a round. An agent that probably doesn't lead waits first: most joins are over by
    /// then, and each round asks every member.
    fn resume(&mut self) {
        let first = self.unlisted.first_listed_link();
        if first.is_some_and(|first| *first < self.me) {
            self.pause(RETRY);
        } else {
            self.begin();
        }
    }

    /// Returns whether the peer was waiting.
    fn stop_waiting(&mut self, peer: &NodeName) -> bool {
        self.holds.remove(peer);
        self.waiting.remove(peer).is_some()
    }

    /// Notes why the waiting peers among `nodes` are not joined.
    fn hold<'a>(&mut self, nodes: impl IntoIterator<Item = &'a NodeName>, hold: &Hold) {
        for node in nodes {
            if let Some(since) = self.waiting.get(node) {
                self.findings.held(hold, self.now.saturating_since(*since));
                self.holds.insert(node.clone(), hold.clone());
            }
        }
    }

    /// The same for all waiting peers.
    fn hold_all(&mut self, hold: &Hold) {
        let peers: Vec<_> = self.waiting.keys().cloned().collect();
        self.hold(&peers, hold);
    }

    /// The same for the waiting peers that have no cause yet.
    fn hold_others(&mut self, hold: &Hold) {
        let unheld = self
            .waiting
            .keys()
            .filter(|it| !self.holds.contains_key(*it));
        let unheld: Vec<_> = unheld.cloned().collect();
        self.hold(&unheld, hold);
    }

    /// Ends a round. A slow round makes the wait as long, so that overloaded nodes get fewer.
    fn pause(&mut self, wait: Duration) {
        let took = self.began.take().map(|at| self.now.saturating_since(at));
        let wait = self
            .jitter
            .spread(wait.max(took.unwrap_or_default().min(CHECK)));
        let until = Some(self.after(wait));
        self.phase = Phase::Idle { until };
    }

    fn after(&self, wait: Duration) -> Instant {
        Instant::at(self.now.since_start().saturating_add(wait))
    }
}
