//! Tells new authenticated packets from recorded ones, by the time in each packet.

use std::collections::BTreeMap;

use trunkline_proto::NodeName;

use super::members::MAX_NODES;

/// How far the clocks of two hosts may differ, in milliseconds. An older packet is refused without
/// a memory of it.
const WINDOW: u64 = 60_000;

/// The time of the last packet of each node, in milliseconds since 1970. Older than [`WINDOW`] it
/// is forgotten.
#[derive(Debug, Default)]
pub(super) struct Replay {
    last: BTreeMap<NodeName, u64>,
}

/// What the time in a packet says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Age {
    New,
    /// It, or a later one of the same node, came before.
    Repeated,
    /// Sent long ago, or in the future.
    Foreign,
}

impl Replay {
    /// Judges a packet that `node` sent at `time`. `now` is our clock.
    pub(super) fn judge(&mut self, now: u64, node: &NodeName, time: u64) -> Age {
        if now.abs_diff(time) > WINDOW {
            return Age::Foreign;
        }
        if let Some(last) = self.last.get_mut(node) {
            if time <= *last {
                return Age::Repeated;
            }
            *last = time;
            return Age::New;
        }
        if self.last.len() >= MAX_NODES {
            self.last.retain(|_, last| now.abs_diff(*last) <= WINDOW);
        }
        // Only holders of the secret can fill it. Further nodes have no place among the members.
        if self.last.len() >= MAX_NODES {
            return Age::Repeated;
        }
        self.last.insert(node.clone(), time);
        Age::New
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    #[test]
    fn recorded_packets_are_refused_at_any_later_time() {
        let mut replay = Replay::default();
        let node = name("a@h");
        let sent = 1_000_000;
        assert_eq!(replay.judge(sent, &node, sent), Age::New);
        assert_eq!(replay.judge(sent + 1, &node, sent), Age::Repeated);
        assert_eq!(replay.judge(sent + 2, &node, sent - 1), Age::Repeated);
        assert_eq!(replay.judge(sent + 2, &name("b@h"), sent), Age::New);
        assert_eq!(replay.judge(sent + 3, &node, sent + 1), Age::New);
        // Also after a restart, which empties the memory.
        let later = sent + WINDOW + 1;
        assert_eq!(Replay::default().judge(later, &node, sent), Age::Foreign);
        assert_eq!(replay.judge(sent, &node, later), Age::Foreign);
    }

    #[test]
    fn memory_is_bounded_and_serves_new_nodes_after_the_window() {
        let mut replay = Replay::default();
        let fill = |replay: &mut Replay, now| {
            let names = (0..2 * MAX_NODES).map(|n| name(&format!("n{n}@h{now}")));
            let ages = names.map(|node| replay.judge(now, &node, now));
            ages.filter(|age| *age == Age::New).count()
        };
        assert_eq!(fill(&mut replay, 100_000), MAX_NODES);
        assert_eq!(fill(&mut replay, 100_001), 0);
        assert_eq!(fill(&mut replay, 100_001 + WINDOW), MAX_NODES);
        assert_eq!(replay.last.len(), MAX_NODES);
    }
}
