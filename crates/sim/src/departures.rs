//! Checks invariant B of ADR 14 at each disconnect. It reads the source's answers a second time,
//! apart from the engine. No node here has a database, so that guard isn't checked.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use trunkline_proto::Instant;
use trunkline_reconcile::evidence::{Answer, Kind};
use trunkline_reconcile::{Config, OnRemoved};

use crate::shared::Shared;

/// The last knock begins 10 s after a departure, and takes 3 s at most.
const KNOCKS: Duration = Duration::from_secs(13);

/// The outcome of a knock arrives at most this long after its last packet.
const OUTCOME: Duration = Duration::from_secs(3);

/// A sampling source is distrusted for two minutes. The agent's clock may step by 5 s unnoticed.
const DISTRUST: Duration = Duration::from_secs(115);

/// The nodes that the source has listed for one agent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Departures {
    /// `on_removed = "keep"`.
    keeps: bool,
    /// How many answers must lack a node.
    misses: u32,
    nodes: BTreeMap<usize, Listed>,
    distrusted_until: Instant,
    /// The agent was suspended since the last answer.
    is_paused: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Listed {
    misses: u32,
    missing: Option<Instant>,
    departed: Option<Instant>,
}

impl Departures {
    pub(crate) fn new(config: &Config, kind: Kind) -> Self {
        Self {
            keeps: config.on_removed == OnRemoved::KeepAll,
            misses: match kind {
                Kind::Authoritative => 1,
                Kind::Sampling => config.removal_misses,
            },
            ..Self::default()
        }
    }

    /// The agent was suspended, or its clock has jumped. Misses count from the start again.
    pub(crate) fn pause(&mut self) {
        (self.is_paused, self.distrusted_until) = (true, Instant::ZERO);
        for node in self.nodes.values_mut() {
            // `missing` stays: a link that ends during the pause has not stayed up.
            node.misses = 0;
            node.departed = None;
        }
    }

    fn answered(
        &mut self,
        listed: &BTreeSet<usize>,
        stayed: impl Fn(usize, Instant) -> bool,
        now: Instant,
    ) {
        for node in listed {
            let before = self.nodes.insert(*node, Listed::default());
            let before = before.unwrap_or_default();
            let counts = before.departed.is_some() || self.distrusted_until > now;
            if self.misses > 1 && counts && before.missing.is_some_and(|at| stayed(*node, at)) {
                self.distrusted_until = now + DISTRUST;
            }
        }
        if std::mem::take(&mut self.is_paused) {
            return;
        }
        for (_, node) in self.nodes.iter_mut().filter(|(it, _)| !listed.contains(it)) {
            node.misses += 1;
            node.missing.get_or_insert(now);
            if node.misses == self.misses && self.distrusted_until <= now {
                node.departed = Some(now);
            }
        }
    }
}

impl Shared {
    /// The source has answered the agent of `node`.
    pub(crate) fn answered(&mut self, node: usize, answer: &Answer) {
        let mut departures = std::mem::take(&mut self.truth.departures[node]);
        if answer.peers.is_empty() {
            departures.is_paused = false;
        } else {
            let listed = answer
                .peers
                .iter()
                .filter_map(|it| self.number_of(&it.node));
            let stayed = |peer, since| {
                self.otp.is_linked(node, peer) && self.truth.link_changed(node, peer) < Some(since)
            };
            departures.answered(&listed.collect(), stayed, self.now);
        }
        self.truth.departures[node] = departures;
    }

    /// The agent of `node` disconnects `peer`.
    pub(crate) fn check_drop(&mut self, node: usize, peer: usize) {
        if let Some(guard) = self.guard_against_drop(node, peer) {
            self.breach(node, &format!("drops node {peer} although {guard}"));
        }
    }

    fn guard_against_drop(&self, node: usize, peer: usize) -> Option<&'static str> {
        let departures = &self.truth.departures[node];
        let is_within = |at: Instant, span| self.now.saturating_since(at) <= span;
        if departures.keeps {
            return Some("it should keep unlisted nodes");
        }
        let departed = departures.nodes.get(&peer).and_then(|it| it.departed);
        if !departed.is_some_and(|at| is_within(at, KNOCKS)) {
            return Some("that node has not just departed");
        }
        let knock = self.truth.knocks.get(&(node, peer));
        let Some(knock) = knock.filter(|it| is_within(it.at, OUTCOME)) else {
            return Some("it has not knocked");
        };
        if knock.is_reached {
            return Some("that node is reached");
        }
        let stays = |it: &usize| {
            departures
                .nodes
                .get(it)
                .is_some_and(|it| it.departed.is_none())
        };
        let members = Vec::from_iter(self.otp.links(node).filter(stays));
        let is_cut_off =
            !members.is_empty() && !members.iter().any(|it| knock.answering.contains(it));
        is_cut_off.then_some("no listed member answers")
    }
}
