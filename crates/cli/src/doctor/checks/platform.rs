//! The platform of this host, and what it demands of nodes.

use std::env::consts::{ARCH, OS};

use trunkline_agent::erl_flags::ErlFlags;
use trunkline_agent::socket::LocalAgent;
use trunkline_discovery::platform::{Detected, Env, detect};

use crate::console::output::counted;
use crate::doctor::examination::Examination;
use crate::doctor::finding::{Check, Finding};

const PLATFORM: Check = Check("platform");

pub(super) fn check(exam: &Examination) -> Vec<Finding> {
    vec![judge(&exam.env, &exam.agents)]
}

fn judge(env: &Env, agents: &[LocalAgent]) -> Finding {
    let host = format!("{OS} on {ARCH}, {}", counted(agents.len(), "agent"));
    let Some(Detected { platform, because }) = detect(env) else {
        return PLATFORM.ok(host);
    };
    let name = platform.as_str();
    match ErlFlags::of(env).find("-proto_dist") {
        Some(flag) if platform.is_ipv6_only() && matches!(flag.value, "inet_tcp" | "inet_tls") => {
            let text = format!(
                "the private network of {name} is IPv6, but {} has -proto_dist {}",
                flag.place, flag.value
            );
            PLATFORM.fail(
                "family_mismatch",
                text,
                "use -proto_dist inet6_tcp or inet6_tls",
            )
        }
        _ => PLATFORM.ok(format!("{name} (by {because}), {host}")),
    }
}
