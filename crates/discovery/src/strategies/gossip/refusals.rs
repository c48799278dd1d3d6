//! Remembers why packets were ignored, so that an operator sees each reason once.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use tokio::time::Instant;

use super::members::SILENCE;
use super::packets::Refusal;

/// One sender for each reason, with the time of its last packet. It stays the same sender as long
/// as it goes on, because each new text is a new line in the log.
#[derive(Debug, Default)]
pub(super) struct Refusals(BTreeMap<Refusal, (Ipv4Addr, Instant)>);

impl Refusals {
    pub(super) fn add(&mut self, now: Instant, from: Ipv4Addr, why: Refusal) {
        let (sender, last) = self.0.entry(why).or_insert((from, now));
        if *sender == from || now.duration_since(*last) >= SILENCE {
            (*sender, *last) = (from, now);
        }
    }

    /// One sentence for each reason of late. Clusters may share a network, so another secret is a
    /// fault only for a node that hears no peer.
    pub(super) fn notes(&self, now: Instant, is_alone: bool) -> impl Iterator<Item = String> {
        let late = self
            .0
            .iter()
            .filter(move |(_, (_, last))| now.duration_since(*last) < SILENCE)
            .filter(move |(why, _)| {
                is_alone || !matches!(why, Refusal::Unreadable | Refusal::Clear)
            });
        late.map(|(why, (sender, _))| format!("ignores packets of {sender}: {why}"))
    }
}
