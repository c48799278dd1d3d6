//! A timer for a deadline that moves often. The reader and the writer of a connection have one
//! each.

use std::pin::Pin;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

/// Fires at the earliest deadline that was set. Each message postpones the deadline, but the timer
/// is not reset for that. So it may fire early, and its owner then checks what is due.
pub(super) struct Timer(Pin<Box<Sleep>>);

/// 30 years, longer than any connection lives.
const NEVER: Duration = Duration::from_secs(60 * 60 * 24 * 365 * 30);

impl Timer {
    pub(super) fn new() -> Self {
        Self(Box::pin(sleep(NEVER)))
    }

    /// Makes the timer fire at `due`, or earlier if an earlier deadline was set.
    pub(super) fn set(&mut self, due: Option<Instant>) {
        if let Some(due) = due
            && (due < self.0.deadline() || self.0.is_elapsed())
        {
            self.0.as_mut().reset(due);
        }
    }

    /// Whether the timer has fired. A busy task checks this instead of waiting.
    pub(super) fn has_fired(&self) -> bool {
        self.0.is_elapsed()
    }

    /// Waits until the timer fires. Cancel safe.
    pub(super) async fn fires(&mut self) {
        (&mut self.0).await;
    }
}
