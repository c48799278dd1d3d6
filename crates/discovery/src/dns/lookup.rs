//! Looks up a name: tries the names of the search list, follows aliases, and asks one server after
//! another.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use hickory_proto::rr::{Name, RecordType};
use tokio::time::Instant;

use super::exchange;
use super::failure::DnsFailure;
use super::message::{Found, MAX_ALIASES, Question, Reply};
use super::servers::SystemConfig;
use super::verdict::{Flaw, Said, Verdict};

/// If a server answered after an earlier one failed, it is asked first for this time.
const PREFERENCE: Duration = Duration::from_secs(60);

/// The result for one name.
type Outcome = Result<Found, Vec<Verdict>>;

/// The servers, and the state of their order.
#[derive(Debug)]
pub(super) struct Upstream {
    config: SystemConfig,
    /// The server that is asked first, and since when.
    preferred: Mutex<Option<(usize, Instant)>>,
    /// The number of queries, for `rotate`.
    questions: AtomicUsize,
}

impl Upstream {
    pub(super) fn new(config: SystemConfig) -> Self {
        Self {
            config,
            preferred: Mutex::default(),
            questions: AtomicUsize::new(0),
        }
    }

    /// The records of `name`, or why each server had none.
    pub(super) async fn resolve(
        &self,
        name: &Name,
        kind: RecordType,
        until: Instant,
    ) -> Result<Found, DnsFailure> {
        let mut tried = Vec::new();
        let found = self.search(name, kind, until, &mut tried).await;
        found.map_err(|verdicts| DnsFailure::Servers { verdicts, tried })
    }

    /// Tries all names that `name` can stand for. The first one with records is used, whatever
    /// servers answer about earlier ones.
    async fn search(
        &self,
        name: &Name,
        kind: RecordType,
        until: Instant,
        tried: &mut Vec<String>,
    ) -> Outcome {
        let names = self.config.candidates(name);
        let as_written = names[0].num_labels() == name.num_labels();

        let mut outcomes = Vec::new();
        for (name, after_it) in names.iter().zip((0..names.len()).rev()) {
            tried.push(super::records::host(name));
            let now = Instant::now();
            let left = until.saturating_duration_since(now);
            // If servers don't answer about one name, half of the remaining time is left for the
            // others.
            let until = now + if after_it == 0 { left } else { left / 2 };
            let outcome = self.one(name.clone(), kind, until).await;
            if outcome.as_ref().is_ok_and(|found| !found.data.is_empty()) {
                return outcome;
            }

            let absent = outcome.as_ref().is_err_and(|said| is_absent(said));
            if (after_it > 0 || absent)
                && let Some(none) = self.other_family(name, kind, until).await
            {
                return if absent { Ok(none) } else { outcome };
            }
            // The search goes on after a failure, so that one broken search domain can't hide the
            // cluster (ADR 8).
            outcomes.push(outcome);
        }

        telling(outcomes, as_written)
    }

    /// A host has one name. If `name` has addresses of the other family, it is the right host and
    /// has none of this family. Some servers answer NXDOMAIN instead if only the AAAA record is
    /// missing (RFC 4074 section 4.2).
    async fn other_family(&self, name: &Name, kind: RecordType, until: Instant) -> Option<Found> {
        let other = match kind {
            RecordType::A => RecordType::AAAA,
            RecordType::AAAA => RecordType::A,
            _ => return None,
        };
        let found = self.one(name.clone(), other, until).await.ok()?;
        (!found.data.is_empty()).then(|| Found {
            ttl: found.ttl,
            ..Found::default()
        })
    }

    /// Looks up one complete name. Aliases that the answer does not resolve are looked up one by
    /// one.
    async fn one(
        &self,
        name: Name,
        kind: RecordType,
        until: Instant,
    ) -> Result<Found, Vec<Verdict>> {
        let mut question = Question { name, kind };
        let mut longest = Duration::MAX;
        let mut answered_by = None;
        for _ in 0..MAX_ALIASES {
            let (server, reply) = self.all_servers(&question, until).await?;
            answered_by = Some(server);
            match reply {
                Reply::Alias(name, ttl) => {
                    longest = longest.min(ttl);
                    question.name = name;
                }
                Reply::Records(mut found) => {
                    found.ttl = found.ttl.min(longest);
                    return Ok(found);
                }
            }
        }
        let said = Said::NoAnswer(Flaw::Aliases);
        Err(answered_by
            .map(|server| Verdict { server, said })
            .into_iter()
            .collect())
    }

