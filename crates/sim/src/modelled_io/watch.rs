//! What the jobs of `crates/cluster/src/joining/watch.rs` do on nodes, and how long they take.
//!
//! No node has a database. A knock doesn't move TCP's retransmissions on a silent link.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::healing::joiner::{Knock, Outcome, Verdict};

use super::programs::{Progress, QUICK, relay};
use crate::agent::{Seen, probe};
use crate::shared::Shared;

/// A knock waits this long for an answer, and the agent this long for its report.
const KNOCK: Duration = Duration::from_secs(1);
const KNOCK_LIMIT: Duration = Duration::from_millis(1200);

/// While the link is silent, the host is tried at this interval.
const TRY: Duration = Duration::from_millis(250);

/// The time limits of the question for databases, and of the calls that no step waits for.
const DATABASES_LIMIT: Duration = Duration::from_millis(900);
const CALL_LIMIT: Duration = Duration::from_secs(5);

/// The agent waits this long for a node that has to drop another one.
const DROP_LIMIT: Duration = Duration::from_secs(75);

/// The knocks of one step, while they run.
#[derive(Clone, Debug)]
pub(crate) struct Knocks {
    began: Instant,
    /// The nodes that our own has no answer from yet.
    open: Vec<Target>,
    /// The witnesses that have answered at each try.
    witnesses: Vec<usize>,
    /// The same for our own node.
    is_listening: bool,
    answers: BTreeMap<NodeName, Knock>,
}

#[derive(Clone, Copy, Debug)]
struct Target {
    node: usize,
    /// The witnesses knock at it too.
    is_missed: bool,
    /// One of them has had an answer.
    is_witnessed: bool,
}

impl Knocks {
    pub(super) fn new(
        nodes: &[NodeName],
        missed: &BTreeSet<NodeName>,
        witnesses: &[NodeName],
        shared: &Shared,
    ) -> Self {
        let target = |name| {
            Some(Target {
                node: shared.number_of(name)?,
                is_missed: missed.contains(name),
                is_witnessed: false,
            })
        };
        let witnesses = witnesses.iter().filter_map(|it| shared.number_of(it));
        Self {
            began: shared.now,
            open: nodes.iter().filter_map(target).collect(),
            witnesses: witnesses.collect(),
            is_listening: true,
            answers: BTreeMap::new(),
        }
    }

    /// Makes the next try. An agent that was frozen meanwhile finds its time over, and misses.
    pub(super) fn go_on(&mut self, node: usize, shared: &mut Shared) -> Progress {
        let age = shared.now.saturating_since(self.began);
        self.is_listening &= shared.otp.responds(node);
        self.witnesses
            .retain(|at| self.is_listening && shared.otp.calls(node, *at));
        if age.is_zero() {
            shared.knocks_begin(node);
        }

        if age < KNOCK {
            self.open.retain_mut(|target| {
                let peer = target.node;
                let theirs = self.witnesses.iter().filter(|_| target.is_missed);
                shared.knocks_at(node, peer, theirs.clone().copied());
                target.is_witnessed |= theirs.into_iter().any(|at| {
                    let lag = shared.load[node] + shared.load[*at];
                    knock(*at, peer, age, lag, shared).is_some()
                });

                let answer = knock(node, peer, age, shared.load[node], shared);
                let name = shared.names.of(peer);
                self.answers.extend(answer.map(|it| (name.clone(), it)));
                answer.is_none()
            });
            if !self.open.is_empty() {
                return Progress::Again(TRY);
            }
        }

        // An overloaded node reports its miss too late.
        let is_punctual = |at: usize| KNOCK + shared.load[node] + shared.load[at] < KNOCK_LIMIT;
        let misses = self.is_listening && is_punctual(node);
        let has_witness = self.witnesses.iter().copied().any(is_punctual);
        for target in &self.open {
            let is_confirmed = target.is_missed && has_witness;
            let knock = match target.is_witnessed {
                true => Some(Knock::Witness),
                false => misses.then_some(Knock::Missed { is_confirmed }),
            };
            let name = shared.names.of(target.node);
            self.answers.extend(knock.map(|it| (name.clone(), it)));
        }
        let took = match self.open.is_empty() || misses {
            true => QUICK + shared.load[node],
            false => KNOCK_LIMIT.saturating_sub(age),
        };
        Progress::Done(took, Outcome::Knocked(std::mem::take(&mut self.answers)))
    }
}

