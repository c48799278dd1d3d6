//! Members that no source lists: visitors, and hosts that are dead.
//!
//! A *visitor* is visible, unlisted and without an agent: a shell, a cron job, a laptop. It neither
//! leads nor counts. It is sent off when only its paths keep two meshes apart. If it dials
//! our node again after `global` tore the mesh, and can't reach a member, our node stays out with it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use trunkline_proto::{Instant, NodeName};

use super::choice::visitor_of;
use super::round::Side;
use super::trial::Trial;
use super::{Ask, CALM, CHECK, Healing, Listing, Path, Phase};

/// A visitor that comes back is not sent off again for this time. Its node stays out meanwhile.
const TOLERATED: Duration = Duration::from_secs(30);

/// How long a node that has lost its visitor waits for it to dial again, before it joins others.
const WATCH: Duration = Duration::from_secs(2);

/// What the sources list, and what was done about the nodes that they don't.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Unlisted {
    listing: Listing,
    /// When the oldest source answered. `None` until all have.
    read: Option<Instant>,
    /// When the sources were last asked to answer again.
    asked: Option<Instant>,
    /// The links of our node, each with whether it was ever listed.
    links: BTreeMap<NodeName, bool>,
    /// When each visitor was last sent off, or each silent host was last tried.
    tried: BTreeMap<NodeName, Instant>,
    /// The last link to a visitor that ended, and when.
    lost: Option<(NodeName, Instant)>,
    /// When the link to each listed node last ended.
    cut: BTreeMap<NodeName, Instant>,
    /// A visitor whose link ended together with such a link, and that was not tested since.
    suspect: Option<NodeName>,
}

impl Unlisted {
    pub(super) fn listed(&self) -> impl Iterator<Item = &NodeName> {
        self.listing.listed.iter()
    }

    /// Whether all sources have answered, and none has listed this node lately.
    pub(super) fn is_unknown(&self, node: &NodeName) -> bool {
        self.is_unlisted(node) && !self.listing.missing.contains(node)
    }

    fn is_unlisted(&self, node: &NodeName) -> bool {
        self.read.is_some() && !self.listing.listed.contains(node)
    }

    pub(super) fn link_up(&mut self, peer: &NodeName) {
        let is_listed = self.listing.listed.contains(peer);
        self.links.insert(peer.clone(), is_listed);
    }

    pub(super) fn is_linked(&self, peer: &NodeName) -> bool {
        self.links.contains_key(peer)
    }

    /// Whether our node has a link to a node that has left the list.
    pub(super) fn has_departed_link(&self) -> bool {
        (self.links.iter()).any(|(peer, was_listed)| *was_listed && self.is_unlisted(peer))
    }

    /// The first listed node by name that our node has a link to.
    pub(super) fn first_listed_link(&self) -> Option<&NodeName> {
        self.links
            .keys()
            .find(|it| self.listing.listed.contains(*it))
    }

    /// The listed nodes whose links have ended in this time.
    pub(super) fn lost_within(
        &self,
        now: Instant,
        time: Duration,
    ) -> impl Iterator<Item = &NodeName> {
        let recent = self
            .cut
            .iter()
            .filter(move |(_, at)| now.saturating_since(**at) < time);
        recent.map(|(node, _)| node)
    }

    /// `wait`, once for each 16 listed nodes and at most 8 times. A large fleet takes longer to
    /// answer, and each look asks all its members. No ordinary join waits for such a time.
    pub(super) fn scaled(&self, wait: Duration) -> Duration {
        let times = self.listing.listed.len().wrapping_div(16).clamp(1, 8);
        wait.saturating_mul(u32::try_from(times).unwrap_or(1))
    }

    fn link_down(&mut self, peer: &NodeName, now: Instant) {
        self.cut
            .retain(|node, _| self.listing.listed.contains(node));
        match self.links.remove(peer) {
            Some(true) => drop(self.cut.insert(peer.clone(), now)),
            Some(false) if self.is_unknown(peer) => self.lost = Some((peer.clone(), now)),
            _ => {}
        }
        if let Some((visitor, at)) = &self.lost
            && now.saturating_since(*at) < WATCH
            && self.lost_within(now, WATCH).next().is_some()
            && !self.listing.keep
        {
            self.suspect = Some(visitor.clone());
        }
    }

    /// The visitor that may have torn the mesh, if it is back.
    pub(super) fn suspect(&self) -> Option<&NodeName> {
        self.suspect.as_ref().filter(|it| self.is_linked(it))
    }

    /// Notes a try at `node`, unless the last one is less than `wait` ago.
    fn try_now(&mut self, node: &NodeName, now: Instant, wait: Duration) -> bool {
        (self.tried).retain(|_, at| now.saturating_since(*at) < TOLERATED);
        let is_due = (self.tried.get(node)).is_none_or(|at| now.saturating_since(*at) >= wait);
        if is_due {
            self.tried.insert(node.clone(), now);
        }
        is_due
    }
}

