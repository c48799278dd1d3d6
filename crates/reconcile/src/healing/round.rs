//! A round reads our own mesh and those of the waiting peers.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use trunkline_proto::{Instant, NodeName};

use super::{Ask, CHECK, Healing, Hold, Path, Phase, RETRY, View};

/// How long a round waits for a mesh. Reading one takes a second if a member is silent.
const LOOK: Duration = Duration::from_millis(1300);

/// How long a round waits for listed peers that haven't answered yet and could be a larger mesh.
const GATHER: Duration = Duration::from_millis(400);

/// This many peers are read together, so that one that is busy or has a dead link doesn't decide.
pub(super) const BATCH: usize = 2;

/// After this many meshes the largest one will do. In a cold start every peer is a mesh. No
/// more than these are read at once, so that slow answers don't cause more load.
const SAMPLE: usize = 6;

/// One mesh of a round.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Side {
    /// The node that was asked. Its members are asked through it.
    pub(super) via: NodeName,
    /// The members that answer.
    pub(super) nodes: BTreeSet<NodeName>,
    pub(super) silent: BTreeSet<NodeName>,
    pub(super) agents: BTreeSet<NodeName>,
    /// The members that answer, are not listed and have no agent.
    pub(super) visitors: BTreeSet<NodeName>,
}

impl Side {
    /// The members that count.
    pub(super) fn size(&self) -> usize {
        self.nodes.len().saturating_sub(self.visitors.len())
    }

    /// The member whose agent acts for the mesh, or else its first one. It keeps the claims.
    pub(super) fn leader(&self) -> &NodeName {
        let first = || self.nodes.difference(&self.visitors).next();
        self.agents.first().or_else(first).unwrap_or(&self.via)
    }

    /// Whether this mesh joins `other` by itself: it is the smaller one, and has an agent.
    pub(super) fn joins(&self, other: &Self) -> bool {
        self.size() < other.size() && !self.agents.is_empty()
    }

    /// Whether a join with `other` needs this path. A node may be in both while `global` joins them.
    pub(super) fn crosses(&self, other: &Self, path: &Path) -> bool {
        let only = |side: &Self, rest: &Self, node| {
            side.nodes.contains(node) && !rest.nodes.contains(node)
        };
        let (one, two) = path.ends();
        (only(self, other, one) && only(other, self, two))
            || (only(self, other, two) && only(other, self, one))
    }

    /// The best mesh has the lowest rank.
    pub(super) fn rank(&self) -> (Reverse<usize>, bool, &NodeName) {
        let has_visitors = !self.visitors.is_empty();
        (Reverse(self.size()), has_visitors, self.leader())
    }
}

impl Healing {
    /// Begins a round if there is something to look at.
    pub(super) fn begin(&mut self) {
        self.views.clear();
        self.began = None;
        self.findings.expire(self.now);
        // While `global` cuts links, a mesh is outdated as soon as it is read.
        if self.calm > self.now {
            if self.is_joining() {
                self.release();
            }
            let until = Some(self.calm);
            self.phase = Phase::Idle { until };
            return;
        }
        self.release();
        let has_unlisted = self.unlisted.has_departed_link() || self.unlisted.suspect().is_some();
        if self.waiting.is_empty() && !has_unlisted {
            return self.rest();
        }
        // Each look asks every member, which would slow down the joins that others are making.
        if !has_unlisted
            && self.is_growing()
            && let Some(first) = self.unlisted.first_listed_link()
            && *first < self.me
        {
            self.hold_others(&Hold::Queued(first.clone()));
            return self.pause(RETRY);
        }
        self.look_around();
    }

    /// All peers that answer are connected.
    fn rest(&mut self) {
        self.findings.all_connected();
        let until = self.findings.next_expiry();
        self.phase = Phase::Idle { until };
        if self.unlisted.has_departed_link() {
            self.pause(self.unlisted.scaled(CHECK));
        }
    }

    /// Reads the mesh of our own node.
    pub(super) fn look_around(&mut self) {
        self.views.clear();
        self.began = Some(self.now);
        self.look([self.me.clone()].into());
    }

    pub(super) fn look(&mut self, open: BTreeSet<NodeName>) {
        let looks = open.iter().map(|node| Ask::Look { node: node.clone() });
        self.asks.extend(looks);
        let until = self.after(self.unlisted.scaled(LOOK));
        self.reading.extend(open.iter().cloned());
        self.phase = Phase::Looking { open, until };
    }

    pub(super) fn take_view(&mut self, node: &NodeName, view: Option<View>) {
        self.reading.remove(node);
        let is_read = view.is_some();
        match view {
            Some(view) => drop(self.views.insert(node.clone(), view)),
            None => drop(self.stop_waiting(node)),
        }
        match &mut self.phase {
            Phase::Looking { open, .. } => {
                open.remove(node);
                // Our own mesh may have a dead link to a peer, so it doesn't stand in for that peer's.
                let peers = self.views.iter().filter(|(via, _)| **via != self.me);
                for (_, view) in peers {
                    open.retain(|peer| *peer == self.me || !view.mesh.nodes.contains(peer));
                }
                if open.is_empty() {
                    self.meshes_read();
                }
            }
            // The round has ended without this node, which is slow or far away.
            Phase::Idle { .. } if is_read && self.calm <= self.now => {
                let is_late =
                    |peer| matches!(self.holds.get(peer), Some(Hold::Silent(it)) if it == node);
                if self.waiting.keys().any(is_late) {
                    self.meshes_read();
                }
            }
            _ => {}
        }
    }

