//! Waits for a change on a connection that may have gone silent.

use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};

/// The longest time that one request waits for a change. The next request may get an idle
/// connection that is silent too, so two of them must fit into a minute.
pub(crate) const LONGEST: Duration = Duration::from_secs(24);

/// The least time from the start of one request to the start of the next.
const REOPEN: Duration = Duration::from_secs(5);

/// Repeats `request` until it returns `true`, for a change. A request that lasts too long is
/// dropped, which closes its connection.
pub(crate) async fn until_changed<F: Future<Output = bool>>(request: impl Fn() -> F) {
    loop {
        let again = Instant::now() + REOPEN;
        if timeout(LONGEST, request()).await == Ok(true) {
            return;
        }
        sleep_until(again).await;
    }
}
