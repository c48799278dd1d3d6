//! Counts the requests of a source, and keeps the quota of its API.
//!
//! The HTTP client and the resolver count for the source in whose task they run, so that strategies
//! need no code for it. Outside a source nothing is counted.

use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// How many requests an API still allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Quota {
    /// Requests allowed in one window.
    pub limit: u64,
    /// Requests left in this window, for all users of the token.
    pub remaining: u64,
    /// Time until the window ends or its oldest request expires.
    pub reset: Duration,
}

/// What a source has used since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Usage {
    /// HTTP requests and DNS queries, including repeated ones.
    pub requests: u64,
    /// How often the source failed.
    pub errors: u64,
    /// The last quota that the API reported. `reset` counts from now.
    pub quota: Option<Quota>,
}

/// Reads the [`Usage`] of a source while it runs. It is cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Meter(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    requests: AtomicU64,
    errors: AtomicU64,
    /// The last quota that the API reported, with the time of the report.
    quota: Mutex<Option<(Quota, Instant)>>,
}

impl Meter {
    /// The usage so far.
    pub fn usage(&self) -> Usage {
        let quota = self.quota().map(|(quota, at)| Quota {
            reset: quota.reset.saturating_sub(at.elapsed()),
            ..quota
        });
        Usage {
            requests: self.0.requests.load(Ordering::Relaxed),
            errors: self.0.errors.load(Ordering::Relaxed),
            quota,
        }
    }

    /// Runs `work` and counts its requests here.
    pub(crate) fn count<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        METER.scope(self, work)
    }

    pub(crate) fn count_error(&self) {
        self.0.errors.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note_quota(&self, quota: Quota) {
        *self.quota() = Some((quota, Instant::now()));
    }

    fn quota(&self) -> MutexGuard<'_, Option<(Quota, Instant)>> {
        self.0.quota.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

tokio::task_local! {
    static METER: Meter;
}

/// Counts a request that is about to be sent.
pub(crate) fn count_request() {
    // Outside a source there is no meter.
    METER
        .try_with(|meter| meter.0.requests.fetch_add(1, Ordering::Relaxed))
        .ok();
}

/// Prepares `work` for a separate task, whose requests count for the same source.
pub(crate) fn counted_here<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let meter = METER.try_with(Clone::clone).unwrap_or_default();
    meter.count(work)
}
