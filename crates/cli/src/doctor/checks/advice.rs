//! Gives a failed dial the cause that only a list shows, in the words of the log and of `status`.

use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::advice::{OPEN_PORT, Unreached};

use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;

/// Returns whether it has rewritten the finding on `node`.
pub(super) fn explain(node: &NodeName, finding: &mut Finding, exam: &Examination) -> bool {
    let advice = |why| of_agent(node, why, exam).or_else(|| of_sources(node, why, exam));
    let Some((text, cure)) = finding.reason.as_ref().and_then(advice) else {
        return false;
    };
    (finding.text, finding.cure) = (text, Some(cure));
    true
}

/// From an agent that has met the same failure, and has more than the usual fix.
fn of_agent(node: &NodeName, why: &Reason, exam: &Examination) -> Option<(String, String)> {
    let mut absent = exam.agents.iter().flat_map(|it| it.status.absent());
    let shown = absent.find(|it| it.node == node.as_str())?.reason.clone()?;
    let is_same = shown.code == why.code() && shown.text.ends_with(&why.to_string());
    (is_same && ![why.cure(), OPEN_PORT].contains(&&*shown.cure))
        .then_some((shown.text, shown.cure))
}

fn of_sources(node: &NodeName, why: &Reason, exam: &Examination) -> Option<(String, String)> {
    let unreached = Unreached {
        listed: node,
        labels: exam.sources.labels.get(node)?,
        own_labels: &exam.sources.own_labels,
    };
    unreached.advice(node, why).map(|it| (it.text, it.cure))
}
