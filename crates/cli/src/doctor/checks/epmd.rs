//! What the EPMD on a node's host has registered, and which entries are stale.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use tokio::net::TcpStream;
use tokio::time::timeout;
use trunkline_node::epmd::client;
use trunkline_proto::epmd::NameEntry;

use crate::console::output::list;
use crate::doctor::finding::{Check, Finding};
use crate::reach::peer::Peer;

pub(crate) const EPMD: Check = Check("epmd");

/// The ports of at most this many entries are tried.
const MAX_ENTRIES: usize = 32;

/// A refusal takes one round trip. A port that is silent for longer is behind a firewall.
const REFUSAL: Duration = Duration::from_secs(1);

pub(crate) async fn check(peer: &Peer, addresses: &[IpAddr]) -> Vec<Finding> {
    if peer.target().port.is_some() || addresses.is_empty() {
        return vec![EPMD.ok("not needed, the port is known")];
    }

    let ask = async |ip| {
        let epmd = SocketAddr::new(ip, peer.epmd_port);
        client::names(epmd, peer.timeout)
            .await
            .map(|entries| (epmd, entries))
    };
    let (epmd, entries) = match select_ok(addresses.iter().map(|ip| Box::pin(ask(*ip)))).await {
        Ok((answer, _)) => answer,
        Err(why) => {
            return vec![EPMD.warn(
                "not_checked",
                format!("cannot list the names in EPMD: {why}"),
                "run epmd -names on that host",
            )];
        }
    };

    let shown = |entry: &NameEntry| format!("{} at port {}", entry.alive, entry.port);
    let mut findings = vec![EPMD.ok(format!("{epmd} has {}", list(entries.iter().map(shown))))];

    let tries = entries.iter().take(MAX_ENTRIES).map(async |entry| {
        is_refused(addresses, entry.port)
            .await
            .then(|| shown(entry))
    });
    let stale: Vec<_> = join_all(tries).await.into_iter().flatten().collect();
    if !stale.is_empty() {
        let text = format!(
            "registered, but the port refuses connections: {}",
            list(stale)
        );
        let cure =
            "restart that node, unless it listens on another address (check with ss -ltnp there)";
        findings.push(EPMD.warn("stale_entry", text, cure));
    }
    findings
}

async fn is_refused(addresses: &[IpAddr], port: u16) -> bool {
    for ip in addresses {
        match timeout(REFUSAL, TcpStream::connect((*ip, port))).await {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {}
            _ => return false,
        }
    }
    true
}
