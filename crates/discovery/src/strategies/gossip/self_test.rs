//! Notices that this host sends or receives no packets of the group.

use std::net::SocketAddrV4;

use super::options::{Cast, Settings};
use crate::DiscoverError;

/// Own packets that must be missing. One can get lost on a busy host.
const MISSING: u32 = 3;

/// Every packet to the group also comes back to its sender. If none does, neither do those of other
/// hosts arrive.
#[derive(Debug)]
pub(super) struct SelfTest {
    cast: Cast,
    group: SocketAddrV4,
    has_seeds: bool,
    /// Packets to the group since one came back.
    unreturned: u32,
    /// Packets to the group since another node was heard.
    unanswered: u32,
    /// Why the last packet to the group could not be sent.
    unsent: Option<String>,
}

impl SelfTest {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            cast: settings.cast,
            group: settings.group,
            has_seeds: !settings.seeds.is_empty(),
            unreturned: 0,
            unanswered: 0,
            unsent: None,
        }
    }

    /// A packet went to the group, or could not be sent.
    pub(super) fn sent(&mut self, failure: Option<String>) {
        self.unreturned = self.unreturned.saturating_add(1);
        self.unanswered = self.unanswered.saturating_add(1);
        self.unsent = failure;
    }

    /// Our own packet came back from the group.
    pub(super) fn returned(&mut self) {
        self.unreturned = 0;
    }

    /// A packet of another node came, by any way.
    pub(super) fn answered(&mut self) {
        self.unanswered = 0;
    }

    /// The fault of this host, if there is one that seeds don't make up for.
    pub(super) fn fault(&self) -> Option<DiscoverError> {
        let cast = self.cast;
        let group = self.group;
        let what = match &self.unsent {
            _ if self.has_seeds && self.unanswered < MISSING => return None,
            Some(why) => format!("{cast} is blocked on this host: cannot send to {group}: {why}"),
            None if self.unreturned >= MISSING => format!(
                "{cast} is blocked on this host: its own packets to {group} do not come back"
            ),
            None => return None,
        };
        let port = group.port();
        let cure = if self.has_seeds {
            format!("no seed answers either: let UDP port {port} through the firewalls")
        } else {
            format!(
                "let UDP port {port} through its firewall, or set seeds to the addresses of other hosts"
            )
        };
        Some(DiscoverError::Socket { what, cure })
    }

    /// Whether nothing at all arrives, so that the absence of a node says nothing.
    pub(super) fn is_deaf(&self) -> bool {
        self.unanswered >= MISSING
    }

    /// What to say when no other node has been heard for long, although this host is in order.
    pub(super) fn alone(&self) -> String {
        let cast = self.cast;
        let port = self.group.port();
        if self.has_seeds {
            return format!(
                "no other node is heard and no seed answers: they are down, or a firewall drops UDP port {port}"
            );
        }
        format!(
            "no other node is heard: none runs, or the network does not carry {cast}, like that of most clouds; \
             then set seeds to the addresses of other hosts"
        )
    }
}
