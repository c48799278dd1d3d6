//! Tells the joins and the lines of the log that belong to an orderly deploy from those that need a
//! line of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::absence::SOON;
use super::{All, Draft, SKEW, Seen};
use crate::events::fact::Fact;
use crate::events::record::Kind;

/// A source may drop a node this long before its stop, or list it this long before its start.
const LEAD: u64 = 60_000;
/// A new node joins at most this long after its agent has started.
const START: u64 = 300_000;

/// The nodes of one deploy.
pub(super) struct Routine<'a, 'b> {
    /// In order.
    stops: &'b [Draft<'a>],
    /// Each new node, with the time of its join.
    joined: BTreeMap<&'a str, u64>,
    first_stop: u64,
    times: RangeInclusive<u64>,
    all: All<'a>,
}

impl<'a, 'b> Routine<'a, 'b> {
    /// `times` goes from the first stop to the last line that may belong to the deploy.
    pub(super) fn new(
        stops: &'b [Draft<'a>],
        joined: BTreeMap<&'a str, u64>,
        times: RangeInclusive<u64>,
        all: All<'a>,
    ) -> Self {
        let first_stop = *times.start();
        let is_start = |it: &Seen<'_>| it.is(Kind::AgentStarted) && joined.contains_key(it.node);
        let starts = all
            .around(2 * START, first_stop, 0)
            .filter(is_start)
            .map(|it| it.at);
        let first = starts
            .chain(joined.values().copied())
            .fold(first_stop, u64::min);
        Self {
            stops,
            joined,
            first_stop,
            times: first.saturating_sub(LEAD)..=*times.end(),
            all,
        }
    }

    /// Whether the deploy explains each record of `draft`.
    pub(super) fn explains(&self, draft: &Draft<'_>) -> bool {
        matches!(draft.cause, "agent" | "log" | "join")
            && !draft.is_open_warning()
            && self.times.contains(&draft.at)
            && draft.core.iter().all(|it| self.has(*it))
    }

    fn stops_of(&self, node: &str) -> impl Iterator<Item = &Draft<'a>> {
        self.stops.iter().filter(move |it| it.subject == Some(node))
    }

    /// Whether `node` is yet to stop or away, within `margin` of `at`. A node that is back runs the
    /// new release.
    fn is_going(&self, node: &str, at: u64, margin: u64) -> bool {
        let begun = self.stops_of(node).filter(|it| it.at <= at + margin);
        let stop = begun.last().or_else(|| self.stops_of(node).next());
        stop.is_some_and(|it| it.end.whole_at().is_none_or(|back| at <= back + margin))
    }

    fn has(&self, seen: Seen<'_>) -> bool {
        let has_stopped =
            self.is_going(seen.node, seen.at, LEAD) && seen.at + LEAD >= self.first_stop;
        match seen.record.event {
            Kind::AgentStopped => has_stopped,
            Kind::AgentStarted => match self.joined.get(seen.node) {
                Some(joined) => seen.at <= joined + LEAD,
                None => has_stopped && seen.at >= self.first_stop,
            },
            // The links of a new node may come up far apart. A remote shell on it is no part of the
            // deploy.
            Kind::LinkUp => {
                let is_new = |node| self.joined.get(node).is_some_and(|at| seen.at <= at + LEAD);
                is_new(seen.peer()) || is_new(seen.node) && seen.record.listed != Some(false)
            }
            Kind::Log => self.has_line(seen),
            _ => false,
        }
    }

    fn has_line(&self, seen: Seen<'_>) -> bool {
        let is_part =
            |node: &str| self.stops_of(node).next().is_some() || self.joined.contains_key(node);
        let is_going = |node: &str| self.is_going(node, seen.at, LEAD / 4);
        let is_unready = |node: &str| match self.joined.get(node) {
            Some(joined) => seen.at <= joined + LEAD / 4,
            None => is_going(node) && seen.at + LEAD / 4 >= self.first_stop,
        };

        let is_soon_linked = |node: &str| {
            let mut backs = self.stops_of(node).filter_map(|stop| stop.end.whole_at());
            let back = self
                .joined
                .get(node)
                .copied()
                .or_else(|| backs.find(|back| seen.at <= back + LEAD / 4));
            back.is_some_and(|back| back <= seen.at + SOON)
        };

        match seen.fact() {
            Fact::Listed { added, absent, .. } => {
                let is_empty = added.is_empty() && absent.is_empty();
                added.iter().chain(absent).all(|it| is_part(it))
                    && (!is_empty || is_part(seen.node))
            }
            Fact::Forgotten { peer }
            | Fact::AskedToLeave { peer }
            | Fact::Disconnected { peer } => is_going(peer),
            Fact::Left { .. } | Fact::TakenOut => is_going(seen.node),
            // A failed dial has a `peer` only if its reason passes by itself.
            Fact::CannotConnect { peer, .. } => {
                !seen.peer().is_empty() && is_unready(peer) && is_soon_linked(peer)
            }
            Fact::Unhealthy { peer, .. } | Fact::Healthy { peer, .. } => is_unready(peer),
            fact if is_without_self(fact) => {
                let mut later = self.own_facts(seen.node, seen.at..=*self.times.end());
                // The new agent may log it before its node is back.
                let is_old =
                    |stop: &Draft<'_>| stop.end.whole_at().is_none() || seen.at <= stop.at + SKEW;
                self.stops_of(seen.node).any(is_old)
                    || is_part(seen.node) && later.any(|it| matches!(it, Fact::RightAgain { .. }))
            }
            Fact::RightAgain { .. } => {
                let mut earlier = self.own_facts(seen.node, *self.times.start()..=seen.at);
                is_part(seen.node) && earlier.any(is_without_self)
            }
            _ => false,
        }
    }

    fn own_facts(&self, node: &str, times: RangeInclusive<u64>) -> impl Iterator<Item = &'a Fact> {
        let own = self.all.during(times).filter(move |it| it.node == node);
        own.map(|it| it.fact())
    }
}

