//! The table of faults around joins: small fleets at OTP's default `net_ticktime`. Host 3 holds the
//! `global` name in all of them.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::comparison::Margin;
use super::faults::{Awaited, Fault};
use super::lists::Source;
use super::mesh::Mesh;

pub(super) const JOIN: Fault = Fault {
    name: "",
    what: "",
    nodes: 3,
    cold_start: false,
    application: false,
    tick: 60,
    rust_member: None,
    source: Source::File,
    omitted: &[],
    far: &[],
    engine: "",
    margin: Margin::Arrival,
    awaited: Awaited::Name,
    runs: 3,
    lasts: Duration::ZERO,
    begin: |_| Ok(()),
    end: |_| Ok(()),
};

/// The time between two arrivals beside a host that is out. It is no multiple of the polling
/// interval, so that they meet other phases.
const BETWEEN_ARRIVALS: Duration = Duration::from_secs(6);

/// How long a freed address stays unused. All players have read the shorter list by then.
const ADDRESS_UNUSED: Duration = Duration::from_secs(8);

/// The host of staging's other node.
const STAGING_HOST: u8 = 210;

/// Faults around joins.
pub const JOINS: &[Fault] = &[
    Fault {
        name: "arrival",
        what: "A node arrives at three healthy ones.",
        begin: |mesh| mesh.arrive(4),
        ..JOIN
    },
    Fault {
        name: "arrival-without-agent",
        what: "A listed node arrives that has no agent and dials no node.",
        margin: Margin::WithoutAgent,
        begin: |mesh| mesh.arrive_without_agent(4),
        ..JOIN
    },
    Fault {
        name: "arrival-with-empty-list",
        what: "A listed node arrives whose own source lists no node.",
        margin: Margin::Path,
        omitted: &[(4, 1), (4, 2), (4, 3), (4, 4)],
        begin: |mesh| mesh.arrive(4),
        ..JOIN
    },
    Fault {
        name: "arrival-with-late-cookie",
        what: "A node arrives with another cookie. Its application sets the right one 3 s later.",
        margin: Margin::Path,
        begin: |mesh| mesh.arrive_and_set_cookie(4, Duration::from_secs(3)),
        ..JOIN
    },
    Fault {
        name: "dead-host",
        what: "One of three hosts loses its power and leaves the list. Its replacement starts.",
        source: Source::Api,
        begin: |mesh| {
            mesh.lose_host(2)?;
            mesh.arrive(4)
        },
        ..JOIN
    },
    Fault {
        name: "frozen-member",
        what: "The first of three members is frozen. A node arrives, and the member wakes 15 s later.",
        lasts: Duration::from_secs(15),
        begin: |mesh| {
            mesh.freeze(1);
            mesh.arrive(4)
        },
        end: |mesh| {
            mesh.thaw(1);
            Ok(())
        },
        ..JOIN
    },
    Fault {
        name: "busy-member",
        what: "A process of high priority holds the scheduler of the last of three members. A node arrives, and the load ends 15 s later.",
        lasts: Duration::from_secs(15),
        begin: |mesh| {
            mesh.overload(3)?;
            mesh.arrive(4)
        },
        end: |mesh| mesh.relieve(3),
        ..JOIN
    },
    Fault {
        name: "overloaded-members",
        what: "On all three members a process waits half a second for its turn. A node arrives, and the load ends 20 s later.",
        margin: Margin::Path,
        lasts: Duration::from_secs(20),
        begin: |mesh| {
            mesh.crowd(&[1, 2, 3])?;
            mesh.arrive(4)
        },
        end: |mesh| mesh.disperse(&[1, 2, 3]),
        ..JOIN
    },
    Fault {
        name: "halves-with-frozen-member",
        what: "Five nodes split into three and two for 3 s. One of the three is frozen when the paths return, and wakes 15 s later.",
        nodes: 5,
        margin: Margin::Path,
        lasts: Duration::from_secs(15),
        begin: halves_meet_beside_frozen_member,
        end: |mesh| {
            mesh.thaw(2);
            Ok(())
        },
        ..JOIN
    },
    Fault {
        name: "start-with-broken-path",
        what: "Six nodes start together. Hosts 2 and 3 don't reach each other for the first 15 s.",
        nodes: 6,
        margin: Margin::Path,
        lasts: Duration::from_secs(15),
        begin: |mesh| {
            mesh.power_off()?;
            mesh.cut(&[(2, 3)])?;
            mesh.power_on()
        },
        end: Mesh::repair,
        ..JOIN
    },
    Fault {
        name: "member-without-new-connections",
        what: "One of three members keeps its links, but makes and takes no new connection for a minute. Three nodes arrive.",
        margin: Margin::Path,
        lasts: Duration::from_secs(60),
        begin: arrivals_beside_member_without_new_connections,
        end: Mesh::repair,
        ..JOIN
    },
    Fault {
        name: "two-newcomers",
        what: "Two nodes arrive that can't reach one of three members for 45 s.",
        margin: Margin::Path,
        lasts: Duration::from_secs(45),
        begin: |mesh| two_arrive(mesh, &[(4, 2), (5, 2)]),
        end: Mesh::repair,
        ..JOIN
    },
    Fault {
        name: "two-newcomers-with-mnesia",
        what: "Mnesia runs on three members. Two nodes arrive that reach only one of them for 35 s.",
        margin: Margin::Path,
        lasts: Duration::from_secs(35),
        begin: |mesh| {
            mesh.start_mnesia(&[1, 2, 3])?;
            two_arrive(mesh, &[(4, 1), (4, 2), (5, 1), (5, 2)])
        },
        end: Mesh::repair,
        ..JOIN
    },
    Fault {
        name: "first-host-out",
        what: "Host 1 restarts and can't reach host 2 for 42 s. Two nodes arrive, and each restarts twice.",
        begin: arrivals_while_first_host_is_out,
        end: Mesh::repair,
        ..JOIN
    },
    Fault {
        name: "visitor",
        what: "A visible node that no source lists is connected to three members. A node arrives that it can't reach. It stays for 20 s.",
        margin: Margin::Path,
        lasts: Duration::from_secs(20),
        begin: arrival_that_the_visitor_cannot_reach,
        end: stop_visitor,
        ..JOIN
    },
    Fault {
        name: "late-path-to-runner",
        what: "The same unlisted node is a runner, as FLAME starts them. Its path to the new node opens 4 s late.",
        margin: Margin::Path,
        lasts: Duration::from_secs(6),
        begin: |mesh| {
            arrival_that_the_visitor_cannot_reach(mesh)?;
            thread::sleep(Duration::from_secs(4));
            mesh.repair()
        },
        end: stop_visitor,
        ..JOIN
    },
    Fault {
        name: "laptop",
        what: "A visible laptop reaches only the first of four members, and calls it every second for 30 s.",
        nodes: 4,
        margin: Margin::Path,
        lasts: Duration::from_secs(30),
        begin: |mesh| {
            // Its dials time out a second before those of the members. Otherwise a race decides
            // which node `global` throws out.
            mesh.start_visitor(&[2, 3, 4], &["-kernel", "net_setuptime", "6"])?;
            mesh.visitor_calls(1)
        },
        end: stop_visitor,
        ..JOIN
    },
    Fault {
        name: "cookie-of-one-pair",
        what: "A node arrives for which one of four members has another cookie. It is shut down after 30 s.",
        nodes: 4,
        margin: Margin::Path,
        lasts: Duration::from_secs(30),
        begin: |mesh| {
            mesh.set_other_cookie(2, 5)?;
            mesh.arrive(5)
        },
        end: |mesh| mesh.shut_down(5),
        ..JOIN
    },
    Fault {
        name: "address-reused",
        what: "The API's list shrinks from four nodes to two. Staging has the same cookie, and gets a freed address 8 s later.",
        nodes: 4,
        source: Source::Api,
        lasts: Duration::from_secs(20),
        begin: |mesh| staging_takes_address(mesh, &[3, 4]),
        ..JOIN
    },
    Fault {
        name: "address-reused-dns",
        what: "The same under `dns`, from four nodes to three.",
        nodes: 4,
        source: Source::Dns,
        lasts: Duration::from_secs(20),
        begin: |mesh| staging_takes_address(mesh, &[4]),
        ..JOIN
    },
    Fault {
        name: "rust-member",
        what: "One of four members is a Rust node. Its path to another member is broken for 30 s.",
        nodes: 4,
        rust_member: Some(4),
        margin: Margin::Path,
        lasts: Duration::from_secs(30),
        begin: |mesh| {
            mesh.cut(&[(2, 4)])?;
            mesh.notice(&[(2, 4)])
        },
        end: Mesh::repair,
        ..JOIN
    },
];