/// What answers a try of `at` at `peer`. The agent's calls to `at` take `lag`.
fn knock(at: usize, peer: usize, age: Duration, lag: Duration, shared: &Shared) -> Option<Knock> {
    let otp = &shared.otp;
    if !otp.responds(at) || !otp.is_linked(at, peer) {
        return None;
    }
    if otp.calls(at, peer) && age + lag + shared.load[peer] < KNOCK {
        return Some(Knock::Link);
    }

    // `TCP_INFO` counts only at the last try, and no connection is opened while it shows nothing.
    let answers = match otp.acknowledges(at, peer) {
        true => age + TRY >= KNOCK,
        false => !age.is_zero() && otp.can_open(at, peer),
    };
    (answers && age + lag < KNOCK_LIMIT).then_some(Knock::Host)
}

pub(super) fn databases(node: usize, others: &[NodeName], shared: &Shared) -> (Duration, Outcome) {
    let otp = &shared.otp;
    let mut others = others.iter().filter_map(|it| shared.number_of(it));
    let took = match otp.responds(node) && others.all(|it| otp.calls(node, it)) {
        true => QUICK + shared.load[node],
        false => DATABASES_LIMIT,
    };
    let members = otp.responds(node).then(BTreeSet::new);
    (took, Outcome::Reached(members))
}

/// Each node ends its links to `dead` when the request reaches it. One that gets it late ends only
/// a link that is as old as the request, and that it misses.
pub(super) fn disconnect(
    node: usize,
    dead: &BTreeMap<NodeName, Verdict>,
    others: &[NodeName],
    began: Instant,
    shared: &mut Shared,
) -> Progress {
    let age = shared.now.saturating_since(began);
    let dead = Vec::from_iter(dead.keys().filter_map(|it| shared.number_of(it)));
    let others = Vec::from_iter(others.iter().filter_map(|it| shared.number_of(it)));
    if age.is_zero() {
        shared.check_drop(node, &dead);
    }

    let mut waits = false;
    for at in [node].into_iter().chain(others) {
        for peer in &dead {
            let otp = &mut shared.otp;
            let is_new = shared.truth.link_changed(at, *peer) > Some(began);
            if is_new || !otp.is_linked(at, *peer) {
                continue;
            }
            if !otp.responds(node) || at != node && !otp.calls(node, at) {
                waits |= at == node || otp.is_linked(node, at);
            } else if age < KNOCK || !otp.finds_host(at, *peer) {
                otp.disconnect(at, *peer);
            }
        }
    }
    match waits && age < DROP_LIMIT {
        true => Progress::Again(TRY),
        false => Progress::Done(QUICK, Outcome::Nothing),
    }
}

/// Waits until the link answers.
pub(super) fn creation(node: usize, peer: &NodeName, age: Duration, shared: &Shared) -> Progress {
    let otp = &shared.otp;
    match shared.number_of(peer) {
        Some(peer) if otp.responds(node) && otp.calls(node, peer) => {
            let took = QUICK + shared.load[node] + shared.load[peer];
            Progress::Done(took, Outcome::Creation(Some(otp.creation(peer))))
        }
        Some(peer) if otp.is_linked(node, peer) && age < CALL_LIMIT => Progress::Again(KNOCK),
        _ => Progress::Done(QUICK, Outcome::Creation(None)),
    }
}

pub(super) fn peer_links(
    node: usize,
    name: &NodeName,
    via: Option<&NodeName>,
    shared: &mut Shared,
) -> (Duration, Outcome) {
    let peer = shared.number_of(name);
    let route = match (via, peer) {
        (Some(via), Some(peer)) => {
            let first = relay(node, [shared.names.of(node), via], KNOCK, shared);
            let first = first.ok().filter(|(via, _)| shared.otp.calls(*via, peer));
            first.map(|(_, took)| (peer, took + shared.load[peer]))
        }
        (None, Some(peer)) if matches!(probe(node, Some(peer), name, shared), Seen::Greets(_)) => {
            shared.connect_agent(node, peer);
            relay(node, [name, name], KNOCK, shared).ok()
        }
        _ => None,
    };
    let Some((peer, took)) = route.filter(|(_, took)| *took < KNOCK) else {
        return (KNOCK, Outcome::PeerLinks(None));
    };

    let links = shared.otp.links(peer).map(|it| shared.names.of(it).clone());
    let read = (shared.otp.creation(peer), links.collect());
    (took, Outcome::PeerLinks(Some(read)))
}

/// The nodes of `side` that answer leave, and then our own.
pub(super) fn leave(node: usize, side: &[NodeName], shared: &mut Shared) -> (Duration, Outcome) {
    if shared.otp.responds(node) {
        let side = side.iter().filter_map(|it| shared.number_of(it));
        let side = Vec::from_iter(side.filter(|it| shared.otp.calls(node, *it)));
        for leaver in side.into_iter().chain([node]) {
            shared.check_leave(node, leaver);
            shared.leave(leaver);
        }
    }
    (QUICK, Outcome::Nothing)
}
