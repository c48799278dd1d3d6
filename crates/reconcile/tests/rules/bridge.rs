//! Nodes in containers that answer at published ports, and are named after a bridge address.

use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::{Event, PeerState, bridge};

use crate::world::{Behaviour, World, node};

const INSIDE: &str = "app@172.17.0.2";

fn silent() -> Reason {
    Reason::EpmdUnreachable {
        addr: "172.17.0.2:4369".parse().unwrap(),
        refused: false,
    }
}

/// The listed peer calls itself `actual`, and a dial of that name ends as `there` says.
fn world(actual: &str, there: Behaviour) -> World {
    let actual: NodeName = actual.parse().unwrap();
    let mut world = World::fleet(2);
    world.peers.insert(actual.clone(), there);
    world.set(2, Behaviour::Fails(Reason::NameMismatch { actual }));
    world.run(600);
    world
}

fn blames_bridge(event: &Event) -> bool {
    event.to_string().ends_with(bridge::FIX)
}

#[test]
fn bridge_address_is_named_once_and_a_corrected_name_is_connected() {
    let other_container = Reason::NotRegistered {
        alive: "app".into(),
        registered: vec!["db".into()],
        more: 0,
    };
    for reason in [silent(), other_container] {
        let mut world = world(INSIDE, Behaviour::Fails(reason));
        assert_eq!(world.count(Event::is_warning), 1);
        assert_eq!(world.count(blames_bridge), 1);
        let peers = world.engine.status(world.at()).peers;
        assert_eq!(peers[0].reason.as_ref().unwrap().code(), "name_mismatch");

        world.set(2, Behaviour::Lives);
        world.run(15);
        let peers = world.engine.status(world.at()).peers.into_iter();
        let peers: Vec<_> = peers.map(|peer| (peer.node, peer.state)).collect();
        assert_eq!(peers, [(node(2), PeerState::Connected)]);
    }
}

#[test]
fn bridge_is_not_blamed_for_another_address_or_one_that_was_reached() {
    let elsewhere = world("app@172.31.0.2", Behaviour::Fails(silent()));
    let mut stopped = world(INSIDE, Behaviour::Lives);
    let inside: NodeName = INSIDE.parse().unwrap();
    stopped
        .peers
        .insert(inside.clone(), Behaviour::Fails(silent()));
    stopped.links.clear();
    stopped
        .engine
        .link_down(stopped.at(), &inside, "connection_closed");
    stopped.run(600);
    for world in [elsewhere, stopped] {
        assert_eq!(world.count(blames_bridge), 0);
        assert_eq!(world.count(|e| matches!(e, Event::CannotConnect { .. })), 1);
    }
}