    /// The first answer of any server. Each server gets its share of the remaining time, but at
    /// most `timeout`. Further rounds ask only the servers that did not answer.
    async fn all_servers(
        &self,
        question: &Question,
        until: Instant,
    ) -> Result<(SocketAddr, Reply), Vec<Verdict>> {
        let servers = &self.config.servers;
        let turns = self.config.turns;
        let first = self.first();

        // In the order of the configuration, so that the same fault always has the same text.
        let mut verdicts = BTreeMap::new();
        let mut left = u32::try_from(servers.len()).unwrap_or(u32::MAX) * turns.rounds();
        for index in self.round_and_round(first) {
            let spoke = |it: &Verdict| it.said != Said::Timeout;
            let asked = left;
            left -= 1;
            if verdicts.get(&index).is_some_and(spoke) {
                continue;
            }

            let server = servers[index];
            let now = Instant::now();
            let share = until.saturating_duration_since(now) / asked;
            let share = turns.timeout.map_or(share, |most| share.min(most));
            let answer = exchange::ask(server, question, now + share).await;
            match answer.and_then(|message| question.read(&message)) {
                Ok(reply) => {
                    self.prefer(first, index);
                    return Ok((server, reply));
                }
                Err(said) => {
                    let ends = said == Said::NoSuchName;
                    verdicts.insert(index, Verdict { server, said });
                    if ends {
                        break;
                    }
                }
            }
        }

        Err(verdicts.into_values().collect())
    }

    /// The indexes of the servers, beginning with `first`, repeated for each round.
    fn round_and_round(&self, first: usize) -> impl Iterator<Item = usize> + use<> {
        let count = self.config.servers.len();
        let rounds = 0..self.config.turns.rounds();
        rounds.flat_map(move |_| (0..count).map(move |turn| (first + turn) % count))
    }

    /// The server that is asked first.
    fn first(&self) -> usize {
        let next = || match self.config.turns.rotate {
            true => self.questions.fetch_add(1, Ordering::Relaxed) % self.config.servers.len(),
            false => 0,
        };
        self.preferred().unwrap_or_else(next)
    }

    fn preferred(&self) -> Option<usize> {
        let preferred = *self
            .preferred
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let recent = preferred.filter(|(_, since)| since.elapsed() < PREFERENCE);
        recent.map(|(index, _)| index)
    }

    /// Remembers the server that answered. With `rotate` this is needed only if the first one did
    /// not.
    fn prefer(&self, first: usize, index: usize) {
        if self.config.turns.rotate && index == first {
            return;
        }
        let mut preferred = self
            .preferred
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        match *preferred {
            Some((before, _)) if before == index => {}
            _ => *preferred = Some((index, Instant::now())),
        }
    }
}

/// The result if no name has records. If the name as written was tried first, its result is used.
/// Otherwise a failure takes precedence, then a name that exists.
fn telling(mut outcomes: Vec<Outcome>, as_written: bool) -> Outcome {
    if as_written {
        return outcomes.swap_remove(0);
    }
    let weight = |outcome: &Outcome| match outcome {
        Err(said) if !is_absent(said) => 2,
        Ok(_) => 1,
        Err(_) => 0,
    };
    // `max_by_key` returns the last of several equal ones.
    let all = outcomes.into_iter().rev();
    all.max_by_key(weight).unwrap_or_else(|| Err(Vec::new()))
}

fn is_absent(verdicts: &[Verdict]) -> bool {
    verdicts
        .iter()
        .any(|verdict| verdict.said == Said::NoSuchName)
}

#[cfg(test)]
mod tests;
