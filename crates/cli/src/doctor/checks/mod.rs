//! The checks, one in each file. Each has a fault in `interop/tests/verbs/doctor/`.

pub(super) mod alarms;
pub(super) mod certificates;
mod clock;
pub(super) mod cookie;
pub(super) mod epmd;
mod exposure;
pub(super) mod family;
mod global;
pub(super) mod handshake;
mod links;
mod mailboxes;
pub(super) mod member_cookies;
mod members;
pub(super) mod mnesia;
pub(super) mod name;
mod overload;
mod paths;
pub(super) mod peers;
pub(super) mod platform;
pub(super) mod port;
mod release;
pub(super) mod resolver;
mod settings;
pub(super) mod silent_host;
pub(super) mod sources;
pub(crate) mod tls;

use std::collections::BTreeMap;
use std::fmt::Display;

use trunkline_proto::NodeName;

use super::cluster::{Answers, Cluster};
use super::facts::Facts;
use super::finding::Finding;
use super::links::Survey;
use super::process::Processes;
use super::way::Session;
use crate::console::output::list;

/// The checks over all members. Partitions are compared with each other only if they should be one cluster.
pub(super) fn of_cluster(
    cluster: &Cluster,
    sessions: &[Session],
    survey: &Survey,
    processes: &Processes,
    is_one_cluster: bool,
) -> Vec<Finding> {
    let mut findings = members::check(cluster, survey);
    let partitions = cluster.partitions();
    let all = partitions.concat();
    if all.is_empty() {
        if cluster.members.values().any(|it| it.rust.is_some()) {
            findings.extend(paths::check(cluster, is_one_cluster));
        }
        return findings;
    }
    let compared = if is_one_cluster {
        std::slice::from_ref(&all)
    } else {
        &partitions
    };
    for answers in compared {
        let first = answers.first().and_then(|it| cluster.members.get(it.0));
        let session = first.and_then(|member| sessions.get(member.partition));
        let cookies = session.map(|session| &*session.cookies);
        findings.extend(member_cookies::compare(answers, cookies, cluster.challenge));
        findings.push(release::check(answers));
        findings.extend(settings::check(answers));
    }
    findings.extend(name::without_dot(&all));
    findings.extend(family::of_members(&all));
    findings.extend(global::check(&all, processes));
    findings.extend(mailboxes::check(&all, processes));
    findings.extend(clock::check(&all));
    findings.extend(paths::check(cluster, is_one_cluster));
    findings.extend(links::check(survey, processes));
    findings.extend(exposure::check(&all));
    findings
}

/// The members that have each value.
type Groups<'a, T> = BTreeMap<T, Vec<&'a NodeName>>;

fn group_by<'a, T: Ord>(
    answers: &Answers<'a>,
    value: impl Fn(&'a NodeName, &'a Facts) -> Option<T>,
) -> Groups<'a, T> {
    let mut groups = Groups::new();
    for &(node, facts) in answers {
        if let Some(value) = value(node, facts) {
            groups.entry(value).or_default().push(node);
        }
    }
    groups
}

/// `60 on a, b; 20 on c`, or `60` when all agree.
fn describe(groups: &Groups<'_, impl Display>) -> String {
    if groups.len() == 1 {
        return list(groups.keys());
    }
    let each = groups
        .iter()
        .map(|(value, nodes)| format!("{value} on {}", list(nodes)));
    each.collect::<Vec<_>>().join("; ")
}
