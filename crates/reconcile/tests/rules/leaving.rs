use trunkline_reconcile::evidence::{Kind, TopologyId};
use trunkline_reconcile::{Action, Event, PeerState};

use crate::world::{Behaviour, World, node};

fn is_leave(action: &Action) -> bool {
    matches!(action, Action::Leave { .. })
}

fn is_ask(action: &Action) -> bool {
    matches!(action, Action::AskLeave { .. })
}

#[test]
fn our_node_leaves_when_a_complete_list_lacks_it() {
    let mut world = World::fleet(5);
    world.run(11);
    world.list("api", 2..=5);
    world.run(33);
    assert!(!world.is_left("web"), "the grace is not over");
    world.run(2);
    assert!(world.is_left("web"));
    let said = |event: &Event| matches!(event, Event::Left { .. } | Event::Lost { .. });
    assert_eq!(world.count(said), 1, "{:?}", world.said);
    assert!(world.links.is_empty());
    world.clear_events();
    world.run(600);
    assert!(
        world.wanted.iter().all(|(_, a)| matches!(a, Action::Audit)),
        "{:?}",
        world.wanted
    );
    assert!(world.said.is_empty(), "{:?}", world.said);
    // Any message reconnects the nodes. That is normal, and no node leaves twice.
    world.dial_in(3);
    world.run(120);
    assert_eq!(world.wanted(is_leave), 0);
    world.clear_events();
    world.cut(3);
    world.run(1);
    assert_eq!(world.count(|e| matches!(e, Event::Lost { .. })), 1);
}

#[test]
fn our_node_returns_when_it_is_listed_again() {
    let mut world = World::fleet(5);
    world.run(10);
    world.list("api", 2..=5);
    world.run(60);
    assert_eq!(world.wanted(is_leave), 1);
    world.list("api", 1..=5);
    world.run(6);
    assert!(!world.is_left("web"));
    assert_eq!(world.links.len(), 4);
    assert_eq!(world.count(|e| matches!(e, Event::Returned { .. })), 1);
}

#[test]
fn our_node_returns_at_once_when_it_is_listed_again_while_it_leaves() {
    let mut world = World::fleet(5);
    world.run(21);
    world.list("api", 2..=5);
    while !matches!(world.engine.poll_action(), Some(Action::Leave { .. })) {
        world.now += crate::world::POLL;
        world.poll_only();
    }
    // The links end before the result arrives.
    for i in 2..=5 {
        world.links.remove(&node(i));
        world.engine.link_down(world.at(), &node(i), "disconnect");
    }
    assert_eq!(world.engine.poll_action(), None);
    assert!(world.engine.is_leaving(&TopologyId("web".into())));

    world.list("api", 1..=5);
    world.poll();
    assert!(!world.engine.is_leaving(&TopologyId("web".into())));
    assert_eq!(world.links.len(), 4);
}

#[test]
fn our_node_stays_when_more_than_the_guard_is_missing() {
    let mut world = World::fleet(10);
    world.run(10);
    world.list("api", 8..=10);
    world.run(40);
    assert!(!world.is_left("web"));
    assert_eq!(world.wanted(is_leave), 0);
}

#[test]
fn our_node_stays_when_another_topology_needs_its_links() {
    let mut world = World::fleet(3);
    world.source("db", "hosts", Kind::Authoritative);
    world.list("hosts", [1, 7, 8]);
    (7..=8).for_each(|i| world.set(i, Behaviour::Lives));
    world.run(10);
    world.list("api", 2..=3);
    world.run(60);
    assert!(world.is_left("web"));
    assert!(!world.is_left("db"));
    assert_eq!(
        world.wanted(is_leave),
        0,
        "global:disconnect would cut db too"
    );
    world.clear_events();
    world.cut(2);
    world.cut(7);
    world.run(60);
    assert!(world.dials(2).is_empty(), "left, so not dialled");
    assert_eq!(world.state(7), Some(PeerState::Connected));
}

#[test]
fn a_leaver_without_agent_is_asked_once_by_the_agent_that_sorts_first() {
    let mut world = World::fleet(5);
    world.agents.extend([node(2), node(3)]);
    world.run(10);
    world.list("api", 1..=4);
    world.run(300);
    // We are n1, and sort before n2 and n3.
    assert_eq!(world.wanted(is_ask), 1);
    world.cut(5);
    world.run(30);
    world.dial_in(5);
    world.run(300);
    assert_eq!(world.wanted(is_ask), 1);
}

#[test]
fn leaver_without_agent_is_not_asked_while_it_stops() {
    let mut world = World::fleet(5);
    world.run(10);
    world.engine.set_stopping(world.at(), [node(5)].into());
    world.list("api", 1..=4);
    world.run(300);
    assert_eq!(world.wanted(is_ask), 0);
    world.engine.set_stopping(world.at(), [].into());
    world.run(11);
    assert_eq!(world.wanted(is_ask), 1);
}

