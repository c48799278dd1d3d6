//! Backs off from a peer whose links end soon after they came up.
//!
//! Each such link costs the application a `nodeup` and a `nodedown`. The backoff grows to
//! `backoff_max`, at which plain dialling retries too. A restart of either node ends it early.

use trunkline_proto::{Instant, NodeName};

use crate::timer::Timer;
use crate::{Engine, backoff};

/// The links of one peer that ended before `stable_after`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Flapping {
    /// How many did so in a row.
    losses: u32,
    /// No dial before this.
    pub(crate) until: Option<Instant>,
}

impl Engine {
    /// A link ended early. The first one is retried at once.
    pub(crate) fn lost_early(&mut self, name: &NodeName) {
        let Some(peer) = self.peers.get_mut(name) else {
            return;
        };
        let flapping = &mut peer.flapping;
        flapping.losses = flapping.losses.saturating_add(1);
        if flapping.losses > 1 {
            let (min, max) = (self.config.backoff_min, self.config.backoff_max);
            let wait = backoff::doubled(min, max, flapping.losses);
            let wait = self.jitter.spread(wait);
            flapping.until = Some(Instant::at(self.now.since_start().saturating_add(wait)));
        }
    }

    /// When the backoff ends, if one is running.
    pub(crate) fn flapping_until(&self, name: &NodeName) -> Option<Instant> {
        let until = self.peers.get(name)?.flapping.until;
        until.filter(|until| *until > self.now)
    }

    /// Forgets the early losses, and ends their backoff.
    pub(crate) fn end_flapping(&mut self, name: &NodeName) {
        let waits = self.flapping_until(name).is_some();
        if let Some(peer) = self.peers.get_mut(name) {
            peer.flapping = Flapping::default();
        }
        if waits {
            self.timers.set(Timer::Attempt(name.clone()), self.now);
        }
    }
}
