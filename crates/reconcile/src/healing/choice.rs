//! Chooses the mesh to join, and decides whether it is our agent's turn.
//!
//! The leader of the smaller mesh acts at once, and so do those of two equal ones. The leader of
//! the larger mesh acts for a mesh without an agent, or after [`PATIENCE`]. A leader may be unable
//! to reach a peer, or not want it: then the next agent of its mesh acts, and so on.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use trunkline_proto::{Instant, NodeName};

use super::round::Side;
use super::trial::Trial;
use super::{CHECK, Healing, Hold, Path, RETRY};

/// How long the larger mesh waits for the agent of the smaller one.
pub(super) const PATIENCE: Duration = Duration::from_secs(6);

/// How long an agent that doesn't lead leaves a waiting peer to the others, before it reads why.
const MOMENT: Duration = Duration::from_secs(1);

/// How long each agent of a mesh waits for the one before it.
const TURN: Duration = Duration::from_secs(3);

/// OTP ends a dead link within 1.25 times `net_ticktime`, which is 60 s by default.
const NOTICED: Duration = Duration::from_secs(75);

impl Healing {
    /// Joins the best mesh that is open to ours. If there is none, tests broken paths again.
    pub(super) fn choose(&mut self, mine: &Side, others: &[Side]) {
        self.findings.update(mine, others, &self.views);
        // Larger meshes that ours can't join, each with a path that prevents it.
        let mut barred: Vec<(&Side, Path)> = Vec::new();
        let mut retests = Vec::new();
        let mut chosen = None;
        for other in others {
            let known = self.findings.between(mine, other);
            let is_turn = self.is_our_turn(mine, other, others);
            let larger = barred.iter().find(|(larger, _)| {
                larger.size() > other.size() && self.findings.between(other, larger).is_empty()
            });
            let doubt = self.doubt(mine, other);
            let hold = match (
                self.hold_of(&known, [mine, other])
                    .or_else(|| doubt.clone()),
                larger,
            ) {
                (Some(hold), _) => hold,
                (None, Some((_, path))) => Hold::Larger(path.clone()),
                (None, None) if is_turn => Hold::Queued(self.me.clone()),
                (None, None) if other.size() < mine.size() => Hold::Queued(other.leader().clone()),
                (None, None) => Hold::Queued(mine.leader().clone()),
            };
            self.hold(&other.nodes, &hold);
            for node in &other.silent {
                if !others.iter().any(|side| side.nodes.contains(node)) {
                    self.hold([node], &Hold::Silent(node.clone()));
                }
            }
            if !is_turn {
                self.findings.found.retain(|it| !mine.crosses(other, it));
            } else if !self.is_open(mine, other) {
                self.send_off_visitors(mine, other, &known);
                retests.push(other);
            } else if larger.is_none() && doubt.is_none() {
                chosen = chosen.or(Some(other));
            }
            if let Some(path) = known
                .into_iter()
                .next()
                .filter(|_| other.size() > mine.size())
            {
                barred.push((other, path));
            }
        }
        if self.calm > self.now {
            return self.begin();
        }
        if let Some(other) = chosen {
            return self.test(Trial::of_join(mine, other));
        }
        let trial = Trial::of_paths(mine, &retests, &self.findings.found);
        match trial.filter(|_| self.retest <= self.now) {
            Some(trial) => self.test(trial),
            None => self.pause_round(mine),
        }
    }

    /// Whether none of our own findings stands against a join with `other` now.
    pub(super) fn is_open(&self, mine: &Side, other: &Side) -> bool {
        let mut obstacles = self.findings.obstacles(self.now);
        !obstacles.any(|path| mine.crosses(other, path))
    }

    /// Why a member that is silent in only one of the meshes holds this join back. It may not be
    /// frozen but behind a dead link, and `global` would tear the joined mesh.
    fn doubt(&self, mine: &Side, other: &Side) -> Option<Hold> {
        // A node without an agent may have restarted, and then only our agent can join it.
        let mut lost = self.unlisted.lost_within(self.now, NOTICED);
        let is_member = |node| other.nodes.contains(node) || other.silent.contains(node);
        let is_torn = lost.any(is_member) && !other.agents.is_empty();
        // The agent of the smaller mesh knows whether its own node has lost a link.
        let is_theirs = is_torn || other.joins(mine);
        for (side, rest, may_be_dead) in [(mine, other, is_torn), (other, mine, is_theirs)] {
            for node in side.silent.difference(&rest.silent) {
                let path = |peer: &NodeName| Path::new(peer.clone(), node.clone());
                let mut paths = rest.nodes.iter().map(path);
                if let Some(path) = paths.find(|it| self.findings.broken.contains(it)) {
                    return Some(Hold::Broken(path));
                } else if may_be_dead {
                    return Some(Hold::DeadLink(path(&side.via)));
                }
            }
        }
        None
    }

