//! The name servers that the local node has of its own, as from an inetrc.
//! `elixir/lib/trunkline/name_servers.ex` is the other end.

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

/// Each line is a group of servers: their addresses, a `;`, and their search list.
const VARIABLE: &str = "TRUNKLINE_NAME_SERVERS";

/// Longer than a group waits for its first server, and shorter than the child waits at the boot.
const HEAD_START: Duration = Duration::from_secs(3);

/// The node's groups of servers, in the order of use.
pub(super) fn groups(env: &Env) -> Vec<SystemConfig> {
    let group = |line: &str| {
        let mut fields = line.split(';').map(str::split_whitespace);
        let servers = Vec::from_iter(fields.next()?.flat_map(parse_nameserver));
        let search = fields.next().into_iter().flatten();
        (!servers.is_empty()).then(|| SystemConfig::fixed(&servers).with_search(search))
    };
    let lines = env.text(VARIABLE).unwrap_or_default().lines();
    lines.filter_map(group).collect()
}

/// The answer of the first group that knows `name`. If none does, the result is that of the first
/// group: a server that lacks a private zone must not turn its outage into an empty answer.
pub(super) async fn resolve(
    groups: &[Upstream],
    name: &Name,
    kind: RecordType,
    until: Instant,
) -> Result<Found, DnsFailure> {
    if let [only] = groups {
        return only.resolve(name, kind, until).await;
    }

    let mut of_first = Err(DnsFailure::NoAddress);
    let mut waiting = groups.iter().enumerate();
    let mut running = FuturesUnordered::new();
    loop {
        if let Some((index, group)) = waiting.next() {
            running.push(async move { (index, ask(group, name, kind, until).await) });
        }
        match timeout(HEAD_START, running.next()).await {
            Ok(Some((_, (result, true)))) => return result,
            Ok(Some((0, (result, false)))) => of_first = result,
            Ok(None) => return of_first,
            Ok(Some(_)) | Err(_) => {}
        }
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
