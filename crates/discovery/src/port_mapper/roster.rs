//! Asks many hosts, each on its own schedule.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use trunkline_proto::NodeName;

use super::MapperFailure;
use super::asker::{Asker, Known, Question, Wanted};
use crate::dns::Resolver;
use crate::error::DnsFailure;
use crate::usage::counted_here;

/// How many hosts are asked at once. Each needs a socket, of which a process has 1024.
const SIDE_BY_SIDE: usize = 512;
/// The limit for one host, including the lookup of its name. TCP repeats a lost SYN after a second.
const LIMIT: Duration = Duration::from_secs(2);
/// How long a round waits for hosts that answered before. Later answers count in the next round.
const WAIT: Duration = Duration::from_millis(1500);
/// Greetings end this long before one of these limits.
const MARGIN: Duration = Duration::from_millis(100);
/// The wait between two requests to a host that doesn't answer. It doubles from the first to the
/// second value.
const SILENT: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(30)];
/// While no other host has answered, the silence may be our own network's. A host is then asked at each
/// poll, until it has failed this often. That takes longer than a booting node waits for silent hosts.
const DOUBTED: u32 = 8;
/// How long a new host can stay without an answer before it is reported, because it may be booting.
const BOOTING: Duration = Duration::from_secs(15);
/// The time that a deploy has to restart or unlist a host, as in the engine.
const RESTARTING: Duration = Duration::from_secs(40);
/// A host that is no longer listed is remembered for this many rounds, because samples of addresses
/// vary.
const KEPT: u64 = 12;

const LOOPBACK: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::LOCALHOST),
    IpAddr::V6(Ipv6Addr::LOCALHOST),
];

/// Asks hosts and keeps their last answers.
#[derive(Debug)]
pub(super) struct Roster {
    pub(super) asker: Asker,
    /// Other names are not even greeted.
    pub(super) wanted: Wanted,
    /// Resolves host names.
    resolver: Resolver,
    seen: Arc<Mutex<Seen>>,
    turns: Arc<Semaphore>,
}

#[derive(Debug, Default)]
struct Seen {
    round: u64,
    hosts: BTreeMap<String, Host>,
}

#[derive(Debug)]
struct Host {
    /// The last good answer.
    names: Vec<Known>,
    answered: bool,
    /// Why there was no answer since.
    failed: Option<HostFailure>,
    failures: u32,
    /// When the first of these failures came.
    failed_at: Instant,
    /// When the first of its answers without a name came.
    empty_since: Option<Instant>,
    /// Whether a request is running.
    asking: bool,
    /// No request before this.
    next: Instant,
    /// Failures are reported from this time on.
    patience: Instant,
    /// The last round in which the host was listed.
    round: u64,
}

/// The state of a host.
#[derive(Clone, Debug)]
pub(super) struct Heard {
    pub(super) names: Vec<Known>,
    /// Whether it has ever answered.
    pub(super) answered: bool,
    /// Why it doesn't answer now.
    pub(super) failed: Option<HostFailure>,
    /// Whether to report that.
    pub(super) noted: bool,
    /// Whether a deploy may be the cause.
    pub(super) may_restart: bool,
    /// Whether it has answered without a name for longer than a restart takes.
    pub(super) stays_empty: bool,
}

impl Heard {
    /// Whether it has no names, and is silent. The first request may still be running.
    pub(super) const fn is_unheard(&self) -> bool {
        match &self.failed {
            Some(HostFailure::Mapper(MapperFailure::Silent(_))) => self.names.is_empty(),
            Some(_) => false,
            None => !self.answered,
        }
    }
}

/// Why a host gave no names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum HostFailure {
    Unresolved(DnsFailure),
    Mapper(MapperFailure),
}

impl Roster {
    pub(super) fn new(asker: Asker, resolver: Resolver) -> Self {
        Self {
            asker,
            wanted: Wanted::new(|_| true),
            resolver,
            seen: Arc::default(),
            turns: Arc::new(Semaphore::new(SIDE_BY_SIDE)),
        }
    }

    /// The state of each host, after asking those that are due. Hosts that didn't answer last time
    /// are asked, too, but not waited for.
    pub(super) async fn hear(&self, me: Option<&NodeName>, hosts: &[String]) -> Vec<Heard> {
        let mut due = lock(&self.seen).begin(hosts, me.map(NodeName::host));
        // The limited slots are taken in this order.
        due.sort_by_key(|(_, _, was_silent)| *was_silent);
        let mut waited = Vec::new();
        for (host, before, was_silent) in due {
            // A round can do without the answer of a host whose names it has.
            let limit = if before.is_empty() { WAIT } else { LIMIT };
            let asked = tokio::spawn(counted_here(self.ask(Question {
                me: me.cloned(),
                host,
                before,
                wanted: self.wanted.clone(),
                due: Some(Instant::now() + limit - MARGIN),
            })));
            if !was_silent {
                waited.push(asked);
            }
        }
        // Requests that take longer continue in the background.
        let in_time = timeout(WAIT, join_all(waited)).await;
        drop(in_time);
        lock(&self.seen).heard(hosts)
    }

