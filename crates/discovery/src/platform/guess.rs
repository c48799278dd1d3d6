//! Checks the name from a platform that only the host shows against what the user said: the nodes
//! that the topologies list, and the node's address family.

use std::net::IpAddr;

use trunkline_proto::NodeName;

use super::{NameOptions, NameSource, Named, Network, Platform, host};
use crate::dns::Family;

/// Whether neither a flag nor a topology asks for the address that `platform` gives.
pub(super) fn is_guess(platform: Platform, options: &NameOptions) -> bool {
    // A `digitalocean` topology always has a `metadata_url`.
    let describes_droplet =
        options.metadata_url.is_some() || options.network == Network::Public || options.ipv6;
    options.platform.is_none()
        && match platform {
            Platform::Droplet => !describes_droplet,
            Platform::Kubernetes => true,
            _ => false,
        }
}

/// `guessed` with a listed address of this host, if the peers can't use the guessed one.
pub(super) async fn corrected(
    guessed: &NodeName,
    platform: Platform,
    options: &NameOptions,
    preferred: Family,
) -> Option<Named> {
    let ip = guessed.ip()?;
    // A container sees the firmware and the metadata service of its Droplet.
    let is_foreign = platform == Platform::Droplet && !host::is_own_address(ip);
    let needs_ipv6 = preferred == Family::V6 && ip.is_ipv4();
    if !is_foreign && !needs_ipv6 {
        return None;
    }
    let list = list(options, preferred).await;
    let own = own_in(&list)?;
    // Behind published ports the list has the Droplet's address.
    let is_better = is_foreign && !list.contains(&ip) || needs_ipv6 && own.is_ipv6();
    is_better.then_some(Named {
        node: NodeName::from_ip(&guessed.alive().parse().ok()?, own),
        source: NameSource::Host,
    })
}

/// The name with a listed address of this host, for a Droplet whose metadata service gives none.
/// Any other address may be wrong, and the name would outlast the outage.
pub(super) async fn from_list(options: &NameOptions, preferred: Family) -> Option<Named> {
    let basename = options.basename_on(Some(Platform::Droplet));
    let basename = basename.or_else(|| options.host_basename.clone())?;
    let own = own_in(&list(options, preferred).await)?;
    Some(Named {
        node: NodeName::from_ip(&basename, own),
        source: NameSource::Host,
    })
}

async fn list(options: &NameOptions, preferred: Family) -> Vec<IpAddr> {
    let hosts = &options.hosts;
    let listed = &options.listed;
    host::listed_addresses(&options.own_addresses, hosts, listed, preferred).await
}

/// This host's address in `list`. Every host has loopback, so that is used only if no other host is
/// listed.
fn own_in(list: &[IpAddr]) -> Option<IpAddr> {
    let is_local = list.iter().all(IpAddr::is_loopback);
    let mut usable = list.iter().filter(|ip| is_local || !ip.is_loopback());
    usable.find(|ip| host::is_own_address(**ip)).copied()
}
