//! Warns when a topology lists this host under another name than its node has.

use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use trunkline_discovery::naming::Naming;
use trunkline_discovery::strategies::Names;
use trunkline_node::epmd::client;

use crate::Node;
use crate::cluster::Cluster;

/// A cloud may list a new host this long after its program has started.
const LISTED_WITHIN: Duration = Duration::from_secs(60);

const INTERVAL: Duration = Duration::from_millis(200);

impl Node {
    /// Another basename alone is no mistake: the topology may list another application.
    pub(super) fn check_listed_name(&self, cluster: Cluster, topology: String, names: Names) {
        let me = self.name().clone();
        let basename = match names.basename {
            Some(Naming::Fixed(it)) if it.as_str() != me.alive() => it,
            _ => return,
        };
        let probing = &self.shared.probing;
        let (epmd, limit) = ((Ipv4Addr::LOCALHOST, probing.epmd_port), probing.timeout);

        let check = async move {
            while !lists_this_host(&cluster, &topology) {
                sleep(INTERVAL).await;
            }
            let here = client::names(epmd.into(), limit).await;
            if here.is_ok_and(|it| it.iter().any(|it| it.alive == basename.as_str())) {
                return;
            }
            let listed = format!("{basename}@{}", me.host());
            tracing::warn!(
                "this node is {me}, but its peers look for {listed}, which doesn't run · node_basename of the \
                 topology {topology} · set RELEASE_NODE={listed}, or remove node_basename"
            );
        };
        let stopped = self.shared.stopped.clone();
        tokio::spawn(stopped.run_until_cancelled_owned(timeout(LISTED_WITHIN, check)));
    }
}

fn lists_this_host(cluster: &Cluster, topology: &str) -> bool {
    let topologies = cluster.status().engine.topologies;
    topologies
        .iter()
        .any(|it| it.topology.0 == topology && it.lists_self)
}
