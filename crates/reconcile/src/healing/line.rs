//! Makes the nodes of a large cold start go in the order of their names.
//!
//! If all of them read the first few nodes, those would answer none in time. So a single node first
//! reads the peers that are a batch of joins ahead of it. It waits while they are alone too, and
//! then joins their mesh. Beside a running cluster they are not alone, so it doesn't wait.

use alloc::collections::BTreeSet;

use super::choice::PATIENCE;
use super::join::SIDE_BY_SIDE;
use super::round::{BATCH, Side};
use super::{Healing, Hold, RETRY};

impl Healing {
    /// How many full batches of listed nodes come before ours. None if our node is not alone.
    pub(super) fn batches_ahead(&self, mine: &Side) -> u32 {
        let is_alone = mine.nodes.len() == 1;
        let batches = self.listed_ahead().checked_div(SIDE_BY_SIDE);
        let batches = batches.filter(|_| is_alone).unwrap_or(0);
        u32::try_from(batches).unwrap_or(u32::MAX)
    }

    /// Reads the peers ahead, or waits for them to join. Returns false if the round goes on instead.
    pub(super) fn waits_in_line(&mut self, mine: &Side, others: &[Side]) -> bool {
        let batches = self.batches_ahead(mine);
        let since = self.waiting.values().min().copied().unwrap_or(self.now);
        if self.now.saturating_since(since) >= self.unlisted.scaled(PATIENCE) || batches == 0 {
            return false;
        }
        let place = self.listed_ahead();
        let place = place.saturating_sub(SIDE_BY_SIDE.max(place.wrapping_div(3)));
        let listed = self.unlisted.listed().take_while(|it| **it < self.me);
        let waiting = listed
            .enumerate()
            .filter(|(_, it)| self.waiting.contains_key(*it));
        let nearest: BTreeSet<_> = waiting.map(|(at, it)| (at.abs_diff(place), it)).collect();
        let ahead = nearest.into_iter().take(BATCH).map(|(_, it)| it.clone());
        let ahead: BTreeSet<_> = ahead.collect();
        let will_join =
            |it: &Side| it.size() == 1 && !it.agents.is_empty() && self.is_unhindered(it);
        let Some(first) = ahead
            .first()
            .cloned()
            .filter(|_| others.iter().all(will_join))
        else {
            return false;
        };
        if others.is_empty() && self.reading.is_empty() {
            self.look(ahead);
        } else {
            self.hold_all(&Hold::Queued(first));
            self.pause(RETRY);
        }
        true
    }

    fn listed_ahead(&self) -> usize {
        self.unlisted
            .listed()
            .take_while(|it| **it < self.me)
            .count()
    }
}
