//! What the engine knows of its sources, and of the peers that have no link.

use alloc::vec::Vec;

use trunkline_proto::{NodeName, Reason};

use super::hosts::{Hosts, MAX_TESTED};
use super::{Scene, SourceFailure};
use crate::evidence::SourceId;
use crate::healing::Hold;
use crate::note::{Note, NoteKind};
use crate::peer::Peer;
use crate::topology::Source;
use crate::{Dial, Engine, PeerState, Verdict};

/// A peer without a link.
#[derive(Clone, Copy)]
pub(super) struct Unlinked<'a> {
    pub(super) name: &'a NodeName,
    peer: &'a Peer,
    engine: &'a Engine,
}

impl Unlinked<'_> {
    /// Whether its first attempt or its first health check has no result yet.
    pub(super) fn is_untried(&self) -> bool {
        let is_first = self.peer.failures <= u32::from(self.has_raced());
        is_first
            && match self.state() {
                PeerState::Checking => self.engine.verdict(self.peer) == Verdict::Unchecked,
                PeerState::Connecting | PeerState::Waiting => true,
                _ => false,
            }
    }

    /// Whether it is dialled, and no attempt has failed since its last link. The count of failures
    /// includes a link that ended early, so only the reason shows a failed dial.
    pub(super) fn is_redialled(&self) -> bool {
        (self.peer.reason.is_none() || self.has_raced())
            && matches!(self.state(), PeerState::Connecting | PeerState::Waiting)
    }

    /// The dial met one from the other side, so the link is about to come up.
    const fn has_raced(&self) -> bool {
        matches!(
            self.peer.reason,
            Some(Reason::LostRace | Reason::AlreadyConnected)
        )
    }

    /// After silence, an attempt that only meets a booting or a dialling peer decides nothing.
    fn is_silent(&self, hosts: &Hosts, was_silent: bool) -> bool {
        match self.peer.reason {
            None => hosts.is_silent(self.name),
            Some(
                Reason::EpmdUnreachable { refused, .. } | Reason::PortUnreachable { refused, .. },
            ) => !refused,
            Some(Reason::Timeout { .. }) => true,
            Some(Reason::Closed { .. } | Reason::Booting) => was_silent,
            Some(_) => was_silent && self.has_raced(),
        }
    }

    fn state(&self) -> PeerState {
        self.engine.state(self.name, self.peer)
    }
}

impl<'a> Scene<'a> {
    /// The links to peers and to other visible nodes. Without a joiner hidden ones count too.
    pub(super) fn links(self) -> impl Iterator<Item = &'a NodeName> {
        self.engine.links.keys().filter(move |it| {
            self.engine.peers.contains_key(*it) || self.joins.is_none_or(|j| j.links.contains(*it))
        })
    }

    pub(super) fn unlinked(self) -> impl Iterator<Item = Unlinked<'a>> {
        let engine = self.engine;
        let peers = engine.peers.iter();
        let peers = peers.filter(|(name, _)| !engine.links.contains_key(*name));
        peers.map(move |(name, peer)| Unlinked { name, peer, engine })
    }

    /// The peers that are awaited, if `is_needed`. It stops at one more than can be tested.
    pub(super) fn pending(
        self,
        is_needed: bool,
        is_awaited: impl Fn(&Unlinked<'_>) -> bool,
    ) -> Vec<Dial> {
        let most = if is_needed { MAX_TESTED + 1 } else { 0 };
        let peers = self.unlinked().filter(is_awaited).take(most);
        peers.map(|peer| self.engine.dial(peer.name)).collect()
    }

    pub(super) fn hold(self, peer: &NodeName) -> Option<&'a Hold> {
        self.joins?.holds.get(peer)
    }

    /// Whether its join is held back until a person acts.
    pub(super) fn is_held(self, peer: &NodeName) -> bool {
        self.hold(peer).is_some_and(Hold::is_lasting)
    }

    /// Whether a source lists this node. One that now says that there is no cluster, or that its list is
    /// empty, doesn't, although its last answer stands.
    pub(super) fn is_listed(self, node: &NodeName) -> bool {
        let peer = self.engine.peers.get(node);
        let members = peer.into_iter().flat_map(|it| self.engine.members(it));
        let mut sources = members.flat_map(|it| it.presence.now());
        let has_nodes = |id| {
            self.sources()
                .any(|(it, source)| it == id && source.holds > 0)
        };
        sources.any(|id| has_nodes(id) && !self.has_failed(id, SourceFailure::NoCluster))
    }

    pub(super) fn sources(self) -> impl Iterator<Item = (&'a SourceId, &'a Source)> {
        self.engine.topologies.values().flat_map(|it| &it.sources)
    }

    pub(super) fn has_failed(self, source: &SourceId, failure: SourceFailure) -> bool {
        self.failures.get(source) == Some(&failure)
    }

    /// Whether the links are known, and each source has answered or failed.
    pub(super) fn knows_peers(self) -> bool {
        let has_result = |it: &Source| it.answered.is_some() || it.error.is_some();
        self.engine.up && self.sources().all(|(_, it)| has_result(it))
    }

    pub(super) fn is_blind(self) -> bool {
        self.sources().next().is_some() && self.sources().all(|(_, it)| it.answered.is_none())
    }

    /// Whether there are hosts to dial, and all are silent. A source that learns its names from the
    /// hosts lists no peer on a silent one.
    pub(super) fn is_all_silent(self, hosts: &Hosts, was_silent: bool) -> bool {
        let mut has_hosts = self.sources().any(|(id, source)| {
            self.has_failed(id, SourceFailure::SilentHosts) || source.notes.iter().any(is_silent)
        });
        for peer in self.unlinked() {
            match peer.state() {
                PeerState::Discovered | PeerState::Missing => {}
                PeerState::Checking => return false,
                _ if self.is_held(peer.name) || !peer.is_silent(hosts, was_silent) => return false,
                _ => has_hosts = true,
            }
        }
        has_hosts
    }
}

const fn is_silent(note: &Note) -> bool {
    match &note.kind {
        NoteKind::AwaitedHost(_) => true,
        NoteKind::FailedHost(host) => host.is_silent,
        _ => false,
    }
}
