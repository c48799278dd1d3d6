//! The figures of `small_app.erl`: what a fault did to its singleton and its broadcasts.
//!
//! Events are in the order of their times, and times are milliseconds since 1970.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use super::record::{Break, Broadcast, Event, Kind};

/// A broadcast is due only if both nodes, their path and the trial last this many milliseconds
/// more.
const IN_FLIGHT: u64 = 1000;

/// What a fault cost the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Impact {
    /// How often a singleton started while another one ran.
    pub second_starts: usize,
    /// The time with two singletons or more.
    pub with_two: Duration,
    /// The time without a singleton.
    pub with_none: Duration,
    /// The broadcasts between running applications that reach each other, once for each receiver.
    pub due: usize,
    /// How many of those never arrived.
    pub lost: usize,
}

impl Impact {
    /// The figures within `window`. `received` has each host's broadcasts, including its own.
    pub(super) fn of(
        events: &[Event],
        breaks: &[Break],
        received: &BTreeMap<u8, BTreeSet<Broadcast>>,
        window: &Range<u64>,
    ) -> Self {
        let mut impact = Self::default();
        impact.count_singletons(events, window);

        let sent = BTreeSet::from_iter(received.values().flatten());
        for start in events.iter().filter(|event| event.kind == Kind::Name) {
            let running = start.at.max(window.start)..window.end.saturating_sub(IN_FLIGHT);
            for broadcast in &sent {
                let Broadcast { at, from } = **broadcast;
                let is_broken = |it: &Break| it.ended(from, start.on, at, at + IN_FLIGHT);
                if from != start.on && running.contains(&at) && !breaks.iter().any(is_broken) {
                    impact.due += 1;
                    impact.lost += usize::from(!received[&start.on].contains(broadcast));
                }
            }
        }
        impact
    }

    fn count_singletons(&mut self, events: &[Event], window: &Range<u64>) {
        let mut hosts = BTreeSet::new();
        let mut counted = window.start;
        for event in events.iter().take_while(|event| event.at < window.end) {
            if event.at >= window.start {
                self.add_time(hosts.len(), event.at - counted);
                counted = event.at;

                let is_second = event.kind == Kind::Singleton(true) && !hosts.is_empty();
                self.second_starts += usize::from(is_second);
            }
            apply(&mut hosts, event);
        }
        self.add_time(hosts.len(), window.end - counted);
    }

    fn add_time(&mut self, singletons: usize, millis: u64) {
        match singletons {
            0 => self.with_none += Duration::from_millis(millis),
            1 => {}
            _ => self.with_two += Duration::from_millis(millis),
        }
    }
}

/// The hosts that run a singleton after these events.
pub(super) fn singletons(events: &[Event]) -> BTreeSet<u8> {
    let mut hosts = BTreeSet::new();
    for event in events {
        apply(&mut hosts, event);
    }
    hosts
}

fn apply(hosts: &mut BTreeSet<u8>, event: &Event) {
    match event.kind {
        Kind::Singleton(true) => hosts.insert(event.on),
        // A node may still take the singleton over when its stop has been ordered.
        Kind::Singleton(false) | Kind::Responds(false) | Kind::Start => hosts.remove(&event.on),
        _ => false,
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event((at, on, kind): (u64, u8, Kind)) -> Event {
        Event { at, on, kind }
    }

    #[test]
    fn singleton_of_a_stopping_node_does_not_outlive_its_restart() {
        let events = [Kind::Responds(false), Kind::Singleton(true), Kind::Start];
        assert_eq!(singletons(&events.map(|it| event((0, 1, it)))), [].into());
    }

    #[test]
    fn singleton_that_moves_from_a_dead_node_is_no_second_start() {
        let events = [
            (0, 1, Kind::Singleton(true)),
            (10, 2, Kind::Singleton(true)),
            (20, 2, Kind::Singleton(false)),
            (200, 3, Kind::Singleton(true)),
            (230, 3, Kind::Singleton(false)),
            (300, 1, Kind::Responds(false)),
            (700, 2, Kind::Singleton(true)),
        ];
        let expected = Impact {
            second_starts: 1,
            with_two: Duration::from_millis(30),
            with_none: Duration::from_millis(400),
            ..Impact::default()
        };
        let impact = Impact::of(&events.map(event), &[], &BTreeMap::new(), &(100..900));
        assert_eq!(impact, expected);
    }

    #[test]
    fn broadcast_is_lost_only_between_running_applications_that_reach_each_other() {
        let events = [(0, 1, Kind::Name), (1000, 2, Kind::Name)].map(event);
        let path = Break {
            one: 1,
            other: Some(2),
            from: 5000,
            until: Some(6000),
        };
        let sent = [500, 2000, 3000, 4500, 5500, 7000, 8500].map(|at| Broadcast { at, from: 1 });
        let received = BTreeMap::from([(1, sent.into()), (2, [sent[1]].into())]);

        let impact = Impact::of(&events, &[path], &received, &(0..9000));
        assert_eq!((impact.lost, impact.due), (2, 3));
    }
}