impl Healing {
    /// What the sources list now. Without it no node is a visitor, and no dead host is dropped.
    /// A driver that calls this carries out every [`Ask`].
    pub fn listed(&mut self, now: Instant, listing: Listing) {
        self.now = now;
        self.claims.get_or_insert_default();
        let known = &mut self.unlisted;
        let (had_departed, was_stale) = (known.has_departed_link(), known.read < known.asked);
        known.read = (listing.age).map(|age| Instant::at(now.since_start().saturating_sub(age)));
        for (peer, was_listed) in &mut known.links {
            *was_listed |= listing.listed.contains(peer);
        }
        let before = core::mem::replace(&mut known.listing, listing);
        let before = before.listed.iter().chain(&before.missing);
        let removed: Vec<_> = before.filter(|node| known.is_unknown(node)).collect();
        (self.findings).forget(|path| removed.iter().any(|node| path.has(node)));
        if was_stale && known.read >= known.asked || !had_departed && known.has_departed_link() {
            self.wake();
        }
    }

    /// Sends off the visitors of two meshes, if each of the `paths` between these ends at one.
    pub(super) fn send_off_visitors(&mut self, mine: &Side, other: &Side, paths: &BTreeSet<Path>) {
        let ends = paths.iter().map(|path| visitor_of(path, [mine, other]));
        let Some(visitors) = ends.collect::<Option<BTreeMap<_, _>>>() else {
            return;
        };
        // The agent of the smaller mesh sees whether its visitor comes back.
        let is_theirs = other.joins(mine) && visitors.keys().any(|it| other.nodes.contains(*it));
        let is_tolerated = |visitor: &&NodeName| {
            let at = self.unlisted.tried.get(*visitor);
            at.is_some_and(|at| self.now.saturating_since(*at) < TOLERATED)
        };
        if is_theirs || self.unlisted.listing.keep || visitors.keys().any(is_tolerated) {
            return;
        }
        // By an old list a new member without an agent would be a visitor.
        let asked = self.unlisted.asked;
        if self.unlisted.read < asked {
            return;
        }
        if asked.is_none_or(|at| self.now.saturating_since(at) >= CHECK) {
            self.unlisted.asked = Some(self.now);
            return self.asks.push_back(Ask::List);
        }
        for (visitor, peer) in visitors {
            self.unlisted.try_now(visitor, self.now, TOLERATED);
            let side = if mine.nodes.contains(visitor) {
                mine
            } else {
                other
            };
            let (via, visitor, peer) = (side.via.clone(), visitor.clone(), peer.clone());
            self.asks.push_back(Ask::SendOff { via, visitor, peer });
        }
        // The next round begins when the visitor's links have ended.
        let wait = self.jitter.spread(CALM);
        self.calm = self.calm.max(self.after(wait));
    }

    /// Tests a visitor that may have torn our mesh against its members. Returns whether it does.
    pub(super) fn test_suspect(&mut self, mine: &Side) -> bool {
        let suspect = self.unlisted.suspect();
        let visitor = suspect.filter(|it| mine.visitors.contains(*it) && mine.size() > 1);
        let trial = visitor.map(|visitor| Trial::of_visitor(mine, visitor));
        trial.map(|trial| self.test(trial)).is_some()
    }

    /// `global` would tear the mesh again over a visitor that can't reach a member.
    pub(super) fn suspect_tested(&mut self, visitor: NodeName, is_broken: bool) {
        self.unlisted.suspect = None;
        if is_broken {
            self.unlisted.tried.insert(visitor.clone(), self.now);
            self.asks.push_back(Ask::StayOut { visitor });
        }
        self.pause(CALM);
    }

    /// Our node has lost the link to `peer`. If that leaves it without a visitor that may dial
    /// again, it joins no mesh for a moment. Its claim makes others wait too.
    pub(super) fn watch_for_visitor(&mut self, peer: &NodeName) {
        let known = &mut self.unlisted;
        known.link_down(peer, self.now);
        // A visitor that only comes and goes, such as a cron job, delays nothing.
        let is_torn = known.suspect.is_some() && !known.links.values().any(|listed| *listed);
        let is_due = |(visitor, at): &mut (NodeName, Instant)| {
            let is_sent_off = known.tried.contains_key(visitor);
            self.now.saturating_since(*at) < CALM && (is_torn || is_sent_off)
        };
        if let Some((visitor, _)) = known.lost.take_if(is_due) {
            self.release();
            let me = self.me.clone();
            self.claim(&me, &me, [visitor].into());
            self.calm = self.after(WATCH);
            let until = Some(self.calm);
            self.phase = Phase::Idle { until };
        }
    }

    /// Has the silent members of this round's meshes dropped, if they are unlisted and their hosts
    /// are dead. Until then `global` lets no newcomer see its names. The first listed agent of our
    /// mesh does this.
    pub(super) fn drop_dead(&mut self, mine: &Side) {
        let mut before = mine.agents.iter().take_while(|node| **node < self.me);
        if before.any(|node| !self.unlisted.is_unlisted(node)) {
            return;
        }
        let sides: Vec<_> = self.views.keys().filter_map(|via| self.side(via)).collect();
        // Members that have lost most of the listed ones may be the ones that are cut off.
        let is_majority = |side: &&Side| {
            let listed = side.silent.intersection(&self.unlisted.listing.listed);
            listed.count() < side.nodes.len()
        };
        for side in sides.iter().filter(is_majority).collect::<Vec<_>>() {
            for node in &side.silent {
                let answers = sides.iter().any(|side| side.nodes.contains(node));
                let is_suspect = !answers && self.unlisted.is_unlisted(node);
                if is_suspect && self.unlisted.try_now(node, self.now, CHECK) {
                    self.asks.push_back(Ask::DropIfDead {
                        via: side.via.clone(),
                        members: side.nodes.iter().cloned().collect(),
                        node: node.clone(),
                    });
                }
            }
        }
    }
}
