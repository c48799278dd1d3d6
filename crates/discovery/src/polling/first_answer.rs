//! Repeats a source's first request after a transient failure. A boot waits for the first report of
//! each source. If that is an error, the application starts alone, with singletons of its own.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::DiscoverError;
use crate::source::SourceCx;

/// The times after the first failure. They leave the dials 3 s of the 5 s that a boot waits.
const AFTER: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(2)];

/// The retries that a source has left before its first report.
pub(crate) struct FirstAnswer {
    retries: &'static [Duration],
    failed: Option<Instant>,
}

impl FirstAnswer {
    /// A command that only looks at a source gets the first failure.
    pub(crate) fn new(cx: &SourceCx) -> Self {
        Self {
            retries: if cx.is_in_cluster() { &AFTER } else { &[] },
            failed: None,
        }
    }

    /// Returns `true` when it is time to ask again, and `false` if the result must be reported.
    pub(crate) async fn retry(&mut self, error: Option<&DiscoverError>) -> bool {
        // A source that fails slowly has used up the time.
        let has_time = self.failed.is_none_or(|at| at.elapsed() < AFTER[1]);
        let error = error.filter(|error| has_time && error.is_transient());
        let (Some(error), [after, rest @ ..]) = (error, self.retries) else {
            self.retries = &[];
            return false;
        };
        tracing::debug!("retrying the first request of a source: {error}");
        self.retries = rest;
        sleep_until(*self.failed.get_or_insert_with(Instant::now) + *after).await;
        true
    }
}
