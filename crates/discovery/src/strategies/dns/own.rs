//! Finds the local node's address with the name servers and the record types of the topology.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::{join, join_all};

use super::{Config, RecordType, is_host};
use crate::dns::families::own_first;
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
    let (queries, types) = (queries.to_vec(), config.resource_types.clone());
    Some(OwnAddress::among(move |preferred| {
        let (resolver, queries, types) = (resolver.clone(), queries.clone(), types.clone());
        Box::pin(async move {
            let lookups = queries.iter();
            let lookups = lookups.map(|query| hosts(&resolver, query, &types, preferred));
            join_all(lookups).await.concat()
        })
    }))
}

/// The addresses that `query` lists, those of the `preferred` family first. A lookup that fails adds
/// none.
async fn hosts(
    resolver: &Resolver,
    query: &str,
    types: &[RecordType],
    preferred: Family,
) -> Vec<IpAddr> {
    let of = async |family| match types.contains(&RecordType::of(family)) {
        true => resolver.lookup(query, family).await.unwrap_or_default(),
        false => Vec::new(),
    };
    let targets = async {
        match types.contains(&RecordType::Srv) {
            true => services(resolver, query, preferred).await,
            false => Vec::new(),
        }
    };
    let (addresses, targets) = join(own_first(of(preferred), of(preferred.other())), targets).await;
    let found = addresses.into_iter().chain(targets);
    found.map(|ip| ip.to_canonical()).filter(is_host).collect()
}

async fn services(resolver: &Resolver, query: &str, preferred: Family) -> Vec<IpAddr> {
    let records = resolver.srv(query).await.unwrap_or_default();
    let targets = records.iter().take(MAX_HOSTS);
    let targets: Vec<_> = targets.map(|srv| format!("{}.", srv.target)).collect();
    let lookups = targets.iter();
    let lookups: Vec<_> = lookups
        .map(|it| resolver.addresses_for(it, preferred))
        .collect();
    join_all(lookups).await.concat()
}
