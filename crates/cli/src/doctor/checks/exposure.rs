//! EPMDs and distribution ports that listen on public addresses. These are warnings, because a
//! firewall outside the host may cover them.

use std::collections::BTreeSet;

use crate::console::output::list;
use crate::doctor::examination::Examination;
use crate::doctor::finding::{Check, Finding};

const EXPOSURE: Check = Check("exposure");

pub(super) fn check(exam: &Examination) -> Vec<Finding> {
    let mut epmds = BTreeSet::new();
    let mut ports = Vec::new();
    let mut unknown = Vec::new();
    for (node, facts) in exam.answers() {
        epmds.extend(facts.public_epmd.iter().flatten().copied());
        ports.extend(
            facts
                .public_ports
                .iter()
                .flatten()
                .map(|address| format!("{node} on {address}")),
        );
        if facts.public_epmd.is_none() || facts.public_ports.is_none() {
            unknown.push(node);
        }
    }

    let mut findings = Vec::new();
    if !epmds.is_empty() {
        let text = format!("EPMD listens on a public address: {}", list(epmds));
        findings.push(EXPOSURE.warn(
            "public_epmd",
            text,
            "set ERL_EPMD_ADDRESS to the private address, or block the port in a firewall",
        ));
    }

    if !ports.is_empty() {
        let text = format!("distribution listens on a public address: {}", list(ports));
        let cure = "set -kernel inet_dist_use_interface to the private address, or block the port in a firewall";
        findings.push(EXPOSURE.warn("public_port", text, cure));
    }

    if !unknown.is_empty() {
        let text = format!("cannot read the listening addresses of {}", list(unknown));
        findings.push(EXPOSURE.warn("not_checked", text, "run ss -ltnp on that host"));
    }

    EXPOSURE.or_ok(findings, "no EPMD or member listens on a public address")
}
