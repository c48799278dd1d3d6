//! The real [`Tracker`] of an agent, as `cluster/driver/` in `crates/cluster` feeds it. It has no timer
//! here, because its readers ask at each of their steps.

use std::time::Duration;

use trunkline_proto::Instant;
use trunkline_reconcile::standing::{Rules, Standing, Test, Tracker};

use super::Agent;
use crate::shared::Shared;

/// The package's default for `await`.
pub(crate) const AWAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub(super) struct Tracking {
    pub(super) tracker: Tracker,
    /// The running tests: when each ends, and whether its host is silent.
    tests: Vec<(Instant, Test, bool)>,
}

impl Tracking {
    pub(super) fn new() -> Self {
        let rules = Rules {
            boot_limit: AWAIT,
            has_child: true,
            ..Rules::default()
        };
        Self {
            tracker: Tracker::new(rules),
            tests: Vec::new(),
        }
    }
}

impl Agent {
    pub(super) fn begin_round(&mut self, shared: &Shared) {
        let now = self.now(shared);
        let members = shared.mnesia.remembered.get(&self.node).cloned();
        self.tracking.tracker.remember(members.unwrap_or_default());
        self.tracking.tracker.attached(now);
    }

    /// The present standing. `None` unless the world tracks standings.
    pub(crate) fn track(&mut self, shared: &mut Shared) -> Option<Standing> {
        if !shared.tracks_standing {
            return None;
        }
        let now = self.now(shared);
        let Tracking { tracker, tests } = &mut self.tracking;
        if let Some(joiner) = &mut self.joiner {
            for (peer, seen) in joiner.looked.drain(..) {
                tracker.looked(now, &peer, seen);
            }
            tracker.joins(joiner.report());
        }
        for (_, test, is_silent) in tests.extract_if(.., |(end, ..)| *end <= now) {
            tracker.tested(&test, is_silent);
        }

        let standing = tracker.update(now, &self.engine);
        while let Some(test) = tracker.poll_test() {
            let peer = shared.number_of(&test.target.node);
            let peer = peer.filter(|it| shared.otp.can_open(self.node, *it));
            let took = peer.map_or(test.limit, |it| shared.otp.round_trip(self.node, it));
            let is_silent = took >= test.limit;
            tests.push((now + took.min(test.limit), test, is_silent));
        }
        if self.attached {
            let members = tracker.members();
            shared.mnesia.remembered.insert(self.node, members);
        }
        Some(standing)
    }
}