    /// The cause to show for these paths. A path between listed nodes comes first, because sending
    /// a visitor off doesn't help then.
    fn hold_of(&self, paths: &BTreeSet<Path>, sides: [&Side; 2]) -> Option<Hold> {
        let hold = |path: &Path| match (visitor_of(path, sides), self.findings.refusal(path)) {
            (Some((visitor, peer)), _) => Hold::Visitor {
                visitor: visitor.clone(),
                peer: peer.clone(),
            },
            (None, Some(refusal)) => Hold::Refused(path.clone(), refusal),
            (None, None) => Hold::Broken(path.clone()),
        };
        paths.iter().map(hold).min()
    }

    fn is_our_turn(&self, mine: &Side, other: &Side, others: &[Side]) -> bool {
        let place = self.place(mine, Some(other));
        // An agent before ours repeats its own tests.
        let ours = self.views.get(&self.me).map(|view| &view.mesh.broken);
        if place > 0 && ours.into_iter().flatten().any(|it| mine.crosses(other, it)) {
            return false;
        }
        let is_theirs = match self.claims {
            Some(_) => other.joins(mine),
            // Without claims two newcomers could collide, so the best mesh takes them in one by one.
            None => (others.iter()).any(|it| it.rank() < mine.rank() && !it.agents.is_empty()),
        };
        let patience = match is_theirs || self.is_kept_out(other, mine, others) {
            true => PATIENCE,
            false => Duration::ZERO,
        };
        let since = other
            .nodes
            .iter()
            .filter_map(|it| self.waiting.get(it))
            .min();
        let wait = patience.saturating_add(TURN.saturating_mul(place));
        self.idle_since(since) >= self.unlisted.scaled(wait)
    }

    /// Whether `other` has a broken path to a mesh that this round has not read. That mesh may be
    /// larger, and may answer us in a moment.
    fn is_kept_out(&self, other: &Side, mine: &Side, others: &[Side]) -> bool {
        let is_read = |node| {
            others
                .iter()
                .chain([mine])
                .any(|it| it.nodes.contains(node))
        };
        let is_unread = |node| !is_read(node) && !self.unlisted.is_unknown(node);
        let paths = self.views.get(&other.via).map(|view| &view.mesh.broken);
        let mut ends = paths.into_iter().flatten().map(Path::ends);
        ends.any(|(one, two)| is_unread(one) || is_unread(two))
    }

    /// Whether our agent need not read other meshes yet: it doesn't lead, and the agents that do
    /// have had little time or are making progress.
    pub(super) fn observes(&self, mine: &Side) -> bool {
        let idle = self.idle_since(self.waiting.values().min());
        self.place(mine, None) > 0 && idle < self.unlisted.scaled(MOMENT)
    }

    /// Whether a link of our node came up a moment ago.
    pub(super) fn is_growing(&self) -> bool {
        self.now.saturating_since(self.progress) < self.unlisted.scaled(MOMENT)
    }

    /// Whether it can be our agent's turn for any waiting peer.
    pub(super) fn may_act(&self, mine: &Side) -> bool {
        let wait = TURN.saturating_mul(self.place(mine, None));
        self.idle_since(self.waiting.values().min()) >= self.unlisted.scaled(wait)
    }

    /// Waits for the next round. Agents that don't lead slow down once the cause is known.
    pub(super) fn pause_round(&mut self, mine: &Side) {
        let newest = self.waiting.values().max().copied().unwrap_or(self.now);
        let is_new = self.now.saturating_since(newest) < CHECK;
        let acts = self.place(mine, None) == 0 || !self.findings.found.is_empty();
        let wait = match is_new || acts {
            true => RETRY,
            false => self.unlisted.scaled(CHECK),
        };
        self.pause(wait);
    }

    /// How many agents of our mesh come before ours. Those that are in `other` too miss no link.
    fn place(&self, mine: &Side, other: Option<&Side>) -> u32 {
        let before = mine.agents.iter().take_while(|node| **node < self.me);
        let before = before.filter(|node| other.is_none_or(|it| !it.nodes.contains(*node)));
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// For how long no link of our node has come up, counted from `since` at the earliest.
    fn idle_since(&self, since: Option<&Instant>) -> Duration {
        let since = since.copied().unwrap_or(self.now);
        self.now.saturating_since(self.progress.max(since))
    }
}

/// The end of `path` that is a visitor, and its other end.
pub(super) fn visitor_of<'a>(
    path: &'a Path,
    sides: [&Side; 2],
) -> Option<(&'a NodeName, &'a NodeName)> {
    let (one, other) = path.ends();
    let is_visitor = |node| sides.iter().any(|side| side.visitors.contains(node));
    [(one, other), (other, one)]
        .into_iter()
        .find(|(end, _)| is_visitor(*end))
}
