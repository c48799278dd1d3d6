//! Finds the surprises in the records of one step. Times are milliseconds since 1970.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chrono::DateTime;

use super::Network;
use super::script::{self, Action, Cue, LATE, Step};
use crate::reliability::service::STALL;
use crate::reliability::{Break, Event, Kind, Source, name, wrongful};

/// A kind of surprise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Surprise {
    /// A singleton started while another one ran.
    SecondSingleton,
    /// A link between healthy nodes ended.
    Nodedown,
    /// No singleton ran for too long after a host had gone.
    NoSingleton,
    /// A boot ended without a peer that ran and could be reached.
    BootWithoutPeer,
    /// A warning or an alarm that the step doesn't justify.
    Warning,
    /// Afterwards the cluster wasn't whole, a dead host was linked, the `global` tables differed,
    /// or `doctor` failed.
    Unsettled,
    /// A singleton of a Rust service ran, and answered nobody for 2 s.
    Stall,
    /// A call found a booting member without its worker, although its peers wait for its child.
    NoWorker,
}

/// What happened in one step.
pub(super) struct Timeline<'a> {
    pub(super) step: &'a Step,
    pub(super) source: Source,
    pub(super) network: Network,
    /// Whether running nodes dial a listed peer before its child.
    pub(super) dials_early: bool,
    /// Whether a node passes its health check only after its boot.
    pub(super) opens_port_late: bool,
    pub(super) window: Range<u64>,
    pub(super) actions: &'a [(u64, Cue)],
    /// Those of the whole day.
    pub(super) events: &'a [Event],
    /// The hosts that have vanished or were deleted on this day.
    pub(super) crashed: &'a [u8],
    pub(super) breaks: &'a [Break],
    pub(super) warnings: &'a [(u8, String)],
}

