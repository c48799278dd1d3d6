//! Runs a port mapper inside the program while the host has none.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use trunkline_node::epmd::client::{QueryError, names};
use trunkline_node::epmd::server::Server;

/// Makes sure that a port mapper answers on `port` until `stop`. The present one may be part of
/// another Rust program, so this node takes over when it ends.
pub(super) async fn ensure(port: u16, stop: CancellationToken) {
    let mut server = start_if_missing(port).await;
    tokio::spawn(stop.run_until_cancelled_owned(async move {
        while server.is_none() {
            tokio::time::sleep(CHECK_INTERVAL).await;
            server = start_if_missing(port).await;
        }
        std::future::pending::<()>().await;
    }));
}

async fn start_if_missing(port: u16) -> Option<Server> {
    let answer = names((Ipv4Addr::LOCALHOST, port).into(), CHECK_INTERVAL).await;
    if !matches!(answer, Err(QueryError::Refused)) {
        return None;
    }
    let addrs = addresses().into_iter().map(|ip| SocketAddr::new(ip, port));
    // Another program may win the race for the port. If none does, the registration warns.
    Server::bind(&addrs.collect::<Vec<_>>())
        .inspect(|_| tracing::info!("this host has no epmd, so this node runs one · port {port}"))
        .inspect_err(|why| tracing::debug!("cannot run epmd: {why} · port {port}"))
        .ok()
}

/// As OTP's `epmd`: all addresses, or loopback and those in `ERL_EPMD_ADDRESS`.
fn addresses() -> Vec<IpAddr> {
    let Ok(listed) = std::env::var("ERL_EPMD_ADDRESS") else {
        return all_addresses();
    };
    let listed = listed.split([',', ' ']).filter_map(|ip| ip.parse().ok());
    let mut addresses: Vec<IpAddr> = listed.collect();
    let covers_loopback = |ip: &IpAddr| *ip == Ipv4Addr::LOCALHOST || *ip == Ipv4Addr::UNSPECIFIED;
    if !addresses.iter().any(covers_loopback) {
        addresses.push(Ipv4Addr::LOCALHOST.into());
    }
    addresses
}

/// The wildcard address of each family that this host has.
pub(super) fn all_addresses() -> Vec<IpAddr> {
    let mut addresses = vec![Ipv4Addr::UNSPECIFIED.into()];
    if TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok() {
        addresses.push(Ipv6Addr::UNSPECIFIED.into());
    }
    addresses
}

/// Nodes retry a lost registration at the same interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
