//! The full names of the nodes in this host's EPMD. A node may listen on only one address of the host.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use futures_util::future::join_all;
use trunkline_node::Target;
use trunkline_node::epmd::client;
use trunkline_node::probe::{Greeting, ProbeConfig, probe};
use trunkline_proto::epmd::NameEntry;
use trunkline_proto::{Flags, NodeName, Reason};
use trunkline_reconcile::is_helper;

use super::checks::handshake::probe_name_at;

/// The visible nodes, and the entries that give no name, each with the reason.
pub(super) async fn find(
    epmd_port: u16,
    limit: Duration,
) -> (Vec<NodeName>, Vec<(String, Reason)>) {
    let entries = client::names((Ipv4Addr::LOCALHOST, epmd_port).into(), limit)
        .await
        .unwrap_or_default();
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let addresses: Vec<_> = interfaces.iter().map(if_addrs::Interface::ip).collect();
    let greetings = join_all(entries.iter().map(|entry| greet(entry, &addresses, limit))).await;
    let (mut nodes, mut nameless) = (Vec::new(), Vec::new());
    for (entry, greeting) in entries.into_iter().zip(greetings) {
        match greeting {
            Ok(Some(node)) if node.flags.contains(Flags::PUBLISHED) && !is_helper(&node.name) => {
                nodes.push(node.name)
            }
            Ok(_) => {}
            Err(why) => nameless.push((entry.alive, why)),
        }
    }
    (nodes, nameless)
}

/// Tries loopback, and the other addresses while the port refuses.
async fn greet(
    entry: &NameEntry,
    addresses: &[IpAddr],
    limit: Duration,
) -> Result<Option<Greeting>, Reason> {
    let is_elsewhere = |result: &Result<_, _>| {
        matches!(
            result,
            Err(Reason::PortUnreachable { refused: true, .. } | Reason::FamilyMismatch { .. })
        )
    };
    let first = greet_at(entry, Ipv4Addr::LOCALHOST.into(), limit).await;
    if is_elsewhere(&first) {
        for ip in addresses {
            let result = greet_at(entry, *ip, limit).await;
            if !is_elsewhere(&result) {
                return result;
            }
        }
    }
    first
}

/// The first probe guesses the name. If the node has another one, the second probe uses that.
async fn greet_at(
    entry: &NameEntry,
    ip: IpAddr,
    timeout: Duration,
) -> Result<Option<Greeting>, Reason> {
    let ask = async |name: NodeName| {
        let config = ProbeConfig {
            timeout,
            ..ProbeConfig::new(probe_name_at(name.host())?)
        };
        let found = probe(&config, &Target::new(name).at(ip).on_port(entry.port)).await;
        Ok(found.result?.greeting)
    };
    let guess = trunkline_agent::name::parse(&format!("{}@{ip}", entry.alive));
    match ask(guess.map_err(|detail| Reason::BadName { detail })?).await {
        Err(Reason::NameMismatch { actual }) => ask(actual).await,
        result => result,
    }
}