impl Timeline<'_> {
    /// Each surprise, with its facts.
    pub(super) fn surprises(&self) -> Vec<(Surprise, String)> {
        let mut found = self.of_singletons();
        found.extend(self.of_boots());
        // No port is open yet, so each node starts alone. That is a known limit.
        if self.opens_port_late && self.step.events.contains(&script::Event::DeployTogether) {
            found.clear();
        }
        found.extend(self.of_calls());

        let lost = wrongful(self.events, self.breaks).into_iter();
        let lost = lost.filter(|event| self.window.contains(&event.at));
        found.extend(lost.map(|event| (Surprise::Nodedown, format!("{event:?}"))));

        for Event { at, on, kind } in self.events {
            if let (Kind::Stalled(millis), true) = (kind, self.window.contains(at))
                && *millis >= self.blocked(*on) + STALL.as_millis() as u64
            {
                found.push((Surprise::Stall, format!("on host {on} for {millis} ms")));
            }
        }

        for (host, line) in self.warnings {
            let logged = logged_at(line);
            let mut earlier = self.actions.iter().filter(|(at, _)| *at <= logged);
            if !earlier.any(|(_, cue)| justifies(cue, *host, line))
                && !self.is_about_dead_host(line, logged)
            {
                found.push((Surprise::Warning, format!("host {host}: {line}")));
            }
        }
        found
    }

    fn of_singletons(&self) -> Vec<(Surprise, String)> {
        let mut found = Vec::new();
        let (mut running, mut holders) = (BTreeSet::new(), BTreeSet::new());
        let mut last_end = 0;
        for &Event { at, on, ref kind } in self.events {
            match kind {
                Kind::Responds(true) => running.extend([on]),
                Kind::Responds(false) => running.retain(|it| *it != on),
                _ => {}
            }

            match kind {
                Kind::Singleton(true) if running.contains(&on) => {
                    if self.window.contains(&at) && holders.is_empty() {
                        found.extend(self.of_gap(last_end..at));
                    } else if self.window.contains(&at) {
                        let facts = format!("at {at} on host {on}, beside {holders:?}");
                        found.push((Surprise::SecondSingleton, facts));
                    }
                    holders.insert(on);
                }
                Kind::Singleton(false) | Kind::Responds(false) if holders.remove(&on) => {
                    last_end = at
                }
                _ => {}
            }
        }

        if holders.is_empty() {
            found.extend(self.of_gap(last_end..self.window.end));
        }
        found
    }

    /// Judges a time without a singleton, from the last loss of a host before its end.
    fn of_gap(&self, gap: Range<u64>) -> Option<(Surprise, String)> {
        let earlier = self.actions.iter().rev().filter(|(at, _)| *at < gap.end);
        let mut losses = earlier
            .filter_map(|(at, cue)| Some((*at, self.source.drop_limit(cue.action, self.network)?)));
        let (lost, limit) = losses.next()?;

        let began = gap.start.max(lost);
        let late = self
            .actions
            .iter()
            .filter(|it| Some(it.1) == self.step.late);
        let late = late.map(|(at, _)| at - LATE..*at);
        let delays = self.blips().map(|(_, time)| time).chain(late);
        let delays = delays.filter(|it| it.start < gap.end && began < it.end);
        let delay: u64 = delays.map(|it| it.end - it.start).sum();

        let (lasted, limit) = (gap.end - began, limit + delay);
        (lasted > limit).then(|| {
            (
                Surprise::NoSingleton,
                format!("for {lasted} ms, of {limit}"),
            )
        })
    }

    /// A peer counts if its own boot had ended when this one began, and it stayed listed. No source
    /// shows a pod that drains, and `global` connects it a moment later. The same holds for a Droplet
    /// whose port is not open yet.
    fn of_boots(&self) -> Vec<(Surprise, String)> {
        let mut found = Vec::new();
        let (mut booted, mut listed) = (BTreeSet::new(), BTreeSet::new());
        let mut links = BTreeSet::new();
        let mut boots = BTreeMap::new();
        for &Event { at, on, ref kind } in self.events {
            match kind {
                Kind::Start => links.retain(|(host, _)| *host != on),
                Kind::Up(peer) => links.extend([(on, *peer)]),
                Kind::Down(peer, _) => links.retain(|it| *it != (on, *peer)),
                Kind::Waits => boots.extend([(on, (at, &booted & &listed))]),
                Kind::Listed(true) => listed.extend([on]),
                Kind::Listed(false) | Kind::Responds(false) => {
                    booted.remove(&on);
                    for (_, peers) in boots.values_mut() {
                        peers.remove(&on);
                    }
                }
                Kind::Listens => booted.extend([on]),
                Kind::Booted => {
                    booted.extend((self.source != Source::Api).then_some(on));
                    let (began, mut peers) = boots.remove(&on).unwrap_or_default();
                    for (host, blip) in self.blips() {
                        peers.retain(|it| *it != host || blip.end < began || at < blip.start);
                    }
                    peers.retain(|peer| !links.contains(&(on, *peer)));
                    if self.window.contains(&at) && !peers.is_empty() {
                        let facts = format!("host {on} lacks {peers:?} after {} ms", at - began);
                        found.push((Surprise::BootWithoutPeer, facts));
                    }
                }
                _ => {}
            }
        }
        found
    }

    /// Under a fixed list a library dials all hosts at its own start, also those that boot.
    fn of_calls(&self) -> Vec<(Surprise, String)> {
        let (mut dialled, mut failed) = (BTreeSet::new(), BTreeMap::<_, usize>::new());
        let mut dialling = BTreeSet::new();
        for event in self.events.iter().filter(|it| self.window.contains(&it.at)) {
            match event.kind {
                Kind::Waits if self.source == Source::Fixed => dialling.extend([event.on]),
                Kind::Booted => dialling.retain(|it| *it != event.on),
                Kind::Up(peer) if dialling.contains(&event.on) => dialled.extend([peer]),
                Kind::Responds(false) => dialled.retain(|it| *it != event.on),
                Kind::NoWorker(peer) if !self.dials_early && !dialled.contains(&peer) => {
                    *failed.entry(peer).or_default() += 1;
                }
                _ => {}
            }
        }
        let facts = failed
            .iter()
            .map(|(host, calls)| format!("{calls} calls to host {host}"));
        facts.map(|it| (Surprise::NoWorker, it)).collect()
    }

    /// Without a platform a dead host stays listed, also in later steps. A fixed list even keeps
    /// one that has stopped in order.
    fn is_about_dead_host(&self, line: &str, logged: u64) -> bool {
        let host = first_host(line);
        let mut own = self.events.iter().rev().filter(|it| Some(it.on) == host);
        let last = own.find(|it| matches!(it.kind, Kind::Responds(_)));
        let is_dead = last.is_some_and(|it| it.kind == Kind::Responds(false) && it.at <= logged);
        let has_crashed = self.crashed.iter().any(|it| Some(*it) == host);
        match self.source {
            Source::Fixed if line.contains("cannot connect") => is_dead,
            source => {
                !source.is_platform()
                    && is_dead
                    && has_crashed
                    && SILENCE.iter().any(|it| line.contains(it))
            }
        }
    }

    /// For how many milliseconds the step blocks the program on this host.
    fn blocked(&self, host: u8) -> u64 {
        let millis = self.actions.iter().map(|(_, cue)| match cue.action {
            Action::Block(millis) if cue.host == host => millis,
            _ => 0,
        });
        millis.sum()
    }

    fn blips(&self) -> impl Iterator<Item = (u8, Range<u64>)> {
        self.actions
            .iter()
            .filter_map(|(at, cue)| match cue.action {
                Action::Blip(millis) => Some((cue.host, *at..at + millis)),
                _ => None,
            })
    }
}

