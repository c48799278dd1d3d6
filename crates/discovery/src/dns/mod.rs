//! The resolver for all lookups, also those of the HTTP client, so that a static binary needs no
//! NSS. hickory reads and writes the messages. The choice of servers, the validation of answers and
//! the handling of failures are ours (`docs/adr/0008-the-resolver.md`).

mod cache;
mod exchange;
pub(crate) mod failure;
pub(crate) mod families;
mod hosts;
mod lookup;
mod message;
mod of_node;
mod race;
mod records;
mod servers;
mod silence;
mod verdict;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use hickory_proto::rr::{Name, RData, RecordType};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

pub use records::Srv;
pub use servers::NameserverError;
pub(crate) use servers::parse_nameserver;
pub(crate) use servers::search_domains;
pub use verdict::{Flaw, Said, Verdict};

use cache::Cache;
use failure::DnsFailure;
use hosts::Hosts;
use message::Found;
use servers::SystemConfig;

use crate::env::Env;

/// The limit for one lookup, with all servers and names. It is shorter than a polling timeout, so
/// that the error says "DNS" and not "timeout".
const DEADLINE: Duration = Duration::from_secs(8);

/// Looks up names. Cheap to clone; clones share the cache.
#[derive(Clone)]
pub struct Resolver {
    inner: Arc<Inner>,
    fresh: bool,
}

struct Inner {
    /// Fixed servers (`nameservers`). If empty, those of the system are used.
    servers: Vec<SocketAddr>,
    /// The servers of the local node, which are asked first.
    of_node: of_node::Settings,
    deadline: Duration,
    built: Mutex<Option<Arc<Built>>>,
}

struct Built {
    /// The last change of the system's configuration; `None` for fixed servers.
    stamp: Stamp,
    groups: of_node::Groups,
    hosts: Hosts,
    cache: Cache,
}

/// The modification times and lengths of `/etc/resolv.conf` and `/etc/hosts`. A file that is
/// rewritten in place is empty for a moment, and may have the same time before and after.
type Stamp = [Option<(SystemTime, u64)>; 2];

/// An address family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// A records.
    V4,
    /// AAAA records.
    V6,
}

impl Family {
    /// The family of an address. An IPv4-mapped one counts as IPv4.
    pub(crate) fn of(ip: IpAddr) -> Self {
        if ip.to_canonical().is_ipv4() {
            Self::V4
        } else {
            Self::V6
        }
    }

    pub(crate) const fn other(self) -> Self {
        match self {
            Self::V4 => Self::V6,
            Self::V6 => Self::V4,
        }
    }

    fn record(self) -> RecordType {
        match self {
            Self::V4 => RecordType::A,
            Self::V6 => RecordType::AAAA,
        }
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        })
    }
}

impl Default for Resolver {
    /// The system's.
    fn default() -> Self {
        Self::system()
    }
}

impl Resolver {
    /// Uses `/etc/resolv.conf` and `/etc/hosts`. They are read at the first lookup, and again when
    /// they change. Without a `resolv.conf` the server is 127.0.0.1, as in every libc.
    pub fn system() -> Self {
        Self::with_servers(Vec::new())
    }

    /// Uses only these name servers, without hosts file and search list. Queries go over UDP, and
    /// over TCP if an answer doesn't fit. The servers are asked in this order. If one fails or is
    /// silent for 2 s, the next one is asked. If one says that the name doesn't exist, no later
    /// one is asked.
    pub fn with_servers(servers: Vec<SocketAddr>) -> Self {
        Self::new(servers, of_node::Settings::default(), DEADLINE)
    }

    /// Asks the name servers that the local node has of its own, and then the system's.
    pub(crate) fn of_node(env: &Env) -> Self {
        Self::new(Vec::new(), of_node::Settings::read(env), DEADLINE)
    }

