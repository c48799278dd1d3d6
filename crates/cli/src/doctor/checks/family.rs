//! The address family on which a node answers. An OTP node dials only one.

use std::net::{IpAddr, SocketAddr};

use trunkline_node::Family;
use trunkline_proto::Reason;

use crate::doctor::examination::Examination;
use crate::doctor::finding::{Check, Finding};

pub(crate) const FAMILY: Check = Check("family");

pub(crate) fn check(answered: SocketAddr, addresses: &[IpAddr]) -> Finding {
    let family = Family::of(answered.ip());
    if addresses.iter().any(|ip| Family::of(*ip) != family) {
        FAMILY.ok(format!("{family}; its host has addresses of both families"))
    } else if family == Family::V6 {
        FAMILY.ok("IPv6, so BEAM nodes that dial it need -proto_dist inet6_tcp or inet6_tls")
    } else {
        FAMILY.ok(family)
    }
}

/// The members that dial only IPv6, and are named after an IPv4 address. Nodes without that flag
/// can still dial them.
pub(super) fn of_members(exam: &Examination) -> Vec<Finding> {
    let answers = exam.answers();
    let findings = answers.iter().filter_map(|(node, facts)| {
        let flag = &facts.proto_dist;
        let ip = node
            .ip()
            .filter(|ip| ip.is_ipv4() && flag.starts_with("inet6"))?;
        let detail = format!(
            "{node} is named after an IPv4 address, but dials only IPv6 (-proto_dist {flag})"
        );
        let finding = FAMILY.fail_for(&Reason::FamilyMismatch { detail });
        Some(finding.warning_if(ip.is_loopback() || !facts.nodes.is_empty()))
    });
    findings.collect()
}
