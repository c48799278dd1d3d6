//! Waits for a change on a connection that may have gone silent.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::DiscoverError;
use crate::polling::pace::MAX_WAIT;

/// The longest time that one request waits for a change. The next request may get an idle
/// connection that is silent too, so two of them must fit into a minute.
pub(crate) const LONGEST: Duration = Duration::from_secs(24);

/// The least time from the start of one request to the start of the next.
const REOPEN: Duration = Duration::from_secs(5);

/// Repeats `request` until it returns `true`, for a change. A request that lasts too long is
/// dropped, which closes its connection.
pub(crate) async fn until_changed<F>(request: impl Fn() -> F)
where
    F: Future<Output = Result<bool, DiscoverError>>,
{
    loop {
        let again = Instant::now() + REOPEN;
        match timeout(LONGEST, request()).await {
            Ok(Ok(true)) => return,
            Ok(Err(error)) => obey(&error).await,
            Ok(Ok(false)) | Err(_) => {}
        }
        sleep_until(again).await;
    }
}

/// Waits for as long as the `Retry-After` of a refused request says.
pub(crate) async fn obey(error: &DiscoverError) {
    if let Some(told) = error.retry_after() {
        sleep(told.min(MAX_WAIT)).await;
    }
}