    /// The request ends by itself, even if its caller is gone.
    fn ask(&self, question: Question) -> impl Future<Output = ()> + Send + 'static {
        let asker = self.asker.clone();
        let resolver = self.resolver.clone();
        let seen = Arc::clone(&self.seen);
        let turns = Arc::clone(&self.turns);
        async move {
            let Ok(_turn) = turns.acquire().await else {
                return;
            };
            let answer = timeout(LIMIT, ask(&asker, &resolver, &question)).await;
            let silent = HostFailure::Mapper(MapperFailure::Silent(asker.port));
            let answer = answer.unwrap_or(Err(silent));
            lock(&seen).learned(&question.host, answer);
        }
    }
}

impl Drop for Roster {
    fn drop(&mut self) {
        // Requests that have not begun are cancelled.
        self.turns.close();
    }
}

async fn ask(
    asker: &Asker,
    resolver: &Resolver,
    question: &Question,
) -> Result<Vec<Known>, HostFailure> {
    let addresses = match question.host.parse::<IpAddr>() {
        Ok(ip) => vec![ip],
        Err(_) => match resolver.addresses(&question.host).await {
            Ok(found) => found,
            // The name of our own host need not resolve.
            Err(_) if is_here(question) => LOOPBACK.to_vec(),
            Err(why) => return Err(HostFailure::Unresolved(why)),
        },
    };
    let names = asker.ask(&addresses, question).await;
    names.map_err(HostFailure::Mapper)
}

fn is_here(question: &Question) -> bool {
    let me = question.me.as_ref();
    question.host == "localhost" || me.is_some_and(|me| me.host() == question.host)
}

impl Seen {
    /// Marks the hosts that are due as asked. Returns each with its last good answer, and whether
    /// it failed to answer last time. `own` is the local node's host.
    fn begin(&mut self, hosts: &[String], own: Option<&str>) -> Vec<(String, Vec<Known>, bool)> {
        let now = Instant::now();
        self.round += 1;
        let round = self.round;
        let first = self.round == 1;

        let is_heard = |(name, host): (&String, &Host)| host.answered && own != Some(name);
        let is_cut_off = own.is_some() && !self.hosts.iter().any(is_heard);

        let mut due = Vec::new();
        for name in hosts {
            let host = self.hosts.entry(name.clone()).or_insert_with(|| Host {
                names: Vec::new(),
                answered: false,
                failed: None,
                failures: 0,
                failed_at: now,
                empty_since: None,
                asking: false,
                next: now,
                // `trunkline discover` asks once and reports everything. The local node may still
                // be starting.
                patience: match first && own != Some(name) {
                    true => now,
                    false => now + BOOTING,
                },
                round,
            });
            host.round = round;
            let is_doubted = is_cut_off && host.failures < DOUBTED;
            if !host.asking && (host.next <= now || is_doubted) {
                host.asking = true;
                let was_silent = host.is_silent() && !is_doubted;
                due.push((name.clone(), host.names.clone(), was_silent));
            }
        }

        self.hosts
            .retain(|_, host| host.asking || host.round + KEPT > round);
        due
    }

    fn learned(&mut self, host: &str, answer: Result<Vec<Known>, HostFailure>) {
        let Some(host) = self.hosts.get_mut(host) else {
            return;
        };

        let now = Instant::now();
        host.asking = false;
        host.next = now;

        let is_empty = answer.as_ref().is_ok_and(Vec::is_empty);
        host.empty_since = is_empty.then(|| host.empty_since.unwrap_or(now));
        match answer {
            Ok(names) => {
                host.names = names;
                host.answered = true;
                host.failed = None;
                host.failures = 0;
                host.patience = now;
            }
            Err(why) => {
                if let HostFailure::Mapper(MapperFailure::NotEpmd { .. }) = why {
                    // A booting host doesn't answer at all. This one did, so failures are reported
                    // at once.
                    host.patience = now;
                }
                if host.failed.replace(why).is_none() {
                    host.failed_at = now;
                }
                host.failures = host.failures.saturating_add(1);
                if host.is_silent() {
                    let doubled = SILENT[0] * (1 << (host.failures - 1).min(8));
                    host.next = now + doubled.min(SILENT[1]);
                }
            }
        }
    }

    fn heard(&self, hosts: &[String]) -> Vec<Heard> {
        let now = Instant::now();
        let each = hosts.iter().map(|name| {
            let host = self.hosts.get(name);
            Heard {
                names: host.map_or_else(Vec::new, |host| host.names.clone()),
                answered: host.is_some_and(|host| host.answered),
                failed: host.and_then(|host| host.failed.clone()),
                noted: host.is_some_and(|host| host.patience <= now),
                may_restart: host.is_some_and(Host::may_restart),
                stays_empty: host
                    .and_then(|host| host.empty_since)
                    .is_some_and(|since| now - since >= RESTARTING),
            }
        });
        each.collect()
    }
}

impl Host {
    fn may_restart(&self) -> bool {
        let is_away = matches!(
            self.failed,
            Some(HostFailure::Mapper(
                MapperFailure::Refused(_) | MapperFailure::Silent(_)
            ))
        );
        is_away && self.failed_at.elapsed() < RESTARTING
    }

    /// Whether a request to this host is likely to take the whole time limit.
    fn is_silent(&self) -> bool {
        let silent = |why: &HostFailure| {
            matches!(
                why,
                HostFailure::Mapper(MapperFailure::Silent(_)) | HostFailure::Unresolved(_)
            )
        };
        self.failed.as_ref().is_some_and(silent)
    }
}

fn lock(seen: &Mutex<Seen>) -> MutexGuard<'_, Seen> {
    seen.lock().unwrap_or_else(PoisonError::into_inner)
}
