//! Answers that suddenly lack many living nodes. They end no link, however long they last.
//!
//! While a topology is doubted, no node leaves it, and living peers stay members and are dialled
//! in the incarnation that was listed. Dead peers are removed only after a dial has failed.

use trunkline_proto::{Instant, NodeName};

use crate::evidence::Kind;
use crate::incarnation::Check;
use crate::peer::Peer;
use crate::retries::answers;
use crate::topology::{Member, Topology};
use crate::{Alarm, Engine, Fraction, OnRemoved};

impl Topology {
    /// The topology is doubted from the moment when more nodes are missing than `believable`
    /// allows, until none is missing.
    pub(crate) fn doubt(&mut self, guard: Fraction) {
        let members = self.members.values().map(|member| &member.presence);
        let own = [&self.own].into_iter().filter(|_| !self.left);
        let missing = members
            .chain(own)
            .filter(|it| it.is_missing() && it.any(Kind::Authoritative))
            .count();
        // If the doubt ended sooner, a running node that was unlisted with many others would leave
        // as soon as those have died.
        self.doubted = missing > self.believable(guard) || (self.doubted && missing > 0);
    }

    /// How many nodes may disappear at once for the answer to be believed: a tenth, but at least
    /// one, and none of a topology of one or two. `removal_guard` can lower the number.
    fn believable(&self, guard: Fraction) -> usize {
        match self.size() {
            0..=2 => 0,
            size => Fraction::TENTH.of(size).min(guard.of(size)),
        }
    }
}

impl Engine {
    /// Whether a node should go when a complete list lacks it.
    pub(crate) fn believes(&self, topology: &Topology) -> bool {
        !topology.doubted && self.config.on_removed != OnRemoved::KeepAll
    }

    /// Whether all topologies that hold the peer miss it in a complete list.
    pub(crate) fn is_unlisted(&self, name: &NodeName) -> bool {
        let listings = self.peers.get(name).into_iter().flat_map(|p| &p.listings);
        let mut members =
            listings.filter_map(|(id, listed)| self.topologies.get(id)?.members.get(listed));
        members.all(|m| m.presence.is_missing() && m.presence.any(Kind::Authoritative))
    }

    /// Whether removing this peer ends no link. It never had one, or the last dial found it dead
    /// and it has been away for a grace, in which it could have restarted. Or another
    /// incarnation has taken its name.
    pub(crate) fn is_dead(&self, name: &NodeName) -> bool {
        let grace = self.config.removal_grace;
        let away = |since: &Instant| self.now.saturating_since(*since) >= grace;
        let silent = |peer: &Peer| peer.reason.as_ref().is_some_and(|why| !answers(why));
        let dead = |peer: &Peer| !peer.ever || silent(peer) && self.lost.get(name).is_none_or(away);
        let gone = self.peers.get(name).is_none_or(dead) || self.check_is(name, Check::Replaced);
        !self.links.contains_key(name) && gone
    }

    /// The alarm for living nodes that have been missing from `removal_misses` answers. It needs
    /// more of them than `believable` allows, or the local node among them. Nodes that a reload has
    /// taken off the list don't count.
    pub(crate) fn shrunk(&self, topology: &Topology) -> Option<Alarm> {
        if !topology.doubted {
            return None;
        }
        let misses = self.config.removal_misses;
        let lives = |member: &&Member| {
            let is_missed = member.presence.is_missed(misses) && !member.is_inherited;
            is_missed && self.links.contains_key(member.name())
        };
        let peers = topology.members.values().filter(lives).count();
        let own = topology.own.is_missed(misses);
        let missing = peers.saturating_add(usize::from(own));
        // A flapping link doesn't end the alarm and start it again.
        let goes_on = matches!(topology.alarm, Some(Alarm::Shrunk { .. }));
        let size = topology.size();
        let many = missing > topology.believable(self.config.removal_guard);
        let alarm = own || many || goes_on && missing > 0;
        alarm.then_some(Alarm::Shrunk { missing, size })
    }
}
