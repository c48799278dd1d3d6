//! Finds the local node's address with the name servers and the record types of the topology.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::{Config, RecordType, is_host};
use crate::dns::{Family, Resolver, parse_nameserver};
use crate::platform::OwnAddress;

/// The hosts of this many SRV records are looked up. A few are enough to show the route to all.
const MAX_HOSTS: usize = 16;

/// Shorter than the limit for the whole name, so that a query without an answer doesn't hide the
/// answers to the others.
const DEADLINE: Duration = Duration::from_millis(2500);

/// Our address in the network of the hosts that `queries` list. `None` if a name server is
/// malformed.
pub(super) fn address(queries: &[String], config: &Config) -> Option<OwnAddress> {
    let servers = config
        .nameservers
        .iter()
        .map(|it| parse_nameserver(it).ok());
    let resolver = Resolver::with_servers(servers.collect::<Option<_>>()?).with_deadline(DEADLINE);
    let mut types = config.resource_types.clone();
    // IPv4 comes first, unless the node prefers IPv6.
    types.sort_unstable();
    let questions = queries.iter().flat_map(|query| {
        let types = types.iter();
        types.map(|record| (query.clone(), *record))
    });
    let questions: Vec<_> = questions.collect();
    Some(OwnAddress::among(move || {
        let lookups = questions.iter().cloned();
        let lookups = lookups.map(|(query, record)| hosts(resolver.clone(), query, record));
        let all = join_all(lookups);
        Box::pin(async move { all.await.concat() })
    }))
}

/// The addresses in one answer. Empty if the lookup fails.
async fn hosts(resolver: Resolver, query: String, record: RecordType) -> Vec<IpAddr> {
    let found = match record {
        RecordType::A => resolver.lookup(&query, Family::V4).await,
        RecordType::Aaaa => resolver.lookup(&query, Family::V6).await,
        RecordType::Srv => Ok(services(&resolver, &query).await),
    };
    let found = found.into_iter().flatten().map(|ip| ip.to_canonical());
    found.filter(is_host).collect()
}

async fn services(resolver: &Resolver, query: &str) -> Vec<IpAddr> {
    let records = resolver.srv(query).await.unwrap_or_default();
    let targets = records.iter().take(MAX_HOSTS);
    let targets: Vec<_> = targets.map(|srv| format!("{}.", srv.target)).collect();
    let lookups: Vec<_> = targets.iter().map(|it| resolver.addresses(it)).collect();
    let found = join_all(lookups).await;
    found.into_iter().flatten().flatten().collect()
}