/// The time at the start of a log line.
fn logged_at(line: &str) -> u64 {
    let word = line.split(' ').next();
    let time = word.and_then(|it| DateTime::parse_from_rfc3339(it).ok());
    time.map_or(0, |it| it.timestamp_millis().cast_unsigned())
}

/// The host of the first address in a line.
pub(super) fn first_host(line: &str) -> Option<u8> {
    let (_, rest) = line.split_once("10.20.0.")?;
    rest.split(|it: char| !it.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// What an agent says in an outage of its source. The last two are those of Gossip.
const SOURCE_FAILS: [&str; 3] = [
    "the last good answer stands",
    "is left out: no heartbeat",
    "no other node is heard",
];

/// What an agent says about a dead host that stays listed for a while.
const SILENCE: [&str; 3] = [
    "cannot connect",
    "alarm (link_stalled)",
    "is left out: no heartbeat",
];

/// How the package and a Rust node say that a boot goes on without the peers.
const LATE_BOOT: [&str; 3] = [
    "the application starts anyway",
    "the boot goes on unless a singleton holds it",
    "the program goes on",
];

/// Whether this action justifies a later warning on host `on`. A warning that is missing here is a
/// surprise: fix the product, and don't add it.
fn justifies(cue: &Cue, on: u8, line: &str) -> bool {
    let names_host = line.split(' ').any(|word| word == name(cue.host));
    let is_loss = names_host && line.contains("connection lost");
    let blames_dead_host = line.contains("a member's host has just died");
    match cue.action {
        // In the laboratory a host's processes outlive its network for a moment.
        Action::Vanish | Action::Delete if on == cue.host => {
            line.contains("the network is unreachable")
        }
        Action::Kill => is_loss,
        Action::Vanish => is_loss || blames_dead_host,
        Action::Delete => {
            is_loss || blames_dead_host || names_host && line.contains("cannot connect")
        }
        Action::KillAgent => on == cue.host && line.contains("the agent has ended"),
        Action::Servfail => on == cue.host && line.contains("SERVFAIL"),
        Action::BeginOutage => SOURCE_FAILS.iter().any(|it| line.contains(it)),
        Action::Blip(_) => LATE_BOOT.iter().any(|words| line.contains(words)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hosts 1 and 2 have booted, and 1 has the singleton. The step begins at 1000 with these
    /// actions on host 1.
    fn judge(actions: &[Action], more: &[(u64, u8, Kind)], warning: &str) -> Vec<Surprise> {
        judge_in(Source::Dns, Network::Lan, actions, more, warning)
    }

    fn judge_in(
        source: Source,
        network: Network,
        actions: &[Action],
        more: &[(u64, u8, Kind)],
        warning: &str,
    ) -> Vec<Surprise> {
        let boot =
            |on| [Kind::Listed(true), Kind::Responds(true), Kind::Booted].map(|it| (0, on, it));
        let events = [
            &boot(1),
            &boot(2),
            &[(0, 1, Kind::Singleton(true))][..],
            more,
        ]
        .concat();
        let events = events
            .into_iter()
            .map(|(at, on, kind)| Event { at, on, kind });
        let cue = |&action| Cue {
            after: None,
            millis: 0,
            host: 1,
            action,
        };
        let step = Step {
            cues: actions.iter().map(cue).collect(),
            ..Step::default()
        };
        let timeline = Timeline {
            step: &step,
            source,
            network,
            dials_early: false,
            opens_port_late: source == Source::Api,
            window: 1000..30_000,
            actions: &Vec::from_iter(step.cues.iter().map(|cue| (1000, *cue))),
            events: &Vec::from_iter(events),
            crashed: &[],
            breaks: &[],
            warnings: &Vec::from_iter(
                warning
                    .lines()
                    .map(|line| (2, format!("1970-01-01T00:00:02Z {line}"))),
            ),
        };
        timeline.surprises().into_iter().map(|it| it.0).collect()
    }

    #[test]
    fn singleton_just_past_its_limit_is_a_surprise() {
        for (network, action, ms, expected) in [
            (
                Network::Regions,
                Action::Vanish,
                13_001,
                Surprise::NoSingleton,
            ),
            (
                Network::Regions,
                Action::Delete,
                7001,
                Surprise::NoSingleton,
            ),
            (Network::Lan, Action::Vanish, 13_001, Surprise::NoSingleton),
        ] {
            let events = [
                (1000, 1, Kind::Responds(false)),
                (1000 + ms, 2, Kind::Singleton(true)),
            ];
            assert_eq!(
                judge_in(Source::Dns, network, &[action], &events, ""),
                [expected]
            );
        }
    }

    #[test]
    fn time_without_a_singleton_has_the_limit_of_its_event() {
        for (actions, limit) in [
            (&[Action::Delete][..], 5000),
            (&[Action::Delete, Action::Blip(2000)], 7000),
            (&[Action::Vanish], 13_000),
        ] {
            let gap = |ms: u64| {
                [
                    (1000, 1, Kind::Responds(false)),
                    (1000 + ms, 2, Kind::Singleton(true)),
                ]
            };
            assert_eq!(judge(actions, &gap(limit), ""), []);
            assert_eq!(judge(actions, &gap(limit + 1), ""), [Surprise::NoSingleton]);
            assert_eq!(judge(actions, &gap(0)[..1], ""), [Surprise::NoSingleton]);
        }
    }

    #[test]
    fn second_singleton_and_lost_link_are_surprises() {
        let events = [
            (2000, 2, Kind::Down(1, String::new())),
            (2001, 2, Kind::Singleton(true)),
        ];
        assert_eq!(
            judge(&[], &events, ""),
            [Surprise::SecondSingleton, Surprise::Nodedown]
        );
    }

    #[test]
    fn call_without_a_worker_counts_except_after_the_first_dials_of_a_fixed_list() {
        let events = [
            (1500, 2, Kind::Waits),
            (1600, 2, Kind::Up(3)),
            (1700, 1, Kind::NoWorker(3)),
        ];
        for (source, events, count) in [
            (Source::Dns, &events[1..], 1),
            (Source::Fixed, &events[1..], 1),
            (Source::Fixed, &events[..], 0),
            (Source::Gossip, &events[..], 1),
        ] {
            let found = judge_in(source, Network::Lan, &[], events, "");
            assert_eq!(found, vec![Surprise::NoWorker; count], "{source:?}");
        }
    }

    #[test]
    fn failed_dial_under_a_fixed_list_is_justified_only_if_the_host_stays_dead() {
        let line = format!("cannot connect (timeout) · {}", name(3));
        let events = [
            (500, 3, Kind::Responds(false)),
            (9000, 3, Kind::Responds(true)),
        ];
        let judge = |events| judge_in(Source::Fixed, Network::Lan, &[], events, &line);
        assert_eq!(judge(&events[..1]), []);
        assert_eq!(judge(&events), [Surprise::Warning]);
    }

    #[test]
    fn stall_counts_in_its_own_step() {
        let stall = |at| [(at, 1, Kind::Stalled(2500))];
        assert_eq!(judge(&[], &stall(4000), ""), [Surprise::Stall]);
        assert_eq!(judge(&[], &stall(500), ""), []);
        assert_eq!(judge(&[Action::Block(2400)], &stall(4000), ""), []);
    }

    #[test]
    fn boot_needs_each_peer_that_can_be_reached() {
        let boot = [
            (1500, 3, Kind::Waits),
            (1600, 3, Kind::Up(2)),
            (1700, 3, Kind::Booted),
        ];
        assert_eq!(judge(&[], &boot, ""), [Surprise::BootWithoutPeer]);
        assert_eq!(judge(&[Action::Blip(1000)], &boot, ""), []);
    }

    #[test]
    fn warning_is_justified_only_by_its_own_host_and_action() {
        let lost = |host| format!("connection lost: connection_closed · {}", name(host));
        assert_eq!(judge(&[Action::Kill], &[], &lost(1)), []);
        assert_eq!(judge(&[Action::Kill], &[], &lost(11)), [Surprise::Warning]);
        assert_eq!(judge(&[Action::Stop], &[], &lost(1)), [Surprise::Warning]);
    }
}
