//! The figures of time: node-seconds apart, and how long an arriving node waits for a `global`
//! name.
//!
//! Events are in the order of their times, and times are milliseconds since 1970.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use super::record::{Event, Kind};

/// How long an arriving node waited for a `global` name. Every `Never` is greater than every
/// `Seen`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// It saw one after this time.
    Seen(Duration),
    /// It had seen none when it stopped, or the trial ended, after this time.
    Never(Duration),
}

/// The sum over `window` of [`apart_at`].
pub(super) fn node_seconds_apart(events: &[Event], window: Range<u64>) -> Duration {
    let mut fleet = Fleet::default();
    let (mut sum, mut counted) = (0, window.start);
    for event in events.iter().take_while(|event| event.at < window.end) {
        if event.at > counted {
            sum += fleet.apart() as u64 * (event.at - counted);
            counted = event.at;
        }
        fleet.apply(event);
    }
    Duration::from_millis(sum + fleet.apart() as u64 * (window.end - counted))
}

/// The number of listed nodes that live and respond, less the size of the largest full mesh among
/// them.
pub(super) fn apart_at(events: &[Event], at: u64) -> usize {
    let mut fleet = Fleet::default();
    for event in events.iter().take_while(|event| event.at < at) {
        fleet.apply(event);
    }
    fleet.apart()
}

/// The longest wait of an arriving node in a trial that lasted until `end`; `None` when no node
/// arrived.
pub(super) fn longest_wait(events: &[Event], end: u64) -> Option<Wait> {
    let arrivals = events.iter().enumerate();
    let arrivals = arrivals.filter(|(_, event)| event.kind == Kind::Waits);
    let waits = arrivals.map(|(index, arrival)| {
        let since = |at: u64| Duration::from_millis(at.saturating_sub(arrival.at));
        let mut later = events[index..]
            .iter()
            .filter(|event| event.on == arrival.on);
        let wait = later.find_map(|event| match event.kind {
            Kind::Name => Some(Wait::Seen(since(event.at))),
            Kind::Responds(false) => Some(Wait::Never(since(event.at))),
            _ => None,
        });
        wait.unwrap_or_else(|| Wait::Never(since(end)))
    });
    waits.max()
}

/// The nodes and their links in one moment.
#[derive(Default)]
struct Fleet {
    listed: BTreeSet<u8>,
    responding: BTreeSet<u8>,
    /// The first node has the second one in `nodes()`.
    sees: BTreeSet<(u8, u8)>,
}

impl Fleet {
    fn apply(&mut self, event: &Event) {
        let on = event.on;
        match event.kind {
            Kind::Start => self.sees.retain(|(node, _)| *node != on),
            Kind::Up(other) => set(&mut self.sees, (on, other), true),
            Kind::Down(other, _) => set(&mut self.sees, (on, other), false),
            Kind::Listed(listed) => set(&mut self.listed, on, listed),
            Kind::Responds(responds) => set(&mut self.responding, on, responds),
            Kind::Booted
            | Kind::Listens
            | Kind::Name
            | Kind::NoWorker(_)
            | Kind::Singleton(_)
            | Kind::Stalled(_)
            | Kind::Waits => {}
        }
    }

    fn apart(&self) -> usize {
        let nodes: Vec<u8> = self
            .listed
            .intersection(&self.responding)
            .copied()
            .collect();
        nodes.len() - self.largest_mesh(0, &nodes, 0)
    }

    /// The size of the largest full mesh of `chosen` nodes and some of `candidates`, or `best` if
    /// that is more. Each candidate is connected to all chosen nodes.
    fn largest_mesh(&self, chosen: usize, mut candidates: &[u8], best: usize) -> usize {
        let mut best = best.max(chosen);
        while let [node, rest @ ..] = candidates {
            if chosen + candidates.len() <= best {
                break;
            }
            let linked = rest
                .iter()
                .copied()
                .filter(|other| self.linked(*node, *other));
            best = self.largest_mesh(chosen + 1, &linked.collect::<Vec<_>>(), best);
            candidates = rest;
        }
        best
    }

