//! The incidents beside losses: pauses, joins and deploys.

use std::collections::{BTreeMap, BTreeSet};

use super::end::End;
use super::routine::{Routine, found, newcomers};
use super::{All, Draft, Seen, words};
use crate::events::record::Kind;
use crate::health::code::NODE_SILENT;

/// The links of one join come up at most this far apart.
const JOIN: u64 = 5000;
/// A cluster that keeps growing gets a new incident after this time.
const MAX_JOIN: u64 = 60_000;
/// An agent records what follows from a pause within this time.
pub(super) const WAKING: u64 = 3000;
/// A shorter pause is no warning. From this length on the agent raises an alarm.
const LONG_PAUSE: u64 = 10_000;
/// The stops of one deploy are at most this far apart.
const DEPLOY: u64 = 300_000;

/// What the agent of a paused node recorded because of it.
pub(super) fn of_pause<'a>(pause: Seen<'a>, all: All<'a>) -> impl Iterator<Item = Seen<'a>> {
    let during = all.around(pause.record.ms, pause.at, WAKING);
    during.filter(move |it| {
        let is_lost = it.is(Kind::Detached) || it.is(Kind::Attached);
        let follows = it.index == pause.index || is_lost || it.is_alarm(NODE_SILENT);
        it.node == pause.node && follows
    })
}

