//! Whether linked members name the same owner of each `global` name, and where the singletons run.
//! There is no finding where no name is registered.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use trunkline::Pid;
use trunkline_agent::health::code::GLOBAL_DISAGREES;
use trunkline_agent::health::global_names::{
    Comparison, MAX_NAMES, Table, Tables, Unread, compare, is_alive, read,
};
use trunkline_cluster::eval::Route;
use trunkline_proto::{NodeName, some_of};

use super::global::GLOBAL;
use crate::console::output::{list, visible};
use crate::doctor::cluster::{AT_ONCE, Cluster};
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::member::Kind;

/// At most this many singletons of one node are named.
const SINGLETONS: usize = 20;

pub(super) async fn check(exam: &Examination) -> Vec<Finding> {
    let cluster = &exam.cluster;
    if cluster.members.len() < 2 {
        return singletons(cluster, &look(cluster).await);
    }

    let lives = |node: NodeName, pid: Pid| async move {
        answers(cluster, &node).then_some(())?;
        let ask = async |route: Route<'_>| is_alive(route, pid.clone()).await;
        cluster.ask(&node, Duration::ZERO, ask).await.ok()
    };
    let found = compare(|| look(cluster), lives).await;
    [findings(&found), singletons(cluster, &found.tables)].concat()
}

/// A line for each node with singletons, by that node's own table.
fn singletons(cluster: &Cluster, tables: &Tables) -> Vec<Finding> {
    let lines = tables.iter().filter_map(|(node, table)| {
        let is_rust = matches!(cluster.members.get(node)?.kind, Kind::Rust(_));
        let ids = table
            .as_ref()
            .ok()?
            .singletons(|_| is_rust)
            .remove(node.as_str())?;
        let ids = some_of(SINGLETONS, ids.iter().map(|id| visible(id)));
        Some(GLOBAL.ok(format!("singletons on {node}: {ids}")))
    });
    lines.collect()
}

/// Other checks report a member that doesn't. Another question would only cost another timeout.
fn answers(cluster: &Cluster, node: &NodeName) -> bool {
    cluster.members.get(node).is_some_and(|it| !it.is_silent())
        && cluster.facts(node).is_none_or(|it| it.global_answers)
}

async fn look(cluster: &Cluster) -> Tables {
    let table = async |node: &NodeName| {
        answers(cluster, node).then_some(())?;
        let ask = async |route: Route<'_>| read(route).await;
        cluster.ask(node, Duration::ZERO, ask).await.ok()
    };
    let members = cluster
        .members
        .iter()
        .filter(|(_, it)| !it.is_hidden_rust());
    let tables = stream::iter(members).map(async |(node, _)| {
        (
            node.clone(),
            table(node).await.unwrap_or(Err(Unread::Silent)),
        )
    });
    tables.buffer_unordered(AT_ONCE).collect().await
}

fn findings(found: &Comparison) -> Vec<Finding> {
    let unread = |causes: &[Unread]| {
        let tables = found.tables.iter();
        let unread = tables.filter(|(_, it)| it.as_ref().is_err_and(|why| causes.contains(why)));
        Some(Vec::from_iter(unread.map(|(node, _)| node)))
            .filter(|it| !it.is_empty())
            .map(list)
    };
    let unasked = unread(&[Unread::Silent, Unread::Unable]);
    let unasked = unasked.map_or_else(String::new, |nodes| format!("; could not ask {nodes}"));

    let failures = found.disagreements.iter();
    let mut findings = Vec::from_iter(
        failures.map(|it| GLOBAL.fail(GLOBAL_DISAGREES, it.text() + &unasked, it.cure())),
    );
    if let Some(nodes) = unread(&[Unread::TooLarge]) {
        let text = format!(
            "the names on {nodes} are not compared: they exceed {MAX_NAMES} names or 2 MiB"
        );
        let cure = "compare global:whereis_name/1 for your singletons on these nodes";
        findings.push(GLOBAL.warn("not_checked", text, cure));
    }

    let nodes = found.nodes();
    if !findings.is_empty() || found.tables.values().flatten().all(Table::is_empty) {
        return findings;
    }
    let finding = match found.is_undecided {
        true => GLOBAL.warn(
            "not_checked",
            format!("some names differ, but they change, a sync is pending, or their owner is silent{unasked}"),
            "run doctor again in some seconds",
        ),
        false if nodes.is_empty() => {
            GLOBAL.ok(format!("no two members' names were compared{unasked}"))
        }
        false => GLOBAL.ok(format!(
            "each name has one owner on {}{unasked}",
            list(nodes)
        )),
    };
    vec![finding]
}
