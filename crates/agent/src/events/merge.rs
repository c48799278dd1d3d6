//! Asks all agents over the links that exist, and keeps their records with the offsets of their clocks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use trunkline::eval::{WalkLimits, walk};
use trunkline_proto::NodeName;

use super::exchange::{MAX_BYTES, Reply, Request, Unasked};
use super::fold::{self, Deploys, Event, Incident, Seen};
use super::now_ms;
use super::record::{Record, fitting};
use crate::status::millis;

const LIMITS: WalkLimits = WalkLimits {
    nodes: 1000,
    hops: 4,
    at_once: 16,
};

/// A silent node is not asked again for this long, so that requests don't pile up on it or on its link.
const SILENT_PAUSE: Duration = Duration::from_secs(30);

/// The records of all agents. Later requests get only what is new.
#[derive(Debug)]
pub struct Merged {
    span: Duration,
    /// For the records of all nodes, in equal shares.
    bytes: usize,
    /// The most nodes that were seen at once.
    nodes: usize,
    histories: BTreeMap<NodeName, History>,
    /// What each node that was reached in this round gave.
    asked: BTreeMap<NodeName, Result<(), Unasked>>,
    silent_until: BTreeMap<NodeName, Instant>,
    /// The nodes that the sources of the first agent list.
    listed: BTreeSet<NodeName>,
}

#[derive(Debug, Default)]
struct History {
    records: Vec<Record>,
    run: u64,
    next: u64,
    /// Our clock minus that of the agent.
    offset_ms: i64,
    is_cut: bool,
}

impl Merged {
    /// Keeps the records of the last `span`, in about `bytes`.
    pub const fn new(span: Duration, bytes: usize) -> Self {
        Self {
            span,
            bytes,
            nodes: 1,
            histories: BTreeMap::new(),
            asked: BTreeMap::new(),
            silent_until: BTreeMap::new(),
            listed: BTreeSet::new(),
        }
    }

    /// Begins a round of [`take`](Self::take) and [`gather`](Self::gather).
    pub fn begin_round(&mut self) {
        let oldest = now_ms().saturating_sub(millis(self.span));
        let (asked, share) = (std::mem::take(&mut self.asked), self.share());
        self.histories.retain(|node, history| {
            let offset = history.offset_ms;
            let is_recent = |it: &Record| it.at_ms.saturating_add_signed(offset) >= oldest;
            history.records.retain(is_recent);
            history.trim(share);
            !history.records.is_empty() || asked.contains_key(node)
        });
        self.silent_until.retain(|_, until| Instant::now() < *until);
    }

    fn share(&self) -> usize {
        let nodes = self.nodes.max(self.histories.len()).max(self.listed.len());
        MAX_BYTES.min(self.bytes / nodes)
    }

    /// The next request to the agent of `node`.
    pub fn query(&self, node: &NodeName) -> String {
        let history = self.histories.get(node);
        let request = Request {
            age_ms: millis(self.span),
            run: history.map_or(0, |it| it.run),
            next: history.map_or(0, |it| it.next),
            bytes: self.share(),
            listed: !self.has_answer(),
        };
        request.query()
    }

    /// Takes the reply to [`query`](Self::query).
    pub fn take(&mut self, node: &NodeName, reply: Reply) {
        let mut answer = match reply.answer {
            Ok(answer) => answer,
            Err(why) => {
                self.asked.entry(node.clone()).or_insert(Err(why));
                return;
            }
        };
        if !answer.listed.is_empty() {
            let names = answer.listed.iter().filter_map(|it| it.parse().ok());
            self.listed = names.collect();
        }
        self.asked.insert(node.clone(), Ok(()));
        let share = self.share();
        let history = self.histories.entry(node.clone()).or_default();
        // The agent read its clock between our two readings. An offset that agrees with that stays, so that times are stable.
        let [low, high] = reply
            .between
            .map(|at| at.wrapping_sub(answer.now_ms) as i64);
        history.offset_ms = history.offset_ms.max(low).min(high);
        if let Some(first) = answer.records.first().filter(|_| answer.run != history.run) {
            history.records.retain(|it| it.at_ms < first.at_ms);
        }
        history.records.append(&mut answer.records);
        (history.run, history.next) = (answer.run, answer.next);
        history.is_cut |= answer.cut;
        history.trim(share);
    }

