//! The stops that peers have passed on to us. A node announces its stop only over the links that it
//! has then, so a newcomer may miss the notice. Such a stop explains only the closed link or the
//! failed dial of that incarnation, and is not passed on again.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use trunkline_proto::{Creation, NodeName};
use trunkline_reconcile::LinkEnd;

/// How long a stop and a closed link are remembered.
const LIMIT: Duration = Duration::from_secs(10);

/// At most this many of each are remembered.
const MAX_PEERS: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct PassedOn {
    stops: Incarnations,
    /// The notice may come after the end of the link.
    closed: Incarnations,
}

impl PassedOn {
    /// A peer says that this incarnation stops. `known` is the one that has greeted us.
    pub(crate) fn hear(&mut self, peer: &NodeName, stops: Creation, known: Option<Creation>) {
        if known.is_none_or(|known| known == stops) {
            self.stops.set(peer, Some(stops));
        }
    }

    /// This incarnation has greeted us.
    pub(crate) fn greeted(&mut self, peer: &NodeName, creation: Creation) {
        if self.stops.get(peer) != Some(creation) {
            self.stops.set(peer, None);
        }
    }

    /// The link to this incarnation has ended, for the reason `why`.
    pub(crate) fn link_down(&mut self, peer: &NodeName, creation: Option<Creation>, why: &LinkEnd) {
        self.closed.set(peer, creation.filter(|_| why.is_closed()));
    }

    pub(super) fn explains_end(&self, peer: &NodeName) -> bool {
        self.explains_dial(peer) && self.closed.get(peer) == self.stops.get(peer)
    }

    pub(super) fn explains_dial(&self, peer: &NodeName) -> bool {
        self.stops.get(peer).is_some()
    }
}

#[derive(Debug, Default)]
struct Incarnations(BTreeMap<NodeName, (Creation, Instant)>);

impl Incarnations {
    fn get(&self, peer: &NodeName) -> Option<Creation> {
        let (creation, at) = self.0.get(peer)?;
        (at.elapsed() < LIMIT).then_some(*creation)
    }

    fn set(&mut self, peer: &NodeName, creation: Option<Creation>) {
        self.0
            .retain(|node, (_, at)| node != peer && at.elapsed() < LIMIT);
        if let Some(creation) = creation.filter(|_| self.0.len() < MAX_PEERS) {
            self.0.insert(peer.clone(), (creation, Instant::now()));
        }
    }
}
