//! Asks for both address families when the local node can use only one.

use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

/// How long a boot waits for an answer that it most likely doesn't need. Some servers drop every
/// query for one family (RFC 4074 section 4.1).
pub(crate) const GRACE: Duration = Duration::from_millis(250);

/// The addresses of `own`, then those of `other`. If `own` has any, `other` gets only [`GRACE`]
/// more.
pub(crate) async fn own_first(
    own: impl Future<Output = Vec<IpAddr>>,
    other: impl Future<Output = Vec<IpAddr>>,
) -> Vec<IpAddr> {
    let (mut own, mut other) = (pin!(own), pin!(other));
    let both = tokio::select! {
        found = &mut own => match found.is_empty() {
            true => [found, other.await],
            false => [found, timeout(GRACE, other).await.unwrap_or_default()],
        },
        others = &mut other => [own.await, others],
    };
    both.concat()
}
