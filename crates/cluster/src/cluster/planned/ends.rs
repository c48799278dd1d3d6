//! How the links of the last seconds ended. A notice may come after the end of its link, and the
//! peer may be back before the end is reported.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use trunkline_proto::NodeName;
use trunkline_reconcile::LinkEnd;

/// A node that disconnects itself while it stops has no link for its notice. Its agent delivers the
/// notice within this time.
pub const LATE: Duration = Duration::from_secs(1);

/// Every subscriber has asked about an end after this time.
const REMEMBERED: Duration = Duration::from_secs(5);

/// At most this many ends are remembered.
const MAX_ENDS: usize = 1024;

/// The planned end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The peer has left.
    Left,
    /// The peer began to stop, and nothing more is known.
    Stopping,
    /// Its applications had stopped.
    Stopped,
    /// The peer closed the link itself while it stopped.
    Disconnected,
    /// Its applications were still stopping, after this time.
    Unfinished(Duration),
}

#[derive(Debug, Default)]
pub(super) struct Ends(BTreeMap<NodeName, (Instant, Option<End>)>);

impl Ends {
    /// The link to `peer` has ended, for the reason `why`.
    pub(super) fn insert(&mut self, peer: &NodeName, why: &LinkEnd, end: Option<End>) {
        self.0
            .retain(|node, (at, _)| node != peer && at.elapsed() < REMEMBERED);
        if (end.is_some() || why.is_closed()) && self.0.len() < MAX_ENDS {
            self.0.insert(peer.clone(), (Instant::now(), end));
        }
    }

    /// `peer` says that it stops, and perhaps how that ends its links.
    pub(super) fn hear_stop(&mut self, peer: &NodeName, told: Option<End>) {
        match self.0.get_mut(peer).filter(|(at, _)| at.elapsed() <= LATE) {
            Some((_, Some(End::Left | End::Stopped))) | None => {}
            Some((_, end)) => *end = told.or(*end).or(Some(End::Stopping)),
        }
    }

    pub(super) fn get(&self, peer: &NodeName) -> Option<End> {
        let (at, end) = self.0.get(peer)?;
        end.filter(|_| at.elapsed() < REMEMBERED)
    }
}
