//! Names the faults that only a restart ends, and tells OTP's known one from the others.

use std::collections::BTreeSet;

use super::surprises::{LATE_BOOT, logged_at};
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

/// Describes OTP's fault 4 (ADR 18), if that is all that is wrong at the end of `events`. The singleton's
/// node has restarted, and its boot has warned while the other holder was linked to a `crashed` host.
pub(super) fn overwritten_name(
    events: &[Event],
    hosts: &BTreeSet<u8>,
    crashed: &[u8],
    warnings: &[(u8, String)],
) -> Option<String> {
    let holders = &singletons(events) & hosts;
    if holders.len() != 2 || missing_link(events, hosts).is_some() {
        return None;
    }

    warnings.iter().find_map(|(host, line)| {
        let warned = logged_at(line);
        let before = &events[..events.partition_point(|it| it.at <= warned)];
        let end_of = |host| {
            let is_end = |it: &Event| it.on == host && it.kind == Kind::Responds(false);
            before.iter().rposition(is_end)
        };
        let other = *holders.iter().find(|it| *it != host)?;
        let is_dead_link = |it: &&u8| end_of(**it).is_some() && is_linked(before, other, **it);
        let dead = crashed.iter().find(is_dead_link)?;

        let is_that_fault = LATE_BOOT.iter().any(|words| line.contains(words))
            && holders.contains(host)
            && singletons(&before[..end_of(*host)?]).contains(host)
            && !singletons(before).contains(&other);
        is_that_fault.then(|| {
            format!(
                "OTP's fault 4, a known limit: the singleton's node on host {host} restarted while host {other} \
                 was linked to the dead host {dead}, and both run a singleton"
            )
        })
    })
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

    const WARNING: &str = "1970-01-01T00:00:08Z the application starts anyway";

    /// Host 2 dies, and the singleton's node on host 1 restarts. `more` has seconds.
    fn is_known(more: &[(u64, u8, Kind)], warning: (u8, &str)) -> bool {
        let fault = [
            (0, 1, Kind::Singleton(true)),
            (0, 3, Kind::Up(2)),
            (1, 2, Kind::Responds(false)),
            (2, 1, Kind::Responds(false)),
            (3, 1, Kind::Start),
            (4, 1, Kind::Up(3)),
            (4, 3, Kind::Up(1)),
            (9, 1, Kind::Singleton(true)),
            (30, 3, down(2)),
            (31, 3, Kind::Singleton(true)),
        ];
        let all = fault.iter().chain(more).cloned();
        let mut events = Vec::from_iter(all.map(|(at, on, kind)| Event {
            at: at * 1000,
            on,
            kind,
        }));
        events.sort_by_key(|it| it.at);
        let warnings = [(warning.0, warning.1.to_owned())];
        overwritten_name(&events, &[1, 3].into(), &[2], &warnings).is_some()
    }

    fn down(peer: u8) -> Kind {
        Kind::Down(peer, String::new())
    }

    #[test]
    fn duplicate_is_otps_fault_only_with_each_of_its_signs() {
        assert!(is_known(&[], (1, WARNING)));
        assert!(!is_known(&[], (3, WARNING)));
        assert!(!is_known(&[], (1, "1970-01-01T00:00:08Z cannot connect")));
        for (why, event) in [
            ("the dead link had ended", (5, 3, down(2))),
            ("it had no singleton", (1, 1, Kind::Singleton(false))),
            ("the other one was first", (5, 3, Kind::Singleton(true))),
            ("a link is missing too", (40, 3, down(1))),
            ("the duplicate has ended", (40, 3, Kind::Singleton(false))),
        ] {
            assert!(!is_known(&[event], (1, WARNING)), "{why}");
        }
    }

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
