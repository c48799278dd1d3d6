//! A node runs on this host, and its name leads to another one. That is healthy behind a NAT or with
//! an elastic address, so it only explains a dial that has failed.

use trunkline_discovery::platform::is_own_address;
use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::advice;

use crate::console::output::list;
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::local_nodes;

/// Returns whether it has rewritten the finding on `node`.
pub(super) fn explain(node: &NodeName, finding: &mut Finding, exam: &Examination) -> bool {
    let has_missed_node = match finding.reason {
        Some(Reason::EpmdUnreachable { .. } | Reason::NotRegistered { .. }) => true,
        Some(Reason::NameMismatch { .. }) => true,
        // An EPMD that knows the node may be ours, behind a NAT.
        Some(Reason::PortUnreachable { .. }) => finding.is_host_silent,
        _ => false,
    };
    let is_here = finding.addresses.iter().copied().any(is_own_address);
    if !has_missed_node || is_here || exam.is_tunnelled || !local_nodes::runs(node, &exam.env) {
        return false;
    }

    let (text, cure) = advice::other_host(node, &list(&finding.addresses), &finding.text);
    (finding.text, finding.cure) = (text, Some(cure));
    true
}