    /// The same servers, with `deadline` as the limit for one lookup; the default is 8 s. The new
    /// resolver has its own cache.
    #[must_use]
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self {
            fresh: self.fresh,
            ..Self::new(
                self.inner.servers.clone(),
                self.inner.of_node.clone(),
                deadline,
            )
        }
    }

    /// The same resolver without reading its cache, for polls. A cached answer would count as a new
    /// one, and seem more recent than it is.
    #[must_use]
    pub fn fresh(&self) -> Self {
        Self {
            fresh: true,
            ..self.clone()
        }
    }

    fn new(servers: Vec<SocketAddr>, of_node: of_node::Settings, deadline: Duration) -> Self {
        Self {
            inner: Arc::new(Inner {
                servers,
                of_node,
                deadline,
                built: Mutex::default(),
            }),
            fresh: false,
        }
    }

    /// The addresses of `name` from the DNS, never from the hosts file. A name without records of
    /// this family gives an empty list. Sorted, without duplicates.
    pub async fn lookup(&self, name: &str, family: Family) -> Result<Vec<IpAddr>, DnsFailure> {
        let found = self.records(name, family.record()).await?;
        Ok(distinct(&found.data, records::address))
    }

    /// The TXT records of `name`, each with its strings joined. A name without any gives an empty
    /// list. U+FFFD replaces what is not UTF-8. Sorted, without duplicates.
    pub async fn txt(&self, name: &str) -> Result<Vec<String>, DnsFailure> {
        let found = self.records(name, RecordType::TXT).await?;
        Ok(distinct(&found.data, records::txt))
    }

    /// The SRV records of `name`. A record with the root as its target means that there is no
    /// service, and is left out. A name without any gives an empty list. Sorted, without
    /// duplicates.
    pub async fn srv(&self, name: &str) -> Result<Vec<Srv>, DnsFailure> {
        let found = self.records(name, RecordType::SRV).await?;
        Ok(distinct(&found.data, records::srv))
    }

    /// The same, each with the addresses of its target that the server sent along. Sorted; empty if
    /// it sent none.
    pub async fn srv_with_addresses(
        &self,
        name: &str,
    ) -> Result<Vec<(Srv, Vec<IpAddr>)>, DnsFailure> {
        let found = self.records(name, RecordType::SRV).await?;
        let with_glue = |srv: Srv| {
            let mut glue = found.glue.get(&srv.target).cloned().unwrap_or_default();
            glue.sort_unstable();
            glue.dedup();
            (srv, glue)
        };
        let services = distinct(&found.data, records::srv);
        Ok(services.into_iter().map(with_glue).collect())
    }

    /// The host names in the PTR records of `ip`, in lower case and without the final dot.
    pub(crate) async fn names_of(&self, ip: IpAddr) -> Result<Vec<String>, DnsFailure> {
        let name = Name::from(ip).to_ascii();
        let found = self.records(&name, RecordType::PTR).await?;
        Ok(distinct(&found.data, records::ptr))
    }

    async fn records(&self, name: &str, kind: RecordType) -> Result<Arc<Found>, DnsFailure> {
        let parsed = parse(name)?;
        if is_localhost(&parsed) {
            return Ok(Arc::new(localhost(kind)));
        }
        let built = self.built()?;
        if let Some(known) = built.cache.get(name, kind).filter(|_| !self.fresh) {
            return Ok(known);
        }
        let until = Instant::now() + self.inner.deadline;
        let found = Arc::new(built.groups.resolve(&parsed, kind, until).await?);
        built.cache.put(name, kind, Arc::clone(&found));
        Ok(found)
    }

    /// All addresses of a host, IPv4 first. An address stands for itself. Otherwise the hosts file
    /// is used, then A and AAAA records, which are queried concurrently. At least one address, or
    /// an error.
    pub async fn addresses(&self, host: &str) -> Result<Vec<IpAddr>, DnsFailure> {
        self.both_families(host, None).await
    }

    /// The same for a server, which either family may reach. A family that has addresses waits
    /// only a second for the other one.
    pub(crate) async fn server_addresses(&self, host: &str) -> Result<Vec<IpAddr>, DnsFailure> {
        self.both_families(host, Some(Duration::from_secs(1))).await
    }

    async fn both_families(
        &self,
        host: &str,
        grace: Option<Duration>,
    ) -> Result<Vec<IpAddr>, DnsFailure> {
        let written = self.without_dns(host)?;
        if !written.is_empty() {
            return Ok(written);
        }

        let found = Notify::new();
        let of = async |family| {
            let too_late = async {
                found.notified().await;
                sleep(grace.unwrap_or_default()).await;
            };
            let answer = tokio::select! {
                answer = self.lookup(host, family) => answer,
                () = too_late, if grace.is_some() => Ok(Vec::new()),
            };
            if answer.as_ref().is_ok_and(|it| !it.is_empty()) {
                found.notify_one();
            }
            answer
        };
        let (v4, v6) = tokio::join!(of(Family::V4), of(Family::V6));
        match (v4, v6) {
            (Ok(mut v4), Ok(v6)) => {
                v4.extend(v6);
                if v4.is_empty() {
                    Err(DnsFailure::NoAddress)
                } else {
                    Ok(v4)
                }
            }
            (Ok(one), Err(_)) | (Err(_), Ok(one)) if !one.is_empty() => Ok(one),
            (Err(error), _) | (_, Err(error)) => Err(error),
        }
    }

    /// The same for a node that uses `family`, which comes first. The other family can't delay it.
    /// Empty if the lookup fails.
    pub(crate) async fn addresses_for(&self, host: &str, family: Family) -> Vec<IpAddr> {
        let written = self.without_dns(host).unwrap_or_default();
        if !written.is_empty() {
            return written;
        }
        let of = async |family| self.lookup(host, family).await.unwrap_or_default();
        families::own_first(of(family), of(family.other())).await
    }

    /// The address that `host` spells, otherwise its addresses in the hosts file.
    fn without_dns(&self, host: &str) -> Result<Vec<IpAddr>, DnsFailure> {
        let literal = host.trim_start_matches('[').trim_end_matches(']');
        if let Ok(ip) = literal.parse() {
            return Ok(vec![ip]);
        }
        parse(host)?;
        self.in_hosts_file(host)
    }

    /// The addresses of `host` in the hosts file.
    pub fn in_hosts_file(&self, host: &str) -> Result<Vec<IpAddr>, DnsFailure> {
        Ok(self.built()?.hosts.get(host).to_vec())
    }

    /// The name servers that it asks.
    pub fn servers(&self) -> Result<Vec<SocketAddr>, DnsFailure> {
        match self.inner.servers.as_slice() {
            [] => Ok(SystemConfig::from_system()?.servers),
            fixed => Ok(fixed.to_vec()),
        }
    }

    /// Servers, hosts and cache. They are rebuilt when the system's configuration has changed.
    fn built(&self) -> Result<Arc<Built>, DnsFailure> {
        let fixed = &self.inner.servers;
        let stamp = if fixed.is_empty() {
            system_stamp()
        } else {
            Stamp::default()
        };
        let mut slot = self
            .inner
            .built
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(built) = slot.as_ref().filter(|built| built.stamp == stamp) {
            return Ok(Arc::clone(built));
        }
        let (config, hosts) = if fixed.is_empty() {
            (SystemConfig::from_system()?, Hosts::from_system())
        } else {
            (SystemConfig::fixed(fixed), Hosts::default())
        };
        let built = Arc::new(Built {
            stamp,
            groups: self.inner.of_node.before(config),
            hosts,
            cache: Cache::default(),
        });
        *slot = Some(Arc::clone(&built));
        Ok(built)
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Resolver")
            .field(&self.inner.servers)
            .finish()
    }
}

