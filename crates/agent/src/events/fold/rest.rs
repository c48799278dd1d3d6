//! The incidents beside losses: pauses, joins, deploys and lines of the log.

use std::collections::{BTreeMap, BTreeSet};

use trunkline_cluster::phrases::ABOUT_PEER;

use super::routine::{Routine, found, newcomers};
use super::{All, Draft, Seen, words};
use crate::events::record::Kind;
use crate::health::code::NODE_SILENT;

/// The links of one join come up at most this far apart.
const JOIN: u64 = 5000;
/// A cluster that keeps growing gets a new incident after this time.
const MAX_JOIN: u64 = 60_000;
/// Lines of one kind within this time are one incident.
const ALIKE: u64 = 10_000;
/// An agent records what follows from a pause within this time.
const WAKING: u64 = 3000;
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
    Draft {
        at: pause.at.saturating_sub(pause.record.ms),
        kind: "other",
        cause: "pause",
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
        ..Draft::default()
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
                at: up.at,
                kind: "join",
                cause: "join",
                settled: up.at + JOIN,
                core: vec![up],
                ..Draft::default()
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

/// Lines of the log. Those of one kind from several agents, or about several peers, are one
/// incident.
pub(super) fn lines<'a>(_: All<'a>, unused: &[Seen<'a>]) -> Vec<Draft<'a>> {
    let mut drafts: Vec<Draft<'a>> = Vec::new();
    let mut latest = BTreeMap::new();
    let mut starts = BTreeMap::new();
    for &seen in unused {
        let record = seen.record;
        let what = record.text.split(" · ").next().unwrap_or_default();
        let (cause, topic) = match record.event {
            Kind::AgentStarted | Kind::AgentStopped => ("agent", ["", ""]),
            Kind::Alarm | Kind::AlarmOver => ("alarm", [&*record.code, seen.peer()]),
            Kind::PeerExited => ("log", [what, seen.peer()]),
            Kind::Log | Kind::Detached | Kind::Crashed => ("log", [what, ""]),
            _ => continue,
        };

        let is_recent = |position: &&usize| seen.at <= drafts[**position].at + ALIKE;
        // The first answers of the sources belong to the agent's start.
        let start = starts.get(seen.node).filter(is_recent).copied();
        if let Some(start) = start.filter(|_| *record.code == *"source" && !record.warning) {
            drafts[start].explained.push(seen);
            continue;
        }

        let key = (record.event, topic);
        let position = latest.get(&key).filter(is_recent).copied();
        let position = position.unwrap_or_else(|| {
            drafts.push(empty_draft(seen, cause));
            drafts.len() - 1
        });
        latest.insert(key, position);
        if seen.is(Kind::AgentStarted) {
            starts.insert(seen.node, position);
        }

        drafts[position].warning |= record.warning;
        drafts[position].core.push(seen);
    }

    drafts.iter_mut().for_each(describe_lines);
    drafts
}

/// An incident that begins at the time of `seen`, still without records.
fn empty_draft<'a>(seen: Seen<'a>, cause: &'static str) -> Draft<'a> {
    Draft {
        at: seen.at,
        kind: if *seen.record.code == *"source" {
            "source"
        } else {
            "other"
        },
        cause,
        settled: seen.at + WAKING,
        ..Draft::default()
    }
}

fn describe_lines(draft: &mut Draft<'_>) {
    let nodes = BTreeSet::from_iter(draft.core.iter().map(|it| it.node));
    let texts = BTreeSet::from_iter(draft.core.iter().map(|it| &*it.record.text));
    let agents = if nodes.len() == 1 { "agent" } else { "agents" };
    let first = draft.core[0];
    let nodes = words::nodes(nodes);
    let text = with_subject(&first.record.text);
    draft.text = match (first.record.event, texts.len() - 1) {
        (Kind::AgentStarted, _) => format!("the {agents} of {nodes} started"),
        (Kind::AgentStopped, _) => format!("the {agents} of {nodes} stopped"),
        (_, 0) => format!("{nodes}: {text}"),
        (_, more) => format!("{}: {text} (and {more} more like it)", first.node),
    };
}

/// Names the peer before a line that begins with a verb. The reporter would seem to be its subject.
fn with_subject(line: &str) -> String {
    let place = line.split(" · ").nth(1);
    match place.and_then(|place| place.split(' ').next()) {
        Some(peer) if ABOUT_PEER.iter().any(|verb| line.starts_with(verb)) => {
            format!("{peer} {line}")
        }
        _ => line.to_owned(),
    }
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
        let away = stops.iter().filter(|it| it.whole_at.is_none());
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
            at,
            kind: "loss",
            cause: "deploy",
            text: format!("{nodes} {went} within {time}; {outcome}"),
            settled: last + DEPLOY,
            ..Draft::default()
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
