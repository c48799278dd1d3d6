//! A program that tells why a join is held back.

use trunkline_proto::NodeName;
use trunkline_reconcile::healing::Hold;

fn host_without_an_address(hold: &Hold) -> Option<&str> {
    match hold {
        Hold::Unresolved { node: _, peer } => Some(peer.host()),
        _ => None,
    }
}

#[test]
fn an_unresolved_peer_is_named() {
    let node: NodeName = "app@web-1".parse().unwrap();
    let peer: NodeName = "app@web-2".parse().unwrap();
    let hold = Hold::Unresolved { node, peer };
    assert_eq!(host_without_an_address(&hold), Some("web-2"));
    assert_eq!(hold.code(), "pair_unresolved");
}