    /// The requested meshes are read, or their time is over. Reads more, or chooses what to do.
    pub(super) fn meshes_read(&mut self) {
        // Reads of earlier rounds may be unanswered too.
        let is_silent = |peer: &&NodeName| matches!(self.holds.get(*peer), Some(Hold::Silent(_)));
        let mut slow: BTreeSet<_> = self.reading.iter().filter(is_silent).cloned().collect();
        if let Phase::Looking { open, .. } = &self.phase {
            slow.extend(open.iter().cloned());
        }
        let Some(mine) = self.side(&self.me) else {
            self.hold_all(&Hold::Silent(self.me.clone()));
            return self.pause(RETRY);
        };
        for node in mine.nodes.iter().chain(&mine.silent) {
            // The link may have ended since our mesh was read.
            if self.claims.is_none() || self.unlisted.is_linked(node) {
                self.stop_waiting(node);
            }
        }
        self.drop_dead(&mine);
        if self.test_suspect(&mine) {
            return;
        }
        if self.waiting.is_empty() {
            self.findings.adopt_own(self.views.values());
            return self.rest();
        }
        for peer in &slow {
            self.hold([peer], &Hold::Silent(peer.clone()));
        }
        if self.observes(&mine) {
            self.hold_others(&Hold::Queued(mine.leader().clone()));
            return self.pause_round(&mine);
        }
        let others = self.others(&mine);
        if self.waits_in_line(&mine, &others) {
            return;
        }
        let is_unread = |peer: &&NodeName| {
            let mut views = self.views.values();
            !views.any(|view| view.mesh.nodes.contains(*peer))
        };
        let unread: BTreeSet<_> = self.waiting.keys().filter(is_unread).collect();
        let listed = self.unlisted.listed().filter(is_unread);
        let unknown = listed
            .chain(unread.iter().copied())
            .collect::<BTreeSet<_>>();
        let best = others.iter().find(|it| self.is_open(&mine, it));
        // Without claims only the best mesh may act, and one unread peer can be a member of it.
        let best = best.filter(|_| self.claims.is_some());
        let is_enough = best.is_some_and(|best| {
            let is_followed = best.size() > 1 && self.batches_ahead(&mine) > 0;
            let is_sampled = (is_followed || self.views.len() > SAMPLE) && self.is_unhindered(best);
            best.size() >= mine.size() && (unknown.len() < best.size() || is_sampled)
        });
        let next = unread.iter().filter(|peer| !self.reading.contains(**peer));
        let next: BTreeSet<_> = next.take(BATCH).map(|peer| (*peer).clone()).collect();
        // An agent that only observes reads the cause if few peers wait.
        let is_needed = self.waiting.len() <= SAMPLE || self.may_act(&mine);
        if !is_enough && is_needed && !next.is_empty() {
            return match self.reading.len() < SAMPLE {
                true => self.look(next),
                false => self.pause(RETRY),
            };
        }
        let first = self.waiting.values().min().copied().unwrap_or(self.now);
        let gathered = Instant::at(first.since_start().saturating_add(GATHER));
        if !is_enough && unknown.len() > unread.len() && self.now < gathered {
            let until = Some(gathered);
            self.phase = Phase::Idle { until };
            return;
        }
        self.hold_others(&Hold::Queued(mine.leader().clone()));
        self.choose(&mine, &others);
    }

    /// The mesh that `via` reported.
    pub(super) fn side(&self, via: &NodeName) -> Option<Side> {
        let View { mesh, silent, .. } = self.views.get(via)?;
        let nodes: BTreeSet<_> = mesh.nodes.difference(silent).cloned().collect();
        let without_agent = nodes.difference(&mesh.agents);
        let visitors = without_agent.filter(|it| **it != self.me && self.unlisted.is_unknown(it));
        Some(Side {
            via: via.clone(),
            visitors: visitors.cloned().collect(),
            agents: mesh.agents.intersection(&nodes).cloned().collect(),
            silent: silent.clone(),
            nodes,
        })
    }

    /// The other meshes of this round, the best first. Of two views of one mesh the one with fewer
    /// silent members is used.
    fn others(&self, mine: &Side) -> Vec<Side> {
        let vias = self
            .views
            .keys()
            .filter(|via| self.waiting.contains_key(*via));
        let vias = vias.filter(|via| !mine.nodes.contains(*via));
        let mut sides: Vec<_> = vias.filter_map(|via| self.side(via)).collect();
        sides.sort_by(|one, other| one.rank().cmp(&other.rank()));
        let mut others: Vec<Side> = Vec::new();
        for side in sides {
            if !others.iter().any(|better| better.nodes.contains(&side.via)) {
                others.push(side);
            }
        }
        others
    }

    /// Whether the agents of this mesh know of no path that keeps it out of another one.
    pub(super) fn is_unhindered(&self, side: &Side) -> bool {
        let view = self.views.get(&side.via);
        view.is_none_or(|view| view.mesh.broken.is_empty() && view.refused.is_empty())
    }
}
