//! Reads all members that the own node reaches, breadth first.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use serde::Serialize;
use trunkline::attached::Sampler;

/// Further names are ignored.
const MAX_NODES: usize = 1000;
/// Members that are more links away are named, but not read.
const MAX_HOPS: usize = 4;
const READS_AT_ONCE: usize = 32;

/// One item of the event `mesh`.
#[derive(Default, Serialize)]
pub(super) struct Member {
    node: String,
    /// Positions in the list of members. `None` if the member did not answer.
    links: Option<Vec<usize>>,
    memory: Option<u64>,
    run_queue: Option<u64>,
    processes: Option<u64>,
}

/// The own node comes first.
pub(super) async fn read(sampler: &Sampler, own: &str) -> Vec<Member> {
    let unread = |node: &str| Member {
        node: node.to_owned(),
        ..Member::default()
    };
    let mut members = vec![unread(own)];
    let mut positions = BTreeMap::from([(own.to_owned(), 0)]);
    let mut routes = BTreeMap::from([(0, Vec::new())]);
    let mut routed = BTreeSet::from([0]);
    for _ in 0..=MAX_HOPS {
        let mut reads = stream::iter(std::mem::take(&mut routes))
            .map(|(at, route)| async move { (at, sampler.read(&route).await, route) })
            .buffer_unordered(READS_AT_ONCE);
        while let Some((at, sample, route)) = reads.next().await {
            let Some(sample) = sample else { continue };
            // A peer without figures can't evaluate Erlang.
            let can_relay = route.is_empty() || sample.processes.is_some();
            let mut links = Vec::new();
            for peer in sample.links {
                if members.len() < MAX_NODES && !positions.contains_key(peer.as_str()) {
                    positions.insert(peer.to_string(), members.len());
                    members.push(unread(peer.as_str()));
                }
                let Some(&position) = positions.get(peer.as_str()) else {
                    continue;
                };
                links.push(position);
                if can_relay && routed.insert(position) {
                    routes.insert(position, [route.clone(), vec![peer]].concat());
                }
            }
            let member = &mut members[at];
            member.links = Some(links);
            member.memory = sample.memory;
            member.run_queue = sample.run_queue;
            member.processes = sample.processes;
        }
    }
    members
}
