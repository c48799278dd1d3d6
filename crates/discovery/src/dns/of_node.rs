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
use super::lookup::Upstream;
use super::message::Found;
use super::servers::{SystemConfig, parse_nameserver};
use crate::env::Env;

/// Each line is a group of servers: their addresses, a `;`, and their search list. A line without
/// addresses has the node's domain, which applies while the system has no search list.
const VARIABLE: &str = "TRUNKLINE_NAME_SERVERS";

/// Longer than a group waits for its first server, and shorter than the child waits at the boot.
const HEAD_START: Duration = Duration::from_secs(3);

/// The targets of SRV records come and go, so the memory of names has a bound.
const MAX_NAMES: usize = 1024;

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
        let (owner, first_useful) = {
            let knew = self.knew();
            (knew.get(name).copied(), knew.values().min().copied())
        };
        let is_outage = |it: &Result<_, _>| it.as_ref().is_err_and(DnsFailure::is_transient);

        let mut results = Vec::new();
        let mut waiting = self.all.iter().enumerate();
        let mut running = FuturesUnordered::new();
        let mut head_start = HEAD_START;
        loop {
            if let Some((index, group)) = waiting.next() {
                running.push(async move { (index, ask(group, name, kind, until).await) });
                head_start = match Some(index) {
                    this if this == owner => Duration::MAX,
                    // A group that is silent for good must not delay each lookup.
                    this if this < first_useful => GRACE,
                    _ => HEAD_START,
                };
            }
            match timeout(head_start, running.next()).await {
                Ok(Some((index, (result, true)))) => {
                    self.remember(name, index);
                    return result;
                }
                Ok(Some((index, (result, _)))) if Some(index) == owner && is_outage(&result) => {
                    return result;
                }
                Ok(Some((index, (result, _)))) => results.push((index, result)),
                Ok(None) => break,
                Err(_) => {}
            }
        }

        // Unless a group has known the name, one that fails may have it.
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

/// The result, and whether the group knows the name. Addresses of the other family show that too.
async fn ask(
    group: &Upstream,
    name: &Name,
    kind: RecordType,
    until: Instant,
) -> (Result<Found, DnsFailure>, bool) {
    let has_records = |it: &Result<Found, _>| it.as_ref().is_ok_and(|it| !it.data.is_empty());
    let result = group.resolve(name, kind, until).await;
    let is_known = has_records(&result);
    let other = match kind {
        _ if is_known || result.is_err() => return (result, is_known),
        RecordType::A => RecordType::AAAA,
        RecordType::AAAA => RecordType::A,
        _ => return (result, false),
    };
    let other = timeout(GRACE, group.resolve(name, other, until)).await;
    (result, other.is_ok_and(|it| has_records(&it)))
}
