//! The table of what an application feels. Three nodes under DNS run `small_app.erl`, with the real
//! package or a real library.

use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::days::{DAY, rolling_deploy};
use super::faults::{Awaited, Fault};
use super::lists::POLLING_INTERVAL;
use super::mesh::Mesh;

/// The host that runs the singleton when a fault begins.
pub(super) const SINGLETON: u8 = 1;

pub(super) const APP: Fault = Fault {
    application: true,
    awaited: Awaited::Application,
    ..DAY
};

const PATH: Fault = Fault {
    lasts: Duration::from_secs(120),
    end: Mesh::repair,
    ..APP
};

const BLIP: Fault = Fault {
    lasts: Duration::from_secs(15),
    ..APP
};

/// TCP doubles its pauses, so it repeats what a blip of 15 s has lost up to 15 s after the end.
const RETRANSMITTED: Duration = Duration::from_secs(20);

/// Faults under an application with a singleton and broadcasts.
pub const APPLICATION: &[Fault] = &[
    Fault {
        name: "app-rolling-deploy",
        what: "Three pods are replaced one by one. A pod is listed from 6 s after its start until 6 s before it is killed.",
        begin: rolling_deploy,
        ..APP
    },
    Fault {
        name: "app-dns-outage",
        what: "DNS answers SERVFAIL for 30 s.",
        lasts: Duration::from_secs(30),
        begin: Mesh::fail_dns,
        end: Mesh::heal_dns,
        ..APP
    },
    Fault {
        name: "app-path-refuses",
        what: "For two minutes a firewall resets all connections between the singleton's host and one other.",
        begin: |mesh| mesh.refuse(SINGLETON, 2),
        ..PATH
    },
    Fault {
        name: "app-path-drops",
        what: "The same path drops all packets. OTP notices that after about one of the two minutes.",
        begin: |mesh| mesh.cut(&[(SINGLETON, 2)]),
        ..PATH
    },
    Fault {
        name: "app-host-deleted",
        what: "The singleton's host is deleted: it closes no connection, and leaves DNS at once.",
        begin: |mesh| mesh.lose_host(SINGLETON),
        ..APP
    },
    Fault {
        name: "app-far-host-deleted",
        what: "The same, with a round trip of 250 ms between the hosts, and to the name server.",
        far: &[(1, 250), (2, 250), (3, 250)],
        begin: |mesh| mesh.lose_host(SINGLETON),
        ..APP
    },
    Fault {
        name: "app-power-loss",
        what: "The singleton's host loses its power and stays listed.",
        begin: |mesh| mesh.crash_host(SINGLETON),
        ..APP
    },
    Fault {
        name: "app-boot-beside-dead",
        what: "A host without the singleton loses its power and stays listed. A new node boots at once.",
        begin: |mesh| mesh.crash_host(2),
        end: |mesh| mesh.boot(4),
        ..APP
    },
    Fault {
        name: "app-drained-pod-vanishes",
        what: "The singleton's pod leaves the list, and 25 s later vanishes without closing a connection. A new pod boots at once.",
        lasts: Duration::from_secs(25),
        begin: |mesh| mesh.set_listed(SINGLETON, false),
        end: |mesh| {
            mesh.crash_host(SINGLETON)?;
            mesh.boot(4)
        },
        ..APP
    },
    Fault {
        name: "app-blip",
        what: "The singleton's host loses its network for 15 s, and stays listed. It reaches no name server either.",
        begin: |mesh| mesh.blip(SINGLETON),
        end: end_blip,
        ..BLIP
    },
    Fault {
        name: "app-blip-of-draining-pod",
        what: "The singleton's pod leaves the list. After 5 s it has the same blip, and 20 s after that it is killed.",
        begin: |mesh| {
            mesh.set_listed(SINGLETON, false)?;
            thread::sleep(POLLING_INTERVAL);
            mesh.blip(SINGLETON)
        },
        end: |mesh| {
            end_blip(mesh)?;
            mesh.shut_down(SINGLETON)
        },
        ..BLIP
    },
    Fault {
        name: "app-machine-resumes",
        what: "A machine without the singleton is suspended for 90 s, and leaves DNS meanwhile. The third node is 80 ms away.",
        far: &[(3, 80)],
        lasts: Duration::from_secs(90),
        begin: |mesh| mesh.suspend(2),
        end: |mesh| {
            mesh.resume(2, &[])?;
            thread::sleep(RETRANSMITTED);
            Ok(())
        },
        ..APP
    },
];

/// A broadcast that TCP still has to repeat would count as lost.
fn end_blip(mesh: &mut Mesh) -> Result<()> {
    mesh.repair()?;
    thread::sleep(RETRANSMITTED);
    Ok(())
}