    /// Asks `first` and all nodes that it reaches. `ask` gets the hops from `first`, and the request. Returns whether
    /// the node `first` answered.
    pub async fn gather<F: Future<Output = Reply>>(
        &mut self,
        first: &NodeName,
        ask: impl Fn(Vec<NodeName>, String) -> F,
    ) -> bool {
        let shared = Mutex::new(self);
        let this = || shared.lock().unwrap_or_else(PoisonError::into_inner);
        let read = |hops: Vec<NodeName>| {
            let node = hops.last().unwrap_or(first).clone();
            let is_due = !this().silent_until.contains_key(&node);
            let query = this().query(&node);
            let reply = is_due.then(|| ask(hops, query));
            async move {
                let mut reply = match reply {
                    Some(reply) => reply.await,
                    None => Unasked::Silent.into(),
                };
                let (links, mut this) = (reply.links.take(), this());
                if is_due && matches!(reply.answer, Err(Unasked::Silent)) && links.is_none() {
                    let until = Instant::now() + SILENT_PAUSE;
                    this.silent_until.insert(node.clone(), until);
                }
                this.nodes = this.nodes.max(links.as_ref().map_or(0, |it| it.len() + 1));
                this.take(&node, reply);
                links
            }
        };
        let reached = walk(first, LIMITS, read, Option::as_ref).await;
        // A node that comes back over a new link is asked at once.
        this().silent_until.retain(|it, _| reached.contains_key(it));
        reached.get(first).is_some_and(Option::is_some)
    }

    /// Whether an agent has answered in this round.
    pub fn has_answer(&self) -> bool {
        self.asked.values().any(Result::is_ok)
    }

    /// The nodes that may be asked when the first one can't.
    pub fn members(&self) -> BTreeSet<&NodeName> {
        self.listed.iter().chain(self.histories.keys()).collect()
    }

    /// The nodes whose agents gave nothing in this round: those that were reached, and those that are listed.
    pub fn unasked(&self) -> BTreeMap<&NodeName, Unasked> {
        let reached: BTreeSet<_> = self.asked.keys().map(NodeName::canonical).collect();
        let apart = self
            .listed
            .iter()
            .filter(|it| !reached.contains(&it.canonical()));
        let failed = self.asked.iter();
        let failed = failed.filter_map(|(node, result)| Some((node, result.err()?)));
        let failed = failed.filter(|(node, _)| !trunkline_reconcile::is_helper(node));
        failed.chain(apart.map(|it| (it, Unasked::Apart))).collect()
    }

    /// The nodes whose older records did not fit.
    pub fn incomplete(&self) -> Vec<&NodeName> {
        let cut = self.histories.iter().filter(|(_, it)| it.is_cut);
        cut.map(|(node, _)| node).collect()
    }

    fn seen(&self) -> Vec<Seen<'_>> {
        let mut all = Vec::new();
        for (node, history) in &self.histories {
            for record in &history.records {
                let at = record.at_ms.saturating_add_signed(history.offset_ms);
                all.push(Seen::new(node.as_str(), at, record));
            }
        }
        fold::in_order(all)
    }

    /// Every record, oldest first, by our clock.
    pub fn events(&self) -> Vec<Event> {
        self.seen().iter().map(Seen::event).collect()
    }

    /// The records folded, oldest first. Each incident lists at most `events` of them.
    pub fn incidents(&self, deploys: Deploys, events: usize) -> Vec<Incident> {
        fold::fold(&self.seen(), deploys, events)
    }
}

