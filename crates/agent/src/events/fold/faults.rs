//! The faults that lines of the log report, and the records that show their end.

use std::collections::BTreeMap;

use trunkline_cluster::phrases::{
    BROKEN, CANNOT_CONNECT, DUPLICATE, DUPLICATE_OVER, EFFECTS, HELD_BACK, REPAIRED, RIGHT_AGAIN,
    UNREADY, fault,
};

use super::end::End;
use super::paths::{Pair, pair, pairs};
use super::{All, Seen, words};
use crate::events::record::{Kind, NOTE_OVER, TOPOLOGY_REMOVED};

/// A restarted agent reports a fault that lasts within this time.
const REPORTED_AGAIN: u64 = 300_000;

const BACK: &str = "back";
const OVER: &str = "over";
const UNLISTED: &str = "no longer listed";
const LISTED: &str = "listed again";

/// A state that lasts until a record shows otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault<'a> {
    /// The reporter has no link to this peer.
    Unlinked(&'a str),
    Path(Pair<'a>),
    /// This visible node is not listed, and a member can't connect to it.
    Guest(&'a str),
    Duplicate(&'a str),
    Source(&'a str),
    /// The answers of this topology can't be right.
    Answers(&'a str),
    /// Many nodes of this topology went missing at once.
    Missing(&'a str),
    /// The answers of a source have the note in this line.
    Note(&'a str),
    /// `PEER (TOPOLOGY)` fails its health check.
    Health(&'a str),
    /// This peer is connected, and no longer listed.
    Unlisted(&'a str),
    /// This topology no longer lists the reporter.
    OwnListing(&'a str),
    /// An operator has drained the reporter, or taken it out.
    TakenOut,
    /// The reporter has left, and this peer is connected again.
    Relinked(&'a str),
    /// The code and the peer.
    Alarm(&'a str, &'a str),
    Detached,
    /// A warning that this version doesn't know.
    Unknown(&'a str),
}

/// The parts of `what · where · what to do`.
#[derive(Clone, Copy)]
pub(super) struct Line<'a> {
    pub(super) what: &'a str,
    pub(super) place: &'a str,
    pub(super) fix: &'a str,
}

impl<'a> Line<'a> {
    /// A line that reports no fault has no fix, and all its other parts in `place`.
    pub(super) fn of(seen: Seen<'a>) -> Self {
        let text = &*seen.record.text;
        match Fault::of(seen).first() {
            None => {
                let (what, place) = text.split_once(" · ").unwrap_or((text, ""));
                let fix = "";
                Self { what, place, fix }
            }
            // A note has its fix before the source.
            Some(Fault::Note(_)) => {
                let (note, place) = text.rsplit_once(" · ").unwrap_or((text, ""));
                let parts = note.split_once(" · ").or_else(|| note.split_once("; "));
                let (what, fix) = parts.unwrap_or((note, ""));
                Self { what, place, fix }
            }
            Some(_) => Self::split(seen),
        }
    }

    fn split(seen: Seen<'a>) -> Self {
        let mut parts = seen.record.text.splitn(3, " · ");
        let mut next = || parts.next().unwrap_or_default();
        let (what, place, fix) = (next(), next(), next());
        Self { what, place, fix }
    }
}

/// Where a line of the log that begins with `start` happened.
fn place_of<'a>(seen: Seen<'a>, start: &str) -> Option<&'a str> {
    let is_it = seen.is(Kind::Log) && seen.record.text.starts_with(start);
    is_it.then(|| Line::split(seen).place)
}

/// The peer that an agent has given up with this record, because no source lists it.
pub(super) fn forgotten(seen: Seen<'_>) -> Option<&str> {
    place_of(seen, fault::FORGOTTEN)
}

/// The nodes that a line about a changed list names after one of `titles`. None for any other
/// record.
fn list_change<'a>(seen: Seen<'a>, titles: &[&str]) -> impl Iterator<Item = &'a str> {
    let is_info = seen.is(Kind::Log) && !seen.record.warning;
    let parts = is_info.then(|| seen.record.text.split_once(" listed · "));
    let parts = parts
        .flatten()
        .into_iter()
        .flat_map(|(_, rest)| rest.split(" · "));
    let names = parts.filter_map(|part| titles.iter().find_map(|it| part.strip_prefix(it)));
    names.flat_map(|names| names.split([' ', ',']))
}

fn is_up(seen: Seen<'_>) -> bool {
    seen.is(Kind::LinkUp) || seen.is(Kind::LinkFound)
}

/// How the fault of `path` ended, if `later` shows that.
pub(super) fn path_ended_by(path: Pair<'_>, later: Seen<'_>) -> Option<&'static str> {
    let is_linked = is_up(later) && pair(later.node, later.peer()) == path;
    if is_linked || pairs(later, REPAIRED).contains(&path) {
        return Some(BACK);
    }
    path.contains(&forgotten(later)?).then_some(UNLISTED)
}

impl<'a> Fault<'a> {
    fn of(seen: Seen<'a>) -> Vec<Self> {
        match seen.record.event {
            Kind::Alarm => vec![Self::Alarm(&seen.record.code, seen.peer())],
            Kind::Detached | Kind::Crashed => vec![Self::Detached],
            Kind::PeerExited if seen.record.warning => vec![Self::Unlinked(seen.peer())],
            Kind::Log => match &pairs(seen, BROKEN)[..] {
                [] => Vec::from_iter(Self::of_line(seen)),
                paths => paths.iter().copied().map(Self::Path).collect(),
            },
            _ => Vec::new(),
        }
    }

    fn of_line(seen: Seen<'a>) -> Option<Self> {
        let Line { what, place, .. } = Line::split(seen);
        let begins = |starts: &[&str]| starts.iter().any(|it| what.starts_with(it));
        let mut nodes = what.split([' ', ',']).filter(|word| word.contains('@'));
        let mut node = || nodes.next().unwrap_or_default();
        Some(if begins(&[CANNOT_CONNECT]) {
            Self::Unlinked(place)
        } else if begins(&fault::TAKEN_OUT) {
            Self::TakenOut
        } else if !seen.record.warning {
            return None;
        } else if begins(&[UNREADY[1]]) {
            Self::Health(place)
        } else if begins(&[fault::NOT_ATTACHED]) {
            Self::Detached
        } else if begins(&[DUPLICATE]) {
            Self::Duplicate(place)
        } else if begins(&[HELD_BACK, EFFECTS[2]]) {
            Self::Path(pair(node(), node()))
        } else if begins(&[fault::STILL_CONNECTED]) {
            Self::Unlisted(place)
        } else if begins(&[fault::SELF_UNLISTED]) {
            Self::OwnListing(place)
        } else if begins(&[fault::RELINKED]) {
            Self::Relinked(place)
        } else if fault::SOURCE_FAILED.iter().any(|it| what.ends_with(it)) {
            Self::Source(place)
        } else if begins(&fault::WRONG_ANSWERS) {
            Self::Answers(place)
        } else if what.ends_with(fault::MISSING) {
            Self::Missing(place)
        } else if let Some((_, guest)) = what.split_once(fault::GUEST) {
            Self::Guest(guest.split(',').next().unwrap_or_default())
        } else if let Some((peer, _)) = what.split_once(fault::REPLACED) {
            Self::Unlinked(peer)
        } else if *seen.record.code == *"source" {
            Self::Note(&seen.record.text)
        } else {
            Self::Unknown(what)
        })
    }

    /// How it ended, if `later` shows that. `later` is a record of the reporter, unless the fault
    /// [is shared](Self::is_shared).
    fn ended_by(self, later: Seen<'_>) -> Option<&'static str> {
        let says = |start, place| place_of(later, start) == Some(place);
        let is_down = |peer| later.is(Kind::LinkDown) && later.peer() == peer;
        let is_member = || place_of(later, fault::MEMBER_AGAIN).is_some();
        let is_forgotten = |peer| (forgotten(later) == Some(peer)).then_some(UNLISTED);
        match self {
            _ if *later.record.code == *TOPOLOGY_REMOVED => {
                (self.topology() == Some(&later.record.text)).then_some("its topology was removed")
            }
            Self::Unlinked(peer) if is_up(later) => (later.peer() == peer).then_some(BACK),
            Self::Unlinked(peer) if says(fault::RENAMED, peer) => Some(OVER),
            Self::Unlinked(peer) => is_forgotten(peer),
            Self::Path(path) => path_ended_by(path, later),
            Self::Guest(node) => is_down(node).then_some("gone"),
            Self::Duplicate(name) => says(DUPLICATE_OVER, name).then_some(OVER),
            Self::Source(id) => says(fault::SOURCE_ANSWERS, id).then_some(BACK),
            Self::Answers(topology) => says(RIGHT_AGAIN, topology).then_some(OVER),
            Self::Missing(topology) => {
                let is_its = later.record.text.rsplit(" · ").next() == Some(topology);
                (is_its && list_change(later, &fault::ADDED).next().is_some())
                    .then_some("its list grew")
            }
            Self::Note(line) => {
                let is_over = *later.record.code == *NOTE_OVER;
                (is_over && later.record.text.ends_with(line)).then_some(OVER)
            }
            Self::Health(place) if says(UNREADY[2], place) => Some(OVER),
            Self::Health(place) => is_forgotten(place.split(' ').next()?),
            Self::Unlisted(peer) if is_down(peer) => Some("disconnected"),
            Self::Unlisted(peer) => list_change(later, &fault::ADDED)
                .any(|it| it == peer)
                .then_some(LISTED),
            Self::OwnListing(topology) => says(fault::SELF_LISTED, topology).then_some(LISTED),
            Self::TakenOut => is_member().then_some(BACK),
            Self::Relinked(peer) => (is_down(peer) || is_member()).then_some(OVER),
            Self::Alarm(code, peer) => {
                let is_its = *later.record.code == *code && later.peer() == peer;
                (later.is(Kind::AlarmOver) && is_its).then_some(OVER)
            }
            Self::Detached => later.is(Kind::Attached).then_some("attached"),
            Self::Unknown(_) => None,
        }
    }

    /// The topology that it is about. A source's id begins with that name.
    fn topology(self) -> Option<&'a str> {
        match self {
            Self::Source(id) => id.split('/').next(),
            Self::Answers(name) | Self::Missing(name) | Self::OwnListing(name) => Some(name),
            _ => None,
        }
    }

    /// Whether `later` names its peer after one of `titles`.
    fn is_in(self, later: Seen<'_>, titles: &[&str]) -> bool {
        matches!(self, Self::Unlinked(peer) if list_change(later, titles).any(|it| it == peer))
    }

    /// Whether the records of other agents show its end too.
    const fn is_shared(self) -> bool {
        matches!(self, Self::Path(_) | Self::Guest(_))
    }
}

/// Finds the ends of lines.
pub(super) struct Ends<'a> {
    all: All<'a>,
    /// The records of each node, in order.
    own: BTreeMap<&'a str, Vec<Seen<'a>>>,
    /// The faults that each record reports, by its index.
    faults: Vec<Vec<Fault<'a>>>,
    /// What became of each of them.
    fates: BTreeMap<(usize, Fault<'a>), Fate>,
}

/// What became of one report.
#[derive(Clone, Copy)]
enum Fate {
    Ended(u64, &'static str),
    Lasts,
    /// It lasted until its agent stopped.
    Unwatched,
    /// Its peer has left the list, and may come back.
    Unlisted,
    Unreported,
}

impl<'a> Ends<'a> {
    pub(super) fn new(all: All<'a>) -> Self {
        let mut own = BTreeMap::<_, Vec<_>>::new();
        for &seen in all.0 {
            own.entry(seen.node).or_default().push(seen);
        }
        let mut ends = Self {
            all,
            own,
            faults: all.0.iter().copied().map(Fault::of).collect(),
            fates: BTreeMap::new(),
        };
        // The latest first: a report has the fate of its repetition, so no search goes past that.
        for &line in all.0.iter().rev() {
            for &fault in &ends.faults[line.index] {
                ends.fates
                    .insert((line.index, fault), ends.fate(fault, line));
            }
        }
        ends
    }

    /// The end of an incident that began `at` with `lines`, and the clause that tells it.
    pub(super) fn of(&self, at: u64, lines: &[Seen<'a>]) -> (End, String) {
        let (mut last, mut is_unwatched, mut is_unreported) = (None, false, false);
        for &line in lines {
            for &fault in &self.faults[line.index] {
                match self.fates[&(line.index, fault)] {
                    Fate::Ended(at, how) => last = last.max(Some((at, how))),
                    Fate::Lasts => return (End::Open, String::new()),
                    Fate::Unwatched => is_unwatched = true,
                    Fate::Unlisted | Fate::Unreported => is_unreported = true,
                }
            }
        }

        if is_unreported || is_unwatched && last.is_some() {
            return (End::Unreported, "; no longer reported".to_owned());
        }
        match last {
            Some((over, how)) => {
                let time = words::time(over.saturating_sub(at));
                (End::Over(over), format!("; {how} after {time}"))
            }
            None if is_unwatched => (End::Open, String::new()),
            None => (End::Over(at), String::new()),
        }
    }

    /// An agent that starts knows nothing of its earlier run, so it records no end of a fault that
    /// has passed. It reports one that lasts again.
    fn fate(&self, fault: Fault<'a>, line: Seen<'a>) -> Fate {
        let own = self.own.get(line.node).filter(|_| !fault.is_shared());
        let records = own.map_or(self.all.0, Vec::as_slice);
        let (mut fate, mut until) = (Fate::Lasts, u64::MAX);
        for &later in &records[records.partition_point(|it| it.index <= line.index)..] {
            if later.at > until {
                break;
            }
            if let Some(how) = fault.ended_by(later) {
                return Fate::Ended(later.at, how);
            }
            match later.record.event {
                _ if later.node != line.node => {}
                Kind::AgentStopped if matches!(fate, Fate::Lasts) => fate = Fate::Unwatched,
                Kind::AgentStarted => (fate, until) = (Fate::Unreported, later.at + REPORTED_AGAIN),
                _ if self.faults[later.index].contains(&fault) => {
                    if fault.is_shared() || Line::split(line).what == Line::split(later).what {
                        return self.fates[&(later.index, fault)];
                    }
                    // Another reason has another fix, but `kept_out` only adds an effect.
                    let is_effect = later.record.text.starts_with(EFFECTS[0]);
                    fate = if is_effect {
                        Fate::Lasts
                    } else {
                        Fate::Unreported
                    };
                    until = u64::MAX;
                }
                // The peer is no longer dialled, and a fixed list never confirms its removal.
                Kind::Log if matches!(fate, Fate::Lasts) && fault.is_in(later, &fault::ABSENT) => {
                    fate = Fate::Unlisted;
                }
                Kind::Log
                    if matches!(fate, Fate::Unlisted) && fault.is_in(later, &fault::ADDED) =>
                {
                    fate = Fate::Lasts;
                }
                _ => {}
            }
        }
        fate
    }
}