/// Whether `name` can be looked up: labels of letters, digits, `-` and `_`, in any script.
pub(crate) fn is_name(name: &str) -> bool {
    parse(name).is_ok()
}

fn parse(name: &str) -> Result<Name, DnsFailure> {
    let is_host_char = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    Some(name)
        .filter(|name| name.chars().all(is_host_char))
        .and_then(|name| Name::from_str_relaxed(name).ok())
        .filter(|name| name.num_labels() > 0)
        .ok_or(DnsFailure::BadName)
}

fn distinct<T: Ord>(data: &[RData], read: impl Fn(&RData) -> Option<T>) -> Vec<T> {
    let mut found: Vec<_> = data.iter().filter_map(read).collect();
    found.sort_unstable();
    found.dedup();
    found
}

/// RFC 6761 section 6.3: servers must not be asked for these names.
fn is_localhost(name: &Name) -> bool {
    name.iter()
        .next_back()
        .is_some_and(|label| label.eq_ignore_ascii_case(b"localhost"))
}

fn localhost(kind: RecordType) -> Found {
    let data = match kind {
        RecordType::A => vec![RData::A(Ipv4Addr::LOCALHOST.into())],
        RecordType::AAAA => vec![RData::AAAA(Ipv6Addr::LOCALHOST.into())],
        _ => Vec::new(),
    };
    Found {
        data,
        ..Found::default()
    }
}

fn system_stamp() -> Stamp {
    [servers::PATH, hosts::PATH].map(|path| {
        std::fs::metadata(path)
            .and_then(|meta| Ok((meta.modified()?, meta.len())))
            .ok()
    })
}