#[test]
fn a_leaver_with_an_agent_is_not_asked() {
    let mut world = World::fleet(5);
    world.agents.insert(node(5));
    world.run(10);
    world.list("api", 1..=4);
    world.run(300);
    assert_eq!(world.wanted(is_ask), 0);
}

#[test]
fn only_the_first_agent_asks_a_leaver() {
    let mut world = World::fleet(5);
    let first = "a@10.0.0.200";
    let mut peers: Vec<_> = (1..=5).map(node).collect();
    peers.push(first.parse().unwrap());
    world.agents.insert(first.parse().unwrap());
    world.peers.insert(first.parse().unwrap(), Behaviour::Lives);
    let list = |n: &[_]| {
        n.iter()
            .cloned()
            .map(trunkline_reconcile::evidence::Peer::named)
            .collect::<Vec<_>>()
    };
    world.list_peers("api", list(&peers));
    world.run(10);
    peers.remove(4);
    world.list_peers("api", list(&peers));
    world.run(300);
    assert_eq!(world.wanted(is_ask), 0);
}

#[test]
fn while_our_node_is_away_it_cannot_leave() {
    let mut world = World::fleet(3);
    world.run(10);
    world.engine.me_down(world.at());
    world.links.clear();
    world.list("api", 2..=3);
    world.run(60);
    assert!(
        !world.is_left("web"),
        "a database on it may need the others"
    );
    assert_eq!(world.wanted(is_leave), 0);
    world.engine.me_up(world.at(), &world.links.clone());
    world.run(6);
    assert!(world.is_left("web"));
    assert_eq!(world.wanted(is_leave), 1);
    world.clear_events();
    world.run(60);
    assert!(world.dials(2).is_empty());
}

const MNESIA: &str = "Mnesia on it has other running members, app@10.0.0.2";

fn stays(world: &World) -> Option<String> {
    world.engine.status(world.at()).topologies[0].stays.clone()
}

/// Our own node was unlisted and did not leave, because of `why`.
fn held(why: &'static str) -> World {
    let mut world = World::fleet(5);
    world.run(21);
    world.clear_events();
    world.held = Some(why);
    world.list("api", 2..=5);
    world.run(60);
    assert_eq!(stays(&world).as_deref(), Some(why));
    world
}

#[test]
fn node_that_a_database_needs_stays_connected_and_reports_why_once() {
    let mut world = held(MNESIA);
    world.run(3600);
    assert!(!world.is_left("web"));
    assert_eq!(world.links.len(), 4);
    let said = |e: &Event| matches!(e, Event::LeaveFailed { why, .. } if why == MNESIA);
    assert_eq!(world.count(said), 1, "{:?}", world.said);
    assert_eq!(world.said.len(), 2, "and one alarm: {:?}", world.said);
    // Its links are repaired as usual.
    world.cut(3);
    world.run(1);
    assert_eq!(world.state(3), Some(PeerState::Connected));
    world.list("api", 1..=5);
    world.run(6);
    assert_eq!(stays(&world), None);
}

#[test]
fn node_leaves_as_soon_as_no_database_needs_it() {
    for why in [MNESIA, "no answer within 5 s"] {
        let mut world = held(why);
        world.held = None;
        world.run(35);
        assert!(world.is_left("web"), "{:?}", world.said);
        assert!(world.links.is_empty());
        assert_eq!(world.count(|e| matches!(e, Event::Left { .. })), 1);
        assert_eq!(stays(&world), None);
    }
}

#[test]
fn dead_peers_still_back_off_while_a_database_needs_our_node() {
    let dials = |mut world: World, listed: std::ops::RangeInclusive<u8>| {
        world.set(6, Behaviour::Fails(crate::world::refused(6)));
        world.list("api", listed);
        world.run(300);
        world.clear_events();
        world.run(3000);
        world.dials(6).len()
    };
    let usual = dials(World::fleet(5), 1..=6);
    let held = dials(held(MNESIA), 2..=6);
    assert!(held <= usual + usual / 5, "{held}, usually {usual}");
}

#[test]
fn a_database_that_has_lost_its_members_does_not_let_our_own_node_leave() {
    let mut world = held(MNESIA);
    // Mnesia lists only its own node when it is cut off, and before it has started.
    world.held = None;
    for i in 2..=5 {
        let step = trunkline_proto::Step::Port;
        world.set(
            i,
            Behaviour::Fails(trunkline_proto::Reason::Timeout { step }),
        );
        world.cut(i);
    }
    world.run(600);
    world.engine.me_down(world.at());
    world.run(60);
    world.engine.me_up(world.at(), &world.links.clone());
    world.run(60);
    assert!(!world.is_left("web"), "{:?}", world.said);
    (2..=5).for_each(|i| world.set(i, Behaviour::Lives));
    world.held = Some(MNESIA);
    world.run(300);
    assert_eq!(world.links.len(), 4);
}
