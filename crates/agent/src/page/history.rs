//! The events of the last day, in bounded memory.

use std::collections::VecDeque;

use serde::Serialize;
use trunkline::ClusterEvent;
use trunkline_reconcile::Event;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// Above this size the oldest entries are dropped early.
const MAX_BYTES: usize = 4 << 20;
/// Longer texts are cut.
const MAX_CHARS: usize = 1000;
/// The most entries in one event of the stream.
const BATCH: usize = 256;

#[derive(Serialize)]
struct Entry {
    at_ms: u64,
    kind: &'static str,
    warning: bool,
    text: Box<str>,
}

impl Entry {
    /// Includes the allocator's overhead and the queue's spare capacity.
    fn size(&self) -> usize {
        self.text.len() + 16 + 2 * size_of::<Self>()
    }

    const fn is_expired(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.at_ms) > DAY_MS
    }
}

#[derive(Default)]
pub(super) struct History {
    entries: VecDeque<Entry>,
    dropped: u64,
    bytes: usize,
}

impl History {
    pub(super) fn push(&mut self, at_ms: u64, event: &ClusterEvent) {
        let mut text = event.to_string();
        if let Some((end, _)) = text.char_indices().nth(MAX_CHARS) {
            text.replace_range(end.., "…");
        }
        let entry = Entry {
            at_ms,
            kind: kind(event),
            warning: event.is_warning(),
            text: text.as_str().into(),
        };
        self.bytes += entry.size();
        self.entries.push_back(entry);
        while let Some(oldest) = self.entries.front()
            && (self.bytes > MAX_BYTES || oldest.is_expired(at_ms))
        {
            self.bytes -= oldest.size();
            self.dropped += 1;
            self.entries.pop_front();
        }
    }

    /// The entries from number `next` on, as a JSON array. Advances `next`.
    pub(super) fn batch(&self, next: &mut u64, now_ms: u64) -> Option<String> {
        *next = self.dropped.max(*next);
        let unsent = self.entries.iter().skip((*next - self.dropped) as usize);
        let current = unsent
            .inspect(|_| *next += 1)
            .filter(|entry| !entry.is_expired(now_ms));
        let batch: Vec<_> = current.take(BATCH).collect();
        batch.first()?;
        serde_json::to_string(&batch).ok()
    }
}

const fn kind(event: &ClusterEvent) -> &'static str {
    match event {
        ClusterEvent::Attached { .. } | ClusterEvent::Engine(Event::Connected { .. }) => "join",
        ClusterEvent::Detached { .. } | ClusterEvent::Engine(Event::Lost { .. }) => "loss",
        ClusterEvent::Engine(
            Event::Listed { .. }
            | Event::SourceFailed { .. }
            | Event::SourceRecovered { .. }
            | Event::Note { .. }
            | Event::Alarm { .. }
            | Event::AlarmOver { .. },
        ) => "source",
        _ => "other",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A day in which each of 200 nodes is lost and comes back at this interval.
    fn day(minutes: usize) -> History {
        let mut history = History::default();
        for at in (0..DAY_MS).step_by(minutes * 60_000) {
            for n in 0..200 {
                let peer = || format!("storefront@10.20.100.{n}").parse().unwrap();
                let why = "connection_closed".to_owned();
                history.push(at, &ClusterEvent::Engine(Event::Lost { peer: peer(), why }));
                history.push(at, &ClusterEvent::Engine(Event::Connected { peer: peer() }));
            }
        }
        history
    }

    fn sent(history: &History, now_ms: u64) -> usize {
        let mut next = 0;
        let batches = std::iter::from_fn(|| history.batch(&mut next, now_ms));
        batches.map(|batch| batch.matches("at_ms").count()).sum()
    }

    #[test]
    fn day_of_200_nodes_takes_less_than_8_mib() {
        for history in [day(30), day(2)] {
            let texts = history.entries.iter().map(|entry| entry.text.len() + 32);
            let bytes = texts.sum::<usize>() + history.entries.capacity() * size_of::<Entry>();
            assert!(bytes < 8 << 20, "{bytes}");
            assert!(sent(&history, DAY_MS) >= 48 * 400);
        }
    }

    #[test]
    fn entries_expire_after_a_day_and_long_texts_are_cut() {
        let mut history = day(60);
        assert_eq!(sent(&history, DAY_MS + 1), 23 * 400);
        history.push(2 * DAY_MS, &ClusterEvent::Note("é".repeat(5000)));
        assert_eq!(history.entries.len(), 1);
        assert_eq!(history.entries[0].text.chars().count(), MAX_CHARS + 1);
    }
}
