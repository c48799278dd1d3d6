//! The name servers that the local node has of its own, as from an inetrc.
//! `elixir/lib/trunkline/name_servers.ex` is the other end.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hickory_proto::rr::{Name, RecordType};
use tokio::time::{Instant, timeout};

use super::failure::DnsFailure;
use super::families::GRACE;
use super::lookup::{MAX_NAMES, Upstream};
use super::message::Found;
use super::servers::{SystemConfig, parse_nameserver};
use crate::env::Env;

/// Each line is a group of servers: their addresses, a `;`, and their search list. A line without
/// addresses has the node's domain, which applies while the system has no search list.
const VARIABLE: &str = "TRUNKLINE_NAME_SERVERS";

/// Longer than a group waits for its first server, and shorter than the child waits at the boot.
pub(super) const HEAD_START: Duration = Duration::from_secs(3);

/// What the node's resolver has beyond the system's.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings {
    /// The node's groups of servers, in the order of use.
    groups: Vec<SystemConfig>,
    /// The search list for a system that has none.
    domains: Vec<String>,
}

impl Settings {
    pub(super) fn read(env: &Env) -> Self {
        let mut settings = Self::default();
        for line in env.text(VARIABLE).unwrap_or_default().lines() {
            let (servers, rest) = line.split_once(';').unwrap_or((line, ""));
            let servers = Vec::from_iter(servers.split_whitespace().flat_map(parse_nameserver));
            let search = rest.split(';').take(1).flat_map(str::split_whitespace);
            if servers.is_empty() {
                settings.domains.extend(search.map(str::to_owned));
            } else {
                let group = SystemConfig::fixed(&servers).or_search(search);
                settings.groups.push(group);
            }
        }
        settings
    }

    /// The node's groups, and then the `system`.
    pub(super) fn before(&self, system: SystemConfig) -> Groups {
        let system = system.or_search(self.domains.iter().map(String::as_str));
        Groups::new(self.groups.iter().cloned().chain([system]))
    }
}

/// The groups of servers in the order of use. The system's is the last.
pub(super) struct Groups {
    all: Vec<Upstream>,
    /// The group that last knew each name.
    knew: Mutex<HashMap<Name, usize>>,
}

impl Groups {
    pub(super) fn new(all: impl IntoIterator<Item = SystemConfig>) -> Self {
        Self {
            all: all.into_iter().map(Upstream::new).collect(),
            knew: Mutex::default(),
        }
    }

    /// The answer of the first group that knows `name`. While that group fails, no later one is
    /// asked: a server that lacks a private zone must not turn its outage into another answer.
    pub(super) async fn resolve(
        &self,
        name: &Name,
        kind: RecordType,
        until: Instant,
    ) -> Result<Found, DnsFailure> {
        if let [only] = &self.all[..] {
            return only.resolve(name, kind, until).await;
        }
        // The lookup of the other family runs at the same time, and may find the owner first.
        let owner = || self.knew().get(name).copied();
        let is_outage = |it: &Result<_, _>| it.as_ref().is_err_and(DnsFailure::is_transient);

        // The last group that got a second question. That question has its own time limit.
        let mut asked_twice = None;
        let ask = async |index: usize, question: Question| {
            (
                index,
                question.ask(&self.all[index], name, kind, until).await,
            )
        };
        let mut results = Vec::new();
        let mut running = FuturesUnordered::new();
        let mut asked = 0;
        loop {
            let has_ended = |group| results.iter().any(|(index, _)| *index == group);
            let is_running = |group| group < asked && !has_ended(group);
            let must_wait = owner().is_some_and(is_running) || asked_twice.is_some_and(is_running);
            let mut head_start = Duration::MAX;
            if let Some(group) = self.all.get(asked).filter(|_| !must_wait) {
                running.push(ask(asked, Question::First));
                asked += 1;
                head_start = match group.has_missed(HEAD_START) {
                    // A group that is silent for good must not delay each lookup.
                    true => GRACE,
                    false => HEAD_START,
                };
            }

            let sent = Instant::now();
            let next_end = async {
                loop {
                    match running.next().await? {
                        (index, Outcome::Ends(result, knows)) => {
                            break Some((index, result, knows));
                        }
                        (index, Outcome::Needs(question)) => {
                            asked_twice = Some(index);
                            running.push(ask(index, question));
                        }
                    }
                }
            };
            let (index, result, knows) = match timeout(head_start, next_end).await {
                Ok(Some(answer)) => answer,
                Ok(None) => break,
                Err(_) if head_start == HEAD_START => {
                    self.all[asked - 1].note_miss(name, kind, sent);
                    continue;
                }
                Err(_) => continue,
            };
            let is_owner = Some(index) == owner();
            match knows {
                Knows::Yes => {
                    self.remember(name, index);
                    return result;
                }
                Knows::Perhaps if is_owner => return result,
                // Only a failed question for A is a sign of an outage. Some servers drop each one
                // for AAAA (RFC 4074 section 4.1), which must not hide the later groups for good.
                Knows::Perhaps if owner().is_none() && kind == RecordType::AAAA => return result,
                Knows::No if is_owner && is_outage(&result) => return result,
                Knows::Perhaps | Knows::No => results.push((index, result)),
            }
        }

        // Unless a group has known the name, one that fails may have it.
        let owner = owner();
        let rank = |(index, it): &(usize, _)| (Some(*index) != owner, !is_outage(it), *index);
        let best = results.into_iter().min_by_key(rank);
        best.map_or(Err(DnsFailure::NoAddress), |(_, result)| result)
    }

    fn remember(&self, name: &Name, group: usize) {
        let mut knew = self.knew();
        if knew.len() >= MAX_NAMES {
            knew.clear();
        }
        knew.insert(name.clone(), group);
    }

    fn knew(&self) -> MutexGuard<'_, HashMap<Name, usize>> {
        self.knew.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a group knows a name.
enum Knows {
    Yes,
    No,
    /// It has no addresses of this family, and the question for the other one failed.
    Perhaps,
}

/// A question to one group.
enum Question {
    First,
    /// The first answer was `empty`. Addresses of the `other` family show that the group knows the
    /// name.
    OtherFamily {
        empty: Found,
        other: RecordType,
    },
}

/// What a question leads to.
enum Outcome {
    /// The group's result for the first question, and whether it knows the name.
    Ends(Result<Found, DnsFailure>, Knows),
    Needs(Question),
}

impl Question {
    async fn ask(self, group: &Upstream, name: &Name, kind: RecordType, until: Instant) -> Outcome {
        let Self::OtherFamily { empty, other } = self else {
            let then = |empty, other| Outcome::Needs(Self::OtherFamily { empty, other });
            return match (group.resolve(name, kind, until).await, kind) {
                (Ok(found), _) if !found.data.is_empty() => Outcome::Ends(Ok(found), Knows::Yes),
                (Ok(empty), RecordType::A) => then(empty, RecordType::AAAA),
                (Ok(empty), RecordType::AAAA) => then(empty, RecordType::A),
                (result, _) => Outcome::Ends(result, Knows::No),
            };
        };
        let knows = match timeout(HEAD_START, group.resolve(name, other, until)).await {
            Ok(Ok(found)) if found.data.is_empty() => Knows::No,
            Ok(Ok(_)) => Knows::Yes,
            Ok(Err(why)) if why.is_missing_name() => Knows::No,
            Ok(Err(_)) | Err(_) => Knows::Perhaps,
        };
        Outcome::Ends(Ok(empty), knows)
    }
}
