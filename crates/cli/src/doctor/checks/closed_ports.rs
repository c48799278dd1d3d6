//! Whether the members could connect again. Their links outlive a new rule of a firewall, so such a
//! rule splits the cluster only at the next restart.
//!
//! This command's own dial has shown the ports of other hosts to be open, but not those of this host.
//! If such a dial has failed, this host may be the only one that is locked out. The members test
//! what is left unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use trunkline_cluster::PATH_TEST;
use trunkline_cluster::eval::{Route, node_atom, node_names};
use trunkline_discovery::platform::is_own_address;
use trunkline_etf::Term;
use trunkline_proto::NodeName;

use crate::console::output::list;
use crate::doctor::cluster::Cluster;
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::sources::broken_paths::PATHS;

/// At most this many members test their paths. A firewall usually treats all members alike.
const TESTERS: usize = 4;

/// The time that `test.erl` gives its attempts.
const TEST_LASTS: Duration = Duration::from_millis(3500);

/// Why a member can't open a connection to another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Unresolved,
    Epmd,
    Port(u64),
}

pub(super) async fn check(exam: &Examination) -> Vec<Finding> {
    let cluster = &exam.cluster;
    let running = cluster.members.iter();
    let running = running.filter(|(node, it)| it.nodes().is_some() && !cluster.is_draining(node));
    let running = BTreeSet::from_iter(running.map(|(node, _)| node));
    let is_relayed = |node: &&NodeName| cluster.way(node).is_some_and(|it| it.relay().is_some());
    let tests_all = running.iter().any(is_relayed);
    let is_served = |node: &NodeName| exam.agents.iter().any(|it| it.node == *node);
    let is_unknown = |node: &NodeName| {
        let is_here = is_served(node) || node.ip().is_some_and(is_own_address);
        // A node that no source lists may only dial, as from a laptop.
        let listed = &exam.sources.all;
        let is_wanted = is_here || listed.is_empty() || listed.contains(node);
        (tests_all || is_here) && is_wanted && !exam.routes.has_failed(node)
    };
    // The check `links` reports a path that loses packets.
    let is_bad = |from: &NodeName, to: &NodeName| {
        let mut faults = exam.survey.faults.iter();
        faults.any(|it| [(&it.from, &it.to), (&it.to, &it.from)].contains(&(from, to)))
    };

    // The node of a session is often on this host, and then shares its paths with this command.
    let mut testers = Vec::from_iter(cluster.answers().filter(|(it, _)| running.contains(it)));
    testers.sort_by_key(|(node, _)| !cluster.way(node).is_some_and(|it| it.is_from_session));
    let tests = testers.iter().take(TESTERS).map(async |(from, facts)| {
        let peers = facts.nodes.iter().filter(|to| running.contains(to));
        let peers =
            peers.filter(|to| to.host() != from.host() && is_unknown(to) && !is_bad(from, to));
        let faults = lasting_faults(cluster, from, peers.cloned().collect()).await;
        Vec::from_iter(faults.into_iter().map(|(to, fault)| (*from, to, fault)))
    });

    let mut groups = BTreeMap::<_, (BTreeSet<_>, BTreeSet<_>)>::new();
    for (from, to, fault) in join_all(tests).await.concat() {
        let (code, what) = match fault {
            Fault::Unresolved => ("unresolved", format!("the address of {to}")),
            Fault::Epmd => ("epmd_unreachable", format!("the EPMD of {to}")),
            Fault::Port(port) => ("port_unreachable", format!("port {port} of {to}")),
        };
        let (testers, closed) = groups.entry(code).or_default();
        testers.insert(from);
        closed.insert(what);
    }

    let findings = groups.into_iter().map(|(code, (testers, closed))| {
        let text = format!(
            "the links are up, but a new one would fail: {} can't reach {}",
            list(testers),
            list(closed)
        );
        let cure = match code {
            "unresolved" => "make that host's name resolve on all members, before a node restarts",
            "epmd_unreachable" => {
                "before a node restarts, open EPMD's port (4369) between the members, and check that EPMD there lists the node"
            }
            _ => "open that port between the members in the firewall, before a node restarts",
        };
        PATHS.fail(code, text, cure)
    });
    findings.collect()
}

/// The faults that two tests show, at peers that are still connected afterwards. A single test can
/// lose a packet, or meet a node that stops.
async fn lasting_faults(
    cluster: &Cluster,
    from: &NodeName,
    peers: Vec<NodeName>,
) -> BTreeMap<NodeName, Fault> {
    let first = test(cluster, from, peers).await;
    let mut faults = test(cluster, from, first.into_keys().collect()).await;
    if !faults.is_empty() {
        let nodes = async |route: Route<'_>| route.call("erlang", "nodes", vec![]).await;
        let linked = cluster.ask(from, Duration::ZERO, nodes).await;
        let linked = linked.map(|it| node_names(&it)).unwrap_or_default();
        faults.retain(|peer, _| linked.contains(peer));
    }
    faults
}

/// The check `members` reports a tester that doesn't answer.
async fn test(
    cluster: &Cluster,
    from: &NodeName,
    peers: Vec<NodeName>,
) -> BTreeMap<NodeName, Fault> {
    if peers.is_empty() {
        return BTreeMap::new();
    }
    let variables = [("To", Term::list(peers.iter().map(node_atom)))];
    let run = async |route: Route<'_>| PATH_TEST.run(route, &variables).await;
    let Ok(answer) = cluster.ask(from, TEST_LASTS, run).await else {
        return BTreeMap::new();
    };

    let reached = node_names(&answer);
    let failed = peers.into_iter().filter(|peer| !reached.contains(peer));
    let results = answer.as_list().unwrap_or_default();
    let fault = |peer: &NodeName| {
        let why = results.iter().find_map(|result| match result.as_tuple()? {
            [why, node] if node.is_atom(peer.as_str()) => Some(why),
            _ => None,
        });
        match why.map(|why| why.as_tuple().and_then(|it| it.last()?.as_u64())) {
            None => Fault::Epmd,
            Some(None) => Fault::Unresolved,
            Some(Some(port)) => Fault::Port(port),
        }
    };
    failed.map(|peer| (peer.clone(), fault(&peer))).collect()
}