    fn linked(&self, one: u8, other: u8) -> bool {
        self.sees.contains(&(one, other)) && self.sees.contains(&(other, one))
    }
}

fn set<T: Ord>(set: &mut BTreeSet<T>, item: T, present: bool) {
    if present {
        set.insert(item);
    } else {
        set.remove(&item);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn event(at: u64, on: u8, kind: Kind) -> Event {
        Event { at, on, kind }
    }

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Nodes 1 to `nodes` are listed and respond from time 0 on, with these links.
    fn fleet(nodes: u8, links: &[(u8, u8)]) -> Vec<Event> {
        let nodes = (1..=nodes)
            .flat_map(|n| [Kind::Listed(true), Kind::Responds(true)].map(|kind| event(0, n, kind)));
        nodes
            .chain(links.iter().flat_map(|pair| link(0, *pair)))
            .collect()
    }

    fn link(at: u64, (one, other): (u8, u8)) -> [Event; 2] {
        [
            event(at, one, Kind::Up(other)),
            event(at, other, Kind::Up(one)),
        ]
    }

    #[test]
    fn nodes_outside_the_largest_full_mesh_are_apart() {
        let apart = |nodes, links: &[(u8, u8)]| apart_at(&fleet(nodes, links), 1);
        assert_eq!(apart(0, &[]), 0);
        assert_eq!(apart(3, &[]), 2);
        assert_eq!(apart(3, &[(1, 2), (1, 3), (2, 3)]), 0);
        assert_eq!(apart(4, &[(1, 2), (1, 3), (1, 4)]), 2, "a star is no mesh");
        assert_eq!(apart(5, &[(1, 2), (3, 4), (3, 5), (4, 5)]), 2);
    }

    #[test]
    fn link_counts_only_while_both_ends_have_it() {
        let mut events = fleet(2, &[(1, 2)]);
        events.push(event(10, 2, Kind::Down(1, String::new())));
        events.push(event(20, 2, Kind::Up(1)));
        events.push(event(30, 2, Kind::Start));
        assert_eq!(
            [5, 15, 25, 35].map(|at| apart_at(&events, at)),
            [0, 1, 0, 1]
        );
    }

    #[test]
    fn unlisted_and_silent_nodes_are_not_apart() {
        let mut events = fleet(4, &[(1, 2)]);
        events.push(event(1000, 3, Kind::Listed(false)));
        events.push(event(3000, 4, Kind::Responds(false)));
        assert_eq!(node_seconds_apart(&events, 0..9000), ms(2 * 1000 + 2000));
    }

    #[test]
    fn node_seconds_are_summed_within_the_window() {
        let mut events = fleet(3, &[]);
        events.extend(link(2000, (1, 2)));
        events.extend(link(5000, (1, 3)));
        events.extend(link(6000, (2, 3)));
        assert_eq!(node_seconds_apart(&events, 0..9000), ms(2 * 2000 + 4000));
        assert_eq!(node_seconds_apart(&events, 1500..3000), ms(2 * 500 + 1000));
        assert_eq!(node_seconds_apart(&events, 7000..9000), ms(0));
    }

    #[test]
    fn slowest_arrival_gives_the_wait_for_a_name() {
        assert_eq!(longest_wait(&fleet(2, &[]), 900), None);
        let mut events = vec![
            event(100, 4, Kind::Waits),
            event(200, 5, Kind::Waits),
            event(250, 5, Kind::Name),
            event(400, 4, Kind::Name),
        ];
        assert_eq!(longest_wait(&events, 900), Some(Wait::Seen(ms(300))));
        events.push(event(800, 6, Kind::Waits));
        assert_eq!(longest_wait(&events, 900), Some(Wait::Never(ms(100))));
    }

    #[test]
    fn name_after_a_restart_does_not_end_the_earlier_wait() {
        let events = [
            event(100, 4, Kind::Waits),
            event(300, 4, Kind::Responds(false)),
            event(400, 4, Kind::Waits),
            event(450, 4, Kind::Name),
        ];
        assert_eq!(longest_wait(&events, 900), Some(Wait::Never(ms(200))));
    }
}
