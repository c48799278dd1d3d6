//! The table of ordinary days: what happens to a healthy cluster of three nodes under DNS, where
//! both libraries can be used.

use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::comparison::Margin;
use super::faults::{Awaited, Fault};
use super::joins::JOIN;
use super::lists::Source;
use super::mesh::Mesh;

pub(super) const DAY: Fault = Fault {
    source: Source::Dns,
    ..JOIN
};

/// How long a new pod takes to become ready, and an old one to end.
const POD_STEP: Duration = Duration::from_secs(6);

/// Ordinary days.
pub const DAYS: &[Fault] = &[
    Fault {
        name: "rolling-deploy",
        what: "Three pods are replaced one by one. A pod is listed only while it is ready: from 6 s after its start until 6 s before its end.",
        begin: rolling_deploy,
        ..DAY
    },
    Fault {
        name: "boot-with-dead-hosts",
        what: "A node boots while three listed hosts drop all packets.",
        awaited: Awaited::Application,
        begin: |mesh| {
            (5..=7).try_for_each(|n| mesh.list_dead_host(n))?;
            mesh.boot(4)
        },
        ..DAY
    },
    Fault {
        name: "dns-outage",
        what: "DNS answers SERVFAIL for 30 s.",
        lasts: Duration::from_secs(30),
        begin: Mesh::fail_dns,
        end: Mesh::heal_dns,
        ..DAY
    },
    Fault {
        name: "dead-host-dns",
        what: "A host is deleted: it closes no connection, and leaves DNS at once.",
        margin: Margin::Path,
        awaited: Awaited::Lock,
        begin: |mesh| mesh.lose_host(2),
        end: |mesh| mesh.time_lock(3),
        ..DAY
    },
];

/// As Kubernetes does with a surge of one pod: when a new pod is ready, an old one begins to end
/// and the next new one starts.
pub(super) fn rolling_deploy(mesh: &mut Mesh) -> Result<()> {
    let size = mesh.size();
    for old in 1..=size {
        let new = size + old;
        mesh.start_unready(new)?;
        thread::sleep(POD_STEP);
        if old > 1 {
            mesh.shut_down(old - 1)?;
        }
        mesh.mark_listed(new, true);
        mesh.set_listed(old, false)?;
    }
    thread::sleep(POD_STEP);
    mesh.shut_down(size)
}
