//! Says once that a quota slows the polls down, and once that they have recovered.

use std::time::Duration;

use crate::usage::Quota;

/// The wait follows what others spend, and so comes and goes. The polls have recovered after this many
/// in a row without one: a minute at the default interval.
const CALM_POLLS: u8 = 12;

#[derive(Debug, Default)]
pub(super) struct Slowdown {
    /// How many more polls must be on time. Zero if the polls are not slow.
    until_recovery: u8,
}

#[derive(Debug, PartialEq)]
enum Change {
    Slowed,
    Recovered,
}

impl Slowdown {
    /// Takes the quota of a good answer, and the least `wait` that it allows.
    pub(super) fn note(&mut self, source: &str, quota: Quota, wait: Duration, interval: Duration) {
        let Quota {
            remaining, limit, ..
        } = quota;
        // A wait that is hardly longer is not worth a line, but it is no recovery either.
        let least = if self.until_recovery == 0 {
            interval.saturating_add(interval / 2)
        } else {
            interval
        };
        match self.change(wait > least) {
            Some(Change::Slowed) => tracing::warn!(
                "polls slow down from {interval:?} to {wait:.1?} or more, so a deleted host is dropped later: \
                 {remaining} of the API's {limit} requests are left · {source} · raise polling_interval, or give \
                 the cluster a token of its own"
            ),
            Some(Change::Recovered) => tracing::info!("polls are back at {interval:?} · {source}"),
            None => {}
        }
    }

    fn change(&mut self, is_slow: bool) -> Option<Change> {
        let before = self.until_recovery;
        self.until_recovery = if is_slow {
            CALM_POLLS
        } else {
            before.saturating_sub(1)
        };
        match (before, is_slow) {
            (0, true) => Some(Change::Slowed),
            (1, false) => Some(Change::Recovered),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_that_comes_and_goes_is_one_slowdown() {
        let mut slowdown = Slowdown::default();
        let polls = "..ss..s..............s".char_indices();
        let changes = polls.filter_map(|(at, it)| Some((at, slowdown.change(it == 's')?)));
        assert_eq!(
            Vec::from_iter(changes),
            [
                (2, Change::Slowed),
                (18, Change::Recovered),
                (21, Change::Slowed)
            ]
        );
    }
}
