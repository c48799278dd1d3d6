//! Hosts are replaced one after another. Checks the events of all agents of the fleet.

use trunkline_reconcile::Event;

use crate::fleet::Fleet;

/// An old host goes and a new one comes. The old one stops before the API removes it from the list,
/// or after.
#[test]
fn a_planned_replacement_is_at_most_one_line_for_each_event() {
    for stopped_first in [true, false] {
        let mut fleet = Fleet::new(8);
        fleet.clear_events();
        if stopped_first {
            fleet.stop(8);
            fleet.run(12);
            fleet.listed.remove(&8);
        } else {
            fleet.listed.remove(&8);
            fleet.run(12);
            fleet.stop(8);
        }
        fleet.run(60);
        // The API lists the host as soon as it is created. Its node starts later.
        fleet.listed.insert(9);
        fleet.run(25);
        fleet.start(9);
        fleet.run(120);
        let (newcomer, old) = fleet.nodes.split_last().unwrap();
        let report = fleet.report();
        for (i, world) in old {
            assert_eq!(world.links.len(), 7, "{report}");
            let count = |like: fn(&Event) -> bool| world.count(like);
            let lost = count(|e| matches!(e, Event::Lost { .. }));
            assert_eq!(lost, usize::from(stopped_first), "{report}");
            assert_eq!(count(|e| matches!(e, Event::Forgotten { .. })), 1);
            assert_eq!(count(|e| matches!(e, Event::Connected { .. })), 1);
            assert_eq!(count(|e| matches!(e, Event::Listed { .. })), 2);
            assert_eq!(world.said.len(), 4 + lost, "n{i}:\n{report}");
            let warnings = count(Event::is_warning);
            assert_eq!(warnings, lost, "n{i}:\n{report}");
        }
        assert_eq!(newcomer.1.count(Event::is_warning), 0, "{report}");
    }
}

#[test]
fn a_crashed_peer_that_stays_listed_is_a_warning_with_the_reason() {
    let mut fleet = Fleet::new(4);
    fleet.clear_events();
    fleet.stop(4);
    fleet.run(120);
    for (_, world) in &fleet.nodes {
        let why = |e: &Event| matches!(e, Event::CannotConnect { .. });
        assert_eq!(world.count(why), 1, "{}", fleet.report());
    }
}

#[test]
fn a_crashed_peer_is_reported_after_most_of_a_minute() {
    let mut fleet = Fleet::new(2);
    fleet.stop(2);
    let why = |e: &Event| matches!(e, Event::CannotConnect { .. });
    fleet.run(35);
    assert_eq!(fleet.nodes[0].1.count(why), 0, "{}", fleet.report());
    fleet.run(15);
    assert_eq!(fleet.nodes[0].1.count(why), 1, "{}", fleet.report());
}
