//! Checks the invariants of ADR 14 against what happened in the world, in every scenario and case.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::evidence::Answer;

use super::{Done, JoinTask};
use crate::shared::Shared;

/// The deadlines of a dial, without and with a test of the agent.
const DEADLINES: [Duration; 2] = [Duration::from_millis(2001), Duration::from_millis(5001)];

/// Evidence lasts 10 s after a round has read it, and its finder repeats it within 10 s.
const RECENT: Duration = Duration::from_secs(20);

/// The last knock begins 10 s after a departure, and takes 3 s at most.
const KNOCKS: Duration = Duration::from_secs(13);

/// What the checks remember.
#[derive(Clone, Debug, Default)]
pub(crate) struct Invariants {
    /// When the agent last had a test or a join of its own running.
    pub(super) tested: Instant,
    greeted: BTreeMap<NodeName, Instant>,
    /// The last good answer that had a node, and when each missing node first was missing.
    pub(crate) listed: BTreeSet<NodeName>,
    missing: BTreeMap<NodeName, Instant>,
    /// `on_removed = "keep"`.
    pub(crate) keeps: bool,
}

impl Invariants {
    /// The source has answered. `is_old` says that the agent was paused since the answer before.
    pub(crate) fn answered(&mut self, answer: &Answer, is_old: bool, now: Instant) {
        let mut listed = BTreeSet::from_iter(answer.peers.iter().map(|it| it.node.clone()));
        self.missing.retain(|node, _| !listed.contains(node));
        if is_old || listed.is_empty() {
            listed.extend(self.listed.iter().cloned());
        }
        (self.missing).extend(self.listed.difference(&listed).map(|it| (it.clone(), now)));
        self.listed = listed;
    }
}

impl JoinTask {
    pub(super) fn watch(&mut self, peer: &NodeName, shared: &mut Shared) {
        self.invariants.greeted.insert(peer.clone(), shared.now);
        let done = Done::Withheld(peer.clone(), shared.now);
        self.wake(DEADLINES[0], done, shared);
    }

    /// A: a dial is withheld only on evidence.
    pub(super) fn check_dial(&self, peer: NodeName, greeted: Instant, shared: &mut Shared) {
        if !self.joiner.withholds(&peer) || self.invariants.greeted.get(&peer) != Some(&greeted) {
            return;
        }
        let (now, otp) = (shared.now, &shared.otp);
        // An agent that was frozen gets its own overdue timer first.
        if self.timer.is_some_and(|timer| timer < now) {
            return self.wake(
                Duration::from_millis(1),
                Done::Withheld(peer, greeted),
                shared,
            );
        }
        let ends = [self.node].into_iter().chain(shared.number_of(&peer));
        let members = Vec::from_iter(ends.flat_map(|end| otp.links(end).chain([end])));
        let is_recent = |at: Instant| now.saturating_since(at) <= RECENT;
        let wait = if self.invariants.tested >= greeted && now < greeted + DEADLINES[1] {
            (greeted + DEADLINES[1]).saturating_since(now)
        } else if members
            .iter()
            .any(|it| shared.failed[*it].is_some_and(is_recent))
        {
            DEADLINES[1]
        } else {
            let what = format!("withholds the dial of {peer} without evidence");
            return shared.breach(self.node, &what);
        };
        self.wake(wait, Done::Withheld(peer, greeted), shared);
    }

    /// B: only a node that libcluster would disconnect is dropped, and only if it was silent.
    pub(super) fn check_drop(&self, name: &NodeName, shared: &mut Shared) {
        let Some(node) = shared.number_of(name) else {
            return;
        };
        let is_recent = |at: &Instant| shared.now.saturating_since(*at) <= KNOCKS;
        let has_departed = self.invariants.missing.get(name).is_some_and(is_recent);
        let was_silent = shared
            .unreached
            .get(&(self.node, node))
            .is_some_and(is_recent);
        if self.invariants.keeps || !has_departed || !was_silent {
            shared.breach(self.node, &format!("drops {name}"));
        }
    }
}