/// Pauses that cost no link. An agent that did not run can't know whether its node did.
pub(super) fn pauses<'a>(all: All<'a>, unused: &[Seen<'a>]) -> Vec<Draft<'a>> {
    unused
        .iter()
        .filter(|it| it.is(Kind::Paused) || it.is(Kind::Suspended))
        .map(|&pause| pause_draft(pause, all))
        .collect()
}

fn pause_draft<'a>(pause: Seen<'a>, all: All<'a>) -> Draft<'a> {
    let at = pause.at.saturating_sub(pause.record.ms);
    Draft {
        warning: pause.record.ms >= LONG_PAUSE,
        text: match (pause.node, words::time(pause.record.ms)) {
            (node, time) if pause.is(Kind::Paused) => format!("{node} did not answer for {time}"),
            (node, time) => {
                format!("the agent of {node} was paused for {time}, perhaps with its node or host")
            }
        },
        // After a long pause the peers' records may still show that it cost links.
        settled: pause.at + WAKING,
        core: vec![pause],
        explained: of_pause(pause, all).collect(),
        ..Draft::new(at, "other", "pause", End::Over(pause.at))
    }
}

/// Links that are not the return of a lost one.
pub(super) fn joins<'a>(_: All<'a>, unused: &[Seen<'a>]) -> Vec<Draft<'a>> {
    let mut drafts: Vec<Draft<'a>> = Vec::new();
    for &up in unused.iter().filter(|it| it.is(Kind::LinkUp)) {
        match drafts.last_mut() {
            Some(last) if up.at <= last.settled.min(last.at + MAX_JOIN) => {
                last.settled = up.at + JOIN;
                last.core.push(up);
            }
            _ => drafts.push(Draft {
                settled: up.at + JOIN,
                core: vec![up],
                ..Draft::new(up.at, "join", "join", End::Over(up.at))
            }),
        }
    }
    drafts.iter_mut().for_each(describe_join);
    drafts
}

fn describe_join(draft: &mut Draft<'_>) {
    let ups = &draft.core;
    let pairs = ups
        .iter()
        .map(|it| [it.node.min(it.peer()), it.node.max(it.peer())]);
    let pairs = BTreeSet::from_iter(pairs);
    let nodes = BTreeSet::from_iter(pairs.iter().flatten().copied());

    let is_unlisted = |node: &str| {
        let mut listings = ups.iter().filter(|it| it.peer() == node);
        let mut own = ups.iter().filter(|it| it.node == node);
        listings.all(|it| it.record.listed == Some(false)) && own.next().is_none()
    };
    let mut in_all = nodes
        .iter()
        .copied()
        .filter(|node| pairs.iter().all(|it| it.contains(node)));
    draft.subject = in_all.find(|node| pairs.len() > 1 || is_unlisted(node));

    draft.text = match draft.subject {
        Some(node) => {
            let others = words::nodes(nodes.iter().copied().filter(|it| *it != node));
            match is_unlisted(node) {
                true => {
                    format!("the visible node {node}, which no source lists, connected to {others}")
                }
                false => format!("{node} connected to {others}"),
            }
        }
        None => format!("{} connected", words::nodes(nodes)),
    };
}

/// Folds planned stops that follow each other, if the nodes came back or others took their place.
/// `drafts` are in order.
pub(super) fn deploys<'a>(drafts: Vec<Draft<'a>>, all: All<'a>) -> Vec<Draft<'a>> {
    let (stops, mut others): (Vec<_>, Vec<_>) = drafts
        .into_iter()
        .partition(|it| it.cause == "planned" && !it.warning);
    let mut series: Vec<Vec<Draft<'_>>> = Vec::new();
    for stop in stops {
        match series.last_mut() {
            Some(last) if last.last().is_some_and(|it| stop.at <= it.at + DEPLOY) => {
                last.push(stop)
            }
            _ => series.push(vec![stop]),
        }
    }

    for stops in series {
        let nodes = BTreeSet::from_iter(stops.iter().filter_map(|it| it.subject));
        let (at, last) = (stops[0].at, stops[stops.len() - 1].at);
        let away = stops.iter().filter(|it| it.end.whole_at().is_none());
        let away = BTreeSet::from_iter(away.filter_map(|it| it.subject));

        let new = |join: &Draft<'a>| newcomers(join, &nodes, all);
        let replaces = |it: &Draft<'a>| {
            let is_near = at <= it.at + DEPLOY && it.at <= last + DEPLOY;
            !away.is_empty() && it.cause == "join" && is_near && !new(it).is_empty()
        };
        // A node that was found before the first stop may only be the survivor of a scale-down.
        let found = found(&nodes, at.saturating_sub(DEPLOY)..=last, all);
        let is_replaced = others.iter().any(replaces)
            || !away.is_empty() && found.iter().any(|(_, started)| *started > at);
        if nodes.len() < 2 || away == nodes && !is_replaced {
            others.extend(stops);
            continue;
        }

        let joins = Vec::from_iter(others.extract_if(.., |it| replaces(it)));
        let joined = joins.iter().rev();
        let joined = joined.flat_map(|it| new(it).into_iter().map(|node| (node, it.at)));
        let mut joined = BTreeMap::from_iter(joined);
        if is_replaced {
            joined.extend(found);
        }

        let end = match joined.values().max() {
            Some(&joined) if !away.is_empty() => End::Over(joined.max(last)),
            _ => stops
                .iter()
                .fold(End::Over(last), |end, it| end.and(it.end)),
        };

        let outcome = match (away.len(), joined.is_empty()) {
            (0, _) => "all are back".to_owned(),
            (_, false) => format!("{} joined", words::nodes(joined.keys().copied())),
            (1, true) => format!("{} is not back", words::nodes(away)),
            (_, true) => format!("{} are not back", words::nodes(away)),
        };

        let routine = Routine::new(&stops, joined, at..=last + DEPLOY, all);
        let lines = Vec::from_iter(others.extract_if(.., |it| routine.explains(it)));

        let nodes = words::nodes(nodes);
        let time = words::time(last - at);
        let went = super::stops::went(&stops);
        let mut deploy = Draft {
            text: format!("{nodes} {went} within {time}; {outcome}"),
            settled: last + DEPLOY,
            last_stop: Some(last),
            ..Draft::new(at, "loss", "deploy", end)
        };

        for part in stops.into_iter().chain(joins) {
            deploy.core.extend(part.core);
            deploy.explained.extend(part.explained);
        }
        for line in lines {
            deploy
                .explained
                .extend(line.core.into_iter().chain(line.explained));
        }
        others.push(deploy);
    }

    others.sort_by_key(|it| it.at);
    others
}