impl History {
    fn trim(&mut self, bytes: usize) {
        let fit = fitting(&Vec::from_iter(&self.records), bytes);
        self.is_cut |= fit.contains(&false);
        let mut fit = fit.into_iter();
        self.records.retain(|_| fit.next() == Some(true));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::events::Store;
    use crate::events::exchange::Answer;
    use crate::events::record::Kind;
    use crate::events::store::Readers;

    const HOUR: Duration = Duration::from_secs(3600);

    fn name(alive: &str) -> NodeName {
        format!("{alive}@h").parse().unwrap()
    }

    fn store(times: impl IntoIterator<Item = u64>) -> Store {
        let mut store = Store::default();
        for at_ms in times {
            store.push(Record::new(at_ms, Kind::AgentStarted), Readers::SHARED);
        }
        store
    }

    /// Asks an agent whose clock shows `theirs` while ours goes from `ours` to 4 ms later.
    fn ask(merged: &mut Merged, node: &str, store: &Store, [ours, theirs]: [u64; 2]) {
        let request = Request::parse(&merged.query(&name(node)));
        let reply = Reply {
            links: None,
            answer: Ok(Answer::of(store, request, theirs)),
            between: [ours, ours + 4],
        };
        merged.take(&name(node), reply);
    }

    fn times(merged: &Merged) -> Vec<u64> {
        merged.events().iter().map(|it| it.at_ms).collect()
    }

    #[test]
    fn clocks_that_differ_are_corrected_and_those_that_agree_are_not() {
        let mut merged = Merged::new(HOUR, 1 << 20);
        let ours = 100_000_000;
        for (node, theirs, ago) in [
            ("a", ours + 2, 3002),
            ("b", 2 * ours, 2000),
            ("c", ours / 2, 1000),
        ] {
            let store = store([theirs - 2 * millis(HOUR), theirs - ago]);
            ask(&mut merged, node, &store, [ours, theirs]);
        }
        assert_eq!(times(&merged), [ours - 3000, ours - 1996, ours - 1000]);
    }

    #[test]
    fn each_record_is_taken_once_also_when_the_agent_restarts() {
        let (mut merged, mut first) = (Merged::new(HOUR, 1 << 20), store([1, 2]));
        ask(&mut merged, "a", &first, [9, 9]);
        first.push(Record::new(3, Kind::AgentStopped), Readers::SHARED);
        ask(&mut merged, "a", &first, [9, 9]);
        assert_eq!(times(&merged), [1, 2, 3]);
        let mut second = store([4]);
        second.run = first.run + 5;
        ask(&mut merged, "a", &second, [9, 9]);
        assert_eq!(times(&merged), [1, 2, 3, 4]);
        second.prepend(first.shared(0).cloned().collect());
        ask(&mut merged, "a", &second, [9, 9]);
        assert_eq!(times(&merged), [1, 2, 3, 4]);
    }

    #[test]
    fn answer_is_bounded_and_the_node_is_named_as_incomplete() {
        let mut merged = Merged::new(HOUR, 1600);
        ask(&mut merged, "a", &store(0..100), [100, 100]);
        assert_eq!(times(&merged), Vec::from_iter(90..100));
        assert_eq!(merged.incomplete(), [&name("a")]);
        assert_eq!(Request::parse("bytes=99999999999&x").bytes, MAX_BYTES);
    }

    #[test]
    fn answer_of_another_version_or_garbage_is_not_used() {
        let json = serde_json::to_vec(&Answer::default()).unwrap();
        for json in [&json[..], b"{", b""] {
            assert_eq!(
                Reply::of_json(json, 0).answer.err(),
                Some(Unasked::OtherVersion)
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_gave_nothing_are_named_and_a_silent_one_is_rarely_asked() {
        let (mut merged, requests) = (Merged::new(HOUR, 1 << 20), AtomicUsize::new(0));
        let ask = |hops: Vec<NodeName>, _| {
            std::future::ready(match hops.last().map(NodeName::alive) {
                None => Reply {
                    links: Some(["bare", "frozen"].map(name).into()),
                    answer: Ok(Answer {
                        listed: vec!["apart@h".to_owned(), "bare@h".to_owned()],
                        ..Answer::default()
                    }),
                    between: [0; 2],
                },
                Some("bare") => Unasked::NoAgent.into(),
                Some(_) => {
                    requests.fetch_add(1, Ordering::Relaxed);
                    Unasked::Silent.into()
                }
            })
        };
        for _ in 0..40 {
            merged.begin_round();
            merged.gather(&name("a"), ask).await;
            let unasked = Vec::from_iter(merged.unasked().into_values());
            assert_eq!(unasked, [Unasked::Apart, Unasked::NoAgent, Unasked::Silent]);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(requests.into_inner(), 2);
    }
}
