//! Connects to a server by its host name.

use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::timeout;
use trunkline_proto::FileLimit;

use crate::DiscoverError;
use crate::dns::Resolver;
use crate::http::{cause, io_text};
use crate::usage;

/// Tries one address of the host after the other. `limit` holds for each of them.
pub(crate) async fn connect(
    host: &str,
    port: u16,
    resolver: &Resolver,
    limit: Duration,
) -> Result<TcpStream, DiscoverError> {
    let to = format!("{host}:{port}");
    let found = resolver.server_addresses(host).await;
    let addresses = found.map_err(|why| DiscoverError::Dns {
        name: host.into(),
        why,
    })?;

    let mut last = None;
    for ip in addresses {
        usage::count_request();
        last = Some(match timeout(limit, TcpStream::connect((ip, port))).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => match FileLimit::from_os_error(error.raw_os_error()) {
                Some(limit) => DiscoverError::NotReady {
                    what: format!("cannot connect to {to}: {limit}"),
                    cure: limit.cure().into(),
                },
                None => DiscoverError::Connect {
                    to: to.clone(),
                    why: io_text(&error),
                    cause: cause(&error),
                },
            },
            Err(_) => DiscoverError::Timeout {
                from: to.clone(),
                after: limit,
            },
        });
    }
    Err(last.expect("a host has at least one address"))
}
