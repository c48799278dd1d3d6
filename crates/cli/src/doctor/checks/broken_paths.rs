//! The pairs of nodes that an agent on this host can't connect, and the findings that they explain.

use std::collections::{BTreeMap, BTreeSet};

use trunkline_agent::status::{AgentStatus, ReasonStatus};
use trunkline_proto::NodeName;

use super::paths::PATHS;
use crate::console::output::list;
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::report::{Report, Subject};

/// The same words as in `status` and in the agent's log.
const OPEN_PORTS: &str = "open the distribution port and EPMD's (4369) between these hosts";

/// The pairs that stay apart for a cause that [`of_agent`] reports as a failure.
#[derive(Default)]
pub(super) struct Blocked<'a>(Vec<[&'a str; 2]>);

impl<'a> Blocked<'a> {
    pub(super) fn of(exam: &'a Examination) -> Self {
        let mut pairs = Vec::new();
        let draining = &exam.cluster.draining;
        for status in exam.agents.iter().map(|agent| &agent.status) {
            let closed = closed(status, draining).into_iter();
            pairs.extend(closed.map(|[one, other]| [one.as_str(), other.as_str()]));

            let held = held(status, draining).filter(|(_, why)| is_failure(why));
            pairs.extend(held.map(|(peer, _)| [status.node.name.as_str(), peer]));
        }
        Self(pairs)
    }

    pub(super) fn has(&self, pair: &[NodeName; 2]) -> bool {
        let mut pairs = self.0.iter();
        pairs.any(|ends| pair.iter().all(|node| ends.contains(&node.as_str())))
    }

    /// Whether a pair has exactly one end in `partition`. One such pair keeps two meshes apart.
    pub(super) fn isolates(&self, partition: &[&NodeName]) -> bool {
        let is_inside = |end: &str| partition.iter().any(|node| node.as_str() == end);
        let mut pairs = self.0.iter();
        pairs.any(|[one, other]| is_inside(one) != is_inside(other))
    }
}

/// The broken paths that an agent knows, and the joins that it holds back. A peer in `draining` is
/// no failure.
pub(super) fn of_agent(status: &AgentStatus, draining: &BTreeSet<String>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let closed = closed(status, draining);
    if !closed.is_empty() {
        let pairs = list(closed.iter().map(|pair| pair.join(" - ")));
        let text = format!("the agents cannot connect {pairs}");
        let mut cure = OPEN_PORTS.to_owned();
        let peers = status.topologies.iter().flat_map(|it| &it.peers);
        let mut unlisted = BTreeSet::from_iter(closed.iter().copied().flatten());
        unlisted
            .retain(|it| **it != status.node.name && peers.clone().all(|peer| peer.node != **it));
        if !unlisted.is_empty() {
            cure += &format!(
                ", or start {} with -hidden: no source lists it",
                list(unlisted)
            );
        }
        findings.push(PATHS.fail("path_missing", text, cure));
    }

    let mut by_cause = BTreeMap::new();
    for (peer, why) in held(status, draining) {
        let (_, peers) = by_cause.entry(&why.text).or_insert((why, Vec::new()));
        peers.push(peer);
    }

    for (why, peers) in by_cause.into_values() {
        let text = format!("the join with {} is held back: {}", list(peers), why.text);
        let finding = PATHS.fail("held_back", text, &why.cure);
        let finding = finding.warning_if(!is_failure(why));
        findings.push(finding.effect_if(is_about_ports(why) && !closed.is_empty()));
    }
    findings
}

/// Explains a port of `node` that can't be reached, if it is the far end of a broken path from this
/// host. That node runs, so starting it is no fix. Returns whether it has changed the finding.
pub(super) fn explain(node: &NodeName, finding: &mut Finding, exam: &Examination) -> bool {
    let is_unreachable = matches!(finding.code, Some("epmd_unreachable" | "port_unreachable"));
    if !is_unreachable || exam.is_tunnelled {
        return false;
    }

    let pair = exam.agents.iter().find_map(|agent| {
        let mut closed = closed(&agent.status, &exam.cluster.draining).into_iter();
        closed.find(|pair| far_end(&agent.status, pair) == Some(node.as_str()))
    });
    let Some([one, other]) = pair else {
        return false;
    };

    finding.text = format!("{}, so {one} and {other} can't connect", finding.text);
    finding.cure = Some(OPEN_PORTS.to_owned());
    true
}

/// Makes an effect of the agents' list of broken paths, if this command has met each of them itself.
/// Its own findings also name the port.
pub(super) fn review(exam: &Examination, report: &mut Report) {
    let is_met = |end: &str| {
        let routes = report.findings.iter().filter(|(it, _)| it.as_str() == end);
        let mut findings = routes.flat_map(|(_, findings)| findings);
        findings.any(|it| it.cure.as_deref() == Some(OPEN_PORTS))
    };
    let are_all_met = exam.agents.iter().all(|agent| {
        let mut closed = closed(&agent.status, &exam.cluster.draining).into_iter();
        closed.all(|pair| far_end(&agent.status, pair).is_some_and(is_met))
    });

    let of_agents = report.findings.get_mut(&Subject::Sources);
    for finding in of_agents.into_iter().flatten() {
        finding.is_effect |= are_all_met && finding.code == Some("path_missing");
    }
}

/// The broken paths that open ports would repair.
fn closed<'a>(status: &'a AgentStatus, draining: &BTreeSet<String>) -> Vec<&'a [String; 2]> {
    let pairs = status.broken_paths.iter();
    let pairs = pairs.filter(|pair| !pair.iter().any(|node| draining.contains(node)));
    pairs.filter(|it| status.cause_of(it).is_none()).collect()
}

/// The peers whose join is held back, each with its cause.
fn held<'a>(
    status: &'a AgentStatus,
    draining: &BTreeSet<String>,
) -> impl Iterator<Item = (&'a str, &'a ReasonStatus)> {
    let absent = status.absent().into_iter();
    let absent = absent.filter(|peer| !draining.contains(&peer.node));
    let reasons = absent.filter_map(|peer| Some((peer.node.as_str(), peer.reason.as_ref()?)));
    reasons.filter(|(_, why)| why.is_hold())
}

/// The other end of a path that begins at the agent's node.
fn far_end<'a>(status: &AgentStatus, pair: &'a [String; 2]) -> Option<&'a str> {
    match pair {
        [near, far] | [far, near] if *near == status.node.name => Some(far),
        _ => None,
    }
}

fn is_about_ports(hold: &ReasonStatus) -> bool {
    matches!(hold.code.as_str(), "broken_path" | "larger_mesh")
}

/// A broken path fails as `path_missing`, so the holds that it causes only warn.
fn is_failure(hold: &ReasonStatus) -> bool {
    hold.lasting && !is_about_ports(hold)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pair_explains_only_a_gap_between_its_ends() {
        let [a, b, c] = ["a@h", "b@h", "c@h"].map(|it| it.parse::<NodeName>().unwrap());
        let blocked = Blocked(vec![["c@h", "a@h"]]);
        assert!(blocked.isolates(&[&a, &b]) && blocked.isolates(&[&c]));
        assert!(!blocked.isolates(&[&a, &c]) && !blocked.isolates(&[&b]));
        assert!(blocked.has(&[a.clone(), c]) && !blocked.has(&[a, b]));
    }
}