const fn is_without_self(fact: &Fact) -> bool {
    matches!(fact, Fact::WrongAnswers { without_self, .. } if *without_self)
}

/// The nodes that `join` adds to a cluster of which `stopped` are replaced. Several may start at
/// once.
pub(super) fn newcomers<'a>(
    join: &Draft<'a>,
    stopped: &BTreeSet<&str>,
    all: All<'a>,
) -> BTreeSet<&'a str> {
    let first = join.core.first().map_or(0, |it| it.index);
    let near = || all.around(START, join.at, LEAD);
    let starts = near().filter(|it| it.is(Kind::AgentStarted));
    let mut new = BTreeSet::from_iter(starts.map(|it| it.node));
    let earlier = near().take_while(|it| it.index < first);
    for link in earlier.filter(Seen::is_up) {
        new.remove(link.node);
        new.remove(link.peer());
    }
    new.retain(|node| {
        join.core
            .iter()
            .any(|it| [it.node, it.peer()].contains(node))
    });
    // Nodes that started together with a stopped one don't replace it.
    if new.is_empty() || new.iter().any(|it| stopped.contains(it)) {
        new = BTreeSet::from_iter(join.subject.filter(|it| !stopped.contains(it)));
    }
    new
}

/// The new nodes that `stopped` had dialled before their agent attached, so that no record has
/// their join. Each is first heard of when its agent starts within `times`, and has the time of
/// that start.
pub(super) fn found<'a>(
    stopped: &BTreeSet<&str>,
    times: RangeInclusive<u64>,
    all: All<'a>,
) -> Vec<(&'a str, u64)> {
    let mut first = BTreeMap::new();
    for seen in all.during(0..=*times.end()) {
        first.entry(seen.node).or_insert(seen);
        first.entry(seen.peer()).or_insert(seen);
    }
    let is_new = |node: &str, start: &Seen<'_>| {
        let own = || all.around(0, start.at, LEAD).filter(|it| it.node == node);
        start.is(Kind::AgentStarted)
            && times.contains(&start.at)
            && !stopped.contains(node)
            // An agent that knows its node from its file doesn't record it again.
            && own().any(|it| it.is(Kind::Node))
            && own().any(|it| it.is(Kind::LinkFound) && stopped.contains(it.peer()))
    };
    let new = first.into_iter().filter(|(node, it)| is_new(node, it));
    new.map(|(node, it)| (node, it.at)).collect()
}