/// The steps keep to a timetable, so that host 1 is out equally long for all players.
fn arrivals_while_first_host_is_out(mesh: &mut Mesh) -> Result<()> {
    mesh.kill_node(1);
    mesh.cut(&[(1, 2)])?;
    mesh.start_hosts(&[1])?;
    let mut due = Instant::now();
    let mut next_step = || {
        due += BETWEEN_ARRIVALS;
        thread::sleep(due.saturating_duration_since(Instant::now()));
    };
    for n in [4, 5] {
        next_step();
        mesh.arrive(n)?;
    }
    for n in [4, 5, 4, 5] {
        next_step();
        mesh.kill_node(n);
        mesh.restart_node(n)?;
    }
    next_step();
    Ok(())
}

/// A full conntrack table does that to a host.
fn arrivals_beside_member_without_new_connections(mesh: &mut Mesh) -> Result<()> {
    (4..=6).try_for_each(|n| mesh.prepare(n))?;
    for other in [1, 3, 4, 5, 6] {
        mesh.refuse_dials(other, 2)?;
        mesh.refuse_dials(2, other)?;
    }
    (4..=6).try_for_each(|n| mesh.arrive(n))
}

/// Hosts 4 and 5 arrive with these paths broken.
fn two_arrive(mesh: &mut Mesh, broken: &[(u8, u8)]) -> Result<()> {
    (4..=5).try_for_each(|n| mesh.prepare(n))?;
    mesh.cut(broken)?;
    (4..=5).try_for_each(|n| mesh.arrive(n))
}

fn halves_meet_beside_frozen_member(mesh: &mut Mesh) -> Result<()> {
    let paths = [(1, 4), (1, 5), (2, 4), (2, 5), (3, 4), (3, 5)];
    mesh.cut(&paths)?;
    mesh.notice(&[paths, paths.map(|(one, other)| (other, one))].concat())?;
    thread::sleep(Duration::from_secs(3));
    mesh.freeze(2);
    mesh.repair()
}

fn arrival_that_the_visitor_cannot_reach(mesh: &mut Mesh) -> Result<()> {
    mesh.prepare(4)?;
    mesh.start_visitor(&[4], &[])?;
    mesh.visitor_connects()?;
    mesh.arrive(4)
}

pub(super) fn stop_visitor(mesh: &mut Mesh) -> Result<()> {
    mesh.stop_visitor();
    Ok(())
}

/// Shuts these hosts down. Then staging starts, with a node on host 4.
fn staging_takes_address(mesh: &mut Mesh, freed: &[u8]) -> Result<()> {
    freed.iter().try_for_each(|n| mesh.shut_down(*n))?;
    thread::sleep(ADDRESS_UNUSED);
    mesh.start_staging(&[4, STAGING_HOST])
}
