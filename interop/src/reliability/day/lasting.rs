//! Names the faults that only a restart ends.

use std::collections::BTreeSet;

use crate::reliability::impact::singletons;
use crate::reliability::{Event, Kind};

/// Names two singletons or a missing link among these hosts, at the end of `events`. A link to a dead
/// host is neither.
pub(super) fn split_or_duplicate(events: &[Event], hosts: &BTreeSet<u8>) -> Option<String> {
    let holders = &singletons(events) & hosts;
    if holders.len() > 1 {
        return Some(format!("singletons still run on {holders:?}"));
    }
    let (host, peer) = missing_link(events, hosts)?;
    Some(format!("host {host} still has no link to {peer}"))
}

fn missing_link(events: &[Event], hosts: &BTreeSet<u8>) -> Option<(u8, u8)> {
    let mut pairs = hosts
        .iter()
        .flat_map(|a| hosts.iter().map(move |b| (*a, *b)));
    pairs.find(|&(a, b)| a != b && !is_linked(events, a, b))
}

fn is_linked(events: &[Event], host: u8, peer: u8) -> bool {
    let mut own = events.iter().rev().filter(|it| it.on == host);
    own.find_map(|it| match it.kind {
        Kind::Up(other) if other == peer => Some(true),
        Kind::Down(other, _) if other == peer => Some(false),
        Kind::Start => Some(false),
        _ => None,
    }) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_and_missing_link_are_lasting_and_a_link_to_a_dead_host_is_not() {
        let after = |last: Kind| {
            let events = [
                (1, Kind::Singleton(true)),
                (1, Kind::Up(2)),
                (2, Kind::Up(1)),
                (2, last),
            ];
            let events = events.map(|(on, kind)| Event { at: 0, on, kind });
            split_or_duplicate(&events, &[1, 2].into())
        };
        assert_eq!(after(Kind::Up(3)), None);
        assert_eq!(
            after(Kind::Singleton(true)).unwrap(),
            "singletons still run on {1, 2}"
        );
        for end in [Kind::Start, Kind::Down(1, "disconnect".to_owned())] {
            assert_eq!(after(end).unwrap(), "host 2 still has no link to 1");
        }
    }
}
