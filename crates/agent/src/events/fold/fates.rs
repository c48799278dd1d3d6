//! Follows each reported fault to its end, in one pass over the records.

use std::collections::{BTreeMap, BTreeSet};

use super::end::End;
use super::faults::{Ended, Fault};
use super::{All, Seen, parts, words};
use crate::events::fact::{Fact, Text};
use crate::events::record::Kind;

/// A restarted agent reports a fault that lasts within this time.
const REPORTED_AGAIN: u64 = 300_000;

/// What became of a report and its repetitions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// The index of the record that ended it, and the word that tells how.
    Ended(usize, &'static str),
    Lasts,
    /// It lasted until its agent stopped.
    Unwatched,
    /// Its peer has left the list, and may come back.
    Unlisted,
    Unreported,
}

/// One agent's reports of a fault that has not ended. The numbers are places in [`Fates::fates`].
#[derive(Default)]
struct Open<'a> {
    by_reason: BTreeMap<&'a str, usize>,
    /// That of the latest reason.
    latest: Option<usize>,
    /// When the agent restarted, unless it has reported the fault since.
    restarted: Option<u64>,
}

/// The open faults of each agent.
type Agents<'a> = BTreeMap<&'a str, BTreeMap<Fault<'a>, Open<'a>>>;

pub(super) struct Fates<'a> {
    all: All<'a>,
    fates: Vec<Fate>,
    /// For each record, the places in `fates` of the faults that it reports.
    reported: Vec<Vec<usize>>,
    /// The faults that only their reporter's records end.
    own: Agents<'a>,
    shared: Agents<'a>,
    /// For each agent and topology, the peers that have left its list and are not yet forgotten.
    absent: BTreeMap<&'a str, BTreeMap<&'a str, BTreeSet<&'a str>>>,
}

impl<'a> Fates<'a> {
    pub(super) fn new(all: All<'a>) -> Self {
        let mut this = Self {
            all,
            fates: Vec::new(),
            reported: Vec::new(),
            own: Agents::new(),
            shared: Agents::new(),
            absent: BTreeMap::new(),
        };
        for &seen in all.0 {
            for (ended, how) in Ended::by(seen) {
                this.end(seen, ended, how);
            }
            let faults = Fault::of(seen).into_iter();
            let reported = faults.map(|fault| this.report(seen, fault)).collect();
            this.reported.push(reported);
            this.follow_list(seen);
            this.follow_removals(seen);
            this.follow_agent(seen);
        }
        this
    }

