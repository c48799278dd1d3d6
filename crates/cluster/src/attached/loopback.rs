//! Finds the local node when its name leads elsewhere: to the outer address of a NAT, or to the
//! container that this one replaces.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use trunkline_discovery::platform::is_own_address;
use trunkline_node::Target;
use trunkline_node::probe::{Depth, ProbeConfig};
use trunkline_proto::{Reason, Step};

use crate::remote::own_name::probe;

const V4: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const V6: IpAddr = IpAddr::V6(Ipv6Addr::LOCALHOST);

/// The loopback address at which a node with this name answers. Unless the node `is_here` for
/// certain, a host name is followed, because the node may be remote on purpose.
pub(super) async fn find(node: &Target, is_here: bool, probing: &ProbeConfig) -> Option<IpAddr> {
    let leads_elsewhere = async || {
        let found = probing.resolver.resolve(node.name.host()).await;
        !found.is_ok_and(|all| all.into_iter().all(is_own_address))
    };
    let addresses: &[IpAddr] = match node.name.ip() {
        Some(ip) if is_own_address(ip) => &[],
        Some(IpAddr::V4(_)) => &[V4],
        Some(IpAddr::V6(_)) => &[V6],
        None if is_here && leads_elsewhere().await => &[V4, V6],
        None => &[],
    };

    let config = ProbeConfig {
        depth: Depth::Greeting,
        ..probing.clone()
    };
    for &address in addresses {
        match probe(&config, &node.clone().at(address)).await.result {
            Ok(_) => return Some(address),
            // Our node is busy, or doesn't allow the name of a probe.
            Err(
                Reason::Timeout {
                    step: Step::Tls | Step::Greeting,
                }
                | Reason::NotAllowed { .. },
            ) if is_here => return Some(address),
            Err(_) => {}
        }
    }
    None
}
