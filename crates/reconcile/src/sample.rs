//! Recognises a source that answers with a few of many nodes, as Route 53 and Consul's DNS do. That
//! such an answer lacks the local node says little.

use core::time::Duration;

use trunkline_proto::Instant;

use crate::timer::rebased;

/// Route 53 answers with at most this many records, which it chooses at random.
const ROUTE_53: usize = 8;

/// Our node is missing once random samples should have contained it this many times. Chance does
/// that less than once in 400 million times.
const EXPECTED: usize = 20;

/// A cache repeats one sample for its TTL, which is seldom above 300 s. An answer that lasts longer
/// is taken for the whole list.
const CACHED: Duration = Duration::from_secs(6 * 60);

/// The same for a source whose answers have rotated before.
const CACHED_ROTATING: Duration = Duration::from_secs(60 * 60);

/// What the answers of one source show about a limit on their size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Sample {
    /// The size of the last answer.
    size: usize,
    /// The largest size since the answers last rotated.
    limit: usize,
    /// An answer of that size has replaced peers by as many other nodes.
    rotates: bool,
    /// Such answers since the local node was last listed.
    without_self: usize,
    /// Since when the answers are the same and lack the local node.
    since: Option<Instant>,
}

impl Sample {
    /// Takes in an answer of `size` nodes. `drops_peer` says that it lacks a peer of the last one.
    pub(crate) fn observe(&mut self, now: Instant, size: usize, drops_peer: bool, has_self: bool) {
        let is_same_size = core::mem::replace(&mut self.size, size) == size;
        let rotates = is_same_size && drops_peer && size > 0;
        if rotates || size > self.limit {
            (self.limit, self.rotates) = (size, rotates);
        }
        if has_self {
            (self.without_self, self.since) = (0, None);
        } else if rotates || !is_same_size || self.since.is_none() {
            self.without_self = self.without_self.saturating_add(usize::from(rotates));
            self.since = Some(now);
        }
    }

    /// Whether the limit can explain why the answers lack the local node, which is one of `nodes`.
    pub(crate) fn may_hide_self(&self, now: Instant, nodes: usize) -> bool {
        let is_full = self.size == self.limit && (self.rotates || self.size == ROUTE_53);
        let drawn = self.without_self.saturating_mul(self.size);
        let cached = match self.rotates {
            true => CACHED_ROTATING,
            false => CACHED,
        };
        let is_recent = |since| now.saturating_since(since) < cached;
        is_full && drawn < nodes.saturating_mul(EXPECTED) && self.since.is_some_and(is_recent)
    }

    pub(crate) fn rebase(&mut self, origin: Instant) {
        self.since = self.since.map(|at| rebased(at, origin));
    }
}