    /// The end of an incident that began `at` with `lines`, and the clause that tells it.
    pub(super) fn of(&self, at: u64, lines: &[Seen<'a>]) -> (End, String) {
        let (mut last, mut is_unwatched, mut is_unreported) = (None, false, false);
        for &place in lines.iter().flat_map(|it| &self.reported[it.index]) {
            match self.fates[place] {
                Fate::Ended(index, how) => last = last.max(Some((self.all.0[index].at, how))),
                Fate::Lasts => return (End::Open, String::new()),
                Fate::Unwatched => is_unwatched = true,
                Fate::Unlisted | Fate::Unreported => is_unreported = true,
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

    /// The records that ended the faults of `line`.
    pub(super) fn ends_of(&self, line: Seen<'_>) -> impl Iterator<Item = Seen<'a>> {
        let places = self.reported[line.index].iter();
        places.filter_map(|place| match self.fates[*place] {
            Fate::Ended(index, _) => Some(self.all.0[index]),
            _ => None,
        })
    }

    fn end(&mut self, seen: Seen<'a>, ended: Ended<'a>, how: &'static str) {
        let own = self.own.get_mut(seen.node);
        for faults in self.shared.values_mut().chain(own) {
            // These ranges keep the thousands of `Unlinked` out of the search.
            let range = match ended {
                Ended::One(fault) => fault..=fault,
                _ => Fault::Path(["", ""])..=Fault::Detached,
            };
            let found = faults.range(range).map(|(fault, _)| *fault);
            let found = Vec::from_iter(found.filter(|fault| ended.has(*fault)));
            let open = found.iter().filter_map(|fault| faults.remove(fault));
            for open in open.filter(|it| !it.has_lapsed(seen.at)) {
                for place in open.by_reason.into_values() {
                    self.fates[place] = Fate::Ended(seen.index, how);
                }
            }
        }
        self.shared.retain(|_, faults| !faults.is_empty());
    }

    /// Another reason has another fix, so the earlier one is no longer reported. `kept_out` only
    /// adds an effect.
    fn report(&mut self, seen: Seen<'a>, fault: Fault<'a>) -> usize {
        let (agents, reason) = match fault.is_shared() {
            true => (&mut self.shared, ""),
            false => (&mut self.own, parts::what(seen)),
        };
        let faults = agents.entry(seen.node).or_default();
        let open = faults.entry(fault).or_default();
        if open.has_lapsed(seen.at) {
            *open = Open::default();
        }
        open.restarted = None;

        let place = *open.by_reason.entry(reason).or_insert_with(|| {
            self.fates.push(Fate::Lasts);
            self.fates.len() - 1
        });
        if matches!(seen.fact(), Fact::KeptOut { .. }) {
            let cause = *open.latest.get_or_insert(place);
            self.fates[cause] = Fate::Lasts;
        } else if let Some(earlier) = open.latest.replace(place) {
            self.fates[earlier] = Fate::Unreported;
        }
        self.fates[place] = Fate::Lasts;
        place
    }

    /// A peer that has left the list is no longer dialled.
    fn follow_list(&mut self, seen: Seen<'a>) {
        let Fact::Listed { added, absent, .. } = seen.fact() else {
            return;
        };
        let Some(faults) = self.own.get(seen.node) else {
            return;
        };
        let mut change = |peers: &'a [Text], from, to| {
            let peers = peers.iter().map(|peer| Fault::Unlinked(peer));
            for open in peers.filter_map(|it| faults.get(&it)) {
                open.change(&mut self.fates, from, to);
            }
        };
        change(absent, Fate::Lasts, Fate::Unlisted);
        change(added, Fate::Unlisted, Fate::Lasts);
    }

    /// A removal in steps ends with its last peer.
    fn follow_removals(&mut self, seen: Seen<'a>) {
        match seen.fact() {
            Fact::Listed {
                topology,
                added,
                absent,
            } => {
                let own = self.absent.entry(seen.node).or_default();
                let peers = own.entry(topology).or_default();
                peers.extend(absent.iter().map(|it| &**it));
                added.iter().for_each(|it| _ = peers.remove(&**it));
            }
            Fact::Forgotten { peer } => {
                let own = self.absent.entry(seen.node).or_default();
                let done = own.iter_mut().filter_map(|(topology, peers)| {
                    (peers.remove(&**peer) && peers.is_empty()).then_some(*topology)
                });
                for topology in Vec::from_iter(done) {
                    self.end(seen, Ended::One(Fault::Missing(topology)), "removed");
                }
            }
            _ => {}
        }
    }

    /// An agent that starts knows nothing of its earlier run, so it records no end of a fault that
    /// has passed. It reports one that lasts again. An agent that has gone reports nothing.
    fn follow_agent(&mut self, seen: Seen<'a>) {
        let is_start = seen.is(Kind::AgentStarted);
        let fate = match seen.record.event {
            _ if is_start || seen.is_last => Fate::Unreported,
            Kind::AgentStopped => Fate::Unwatched,
            _ => return,
        };
        for agents in [&mut self.own, &mut self.shared] {
            let Some(faults) = agents.get_mut(seen.node) else {
                continue;
            };
            faults.retain(|_, open| !open.has_lapsed(seen.at));
            for open in faults.values_mut() {
                for earlier in [Fate::Lasts, Fate::Unwatched] {
                    open.change(&mut self.fates, earlier, fate);
                }
                if is_start {
                    open.change(&mut self.fates, Fate::Unlisted, fate);
                    open.restarted = Some(seen.at);
                }
            }
        }
    }
}

impl Open<'_> {
    /// Whether a record at this time is about a new fault.
    fn has_lapsed(&self, at: u64) -> bool {
        self.restarted.is_some_and(|it| at > it + REPORTED_AGAIN)
    }

    fn change(&self, fates: &mut [Fate], from: Fate, to: Fate) {
        for &place in self.by_reason.values() {
            if fates[place] == from {
                fates[place] = to;
            }
        }
    }
}
