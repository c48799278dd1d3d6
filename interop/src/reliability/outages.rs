//! The table of outages: hosts that lose their network for a moment or for good, in small fleets at
//! OTP's default `net_ticktime`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::comparison::Margin;
use super::faults::{Awaited, Fault};
use super::joins::{JOIN, stop_visitor};
use super::lists::{POLLING_INTERVAL, Source};
use super::machine::VISITOR;
use super::mesh::Mesh;

const OUTAGE: Fault = Fault {
    nodes: 4,
    margin: Margin::Path,
    runs: 1,
    end: Mesh::repair,
    ..JOIN
};

/// A host loses its network for less than `net_ticktime`.
const BLIP: Fault = Fault {
    lasts: Duration::from_secs(6),
    ..OUTAGE
};

/// Hosts die, and a survivor needs `global`'s lock.
const DEAD: Fault = Fault {
    nodes: 5,
    awaited: Awaited::Lock,
    end: |mesh| mesh.time_lock(3),
    ..OUTAGE
};

/// A dead host stays listed.
const DEAD_AND_LISTED: Fault = Fault {
    nodes: 4,
    margin: Margin::Tick,
    begin: |mesh| mesh.crash_host(4),
    ..DEAD
};

/// All players have read a changed list after this time.
const LIST_READ: Duration = Duration::from_secs(8);

/// From the start of a fault until shortly before the next poll.
const BEFORE_POLL: Duration = Duration::from_millis(1500);

/// Short enough for each link to count as flapping.
const BETWEEN_RESETS: Duration = Duration::from_secs(12);

/// Outages of hosts and links.
pub const OUTAGES: &[Fault] = &[
    Fault {
        name: "blip-with-mnesia",
        what: "Mnesia runs on three nodes, with `on_removed = \"keep\"`. One loses its tag, and 8 s later its network for 10 s.",
        nodes: 3,
        source: Source::Api,
        engine: "on_removed = \"keep\"",
        lasts: Duration::from_secs(10),
        begin: |mesh| {
            mesh.start_mnesia(&[1, 2, 3])?;
            mesh.list_only(|n| n != 3)?;
            thread::sleep(LIST_READ);
            mesh.blip(3)
        },
        ..OUTAGE
    },
    Fault {
        name: "blip-of-runner",
        what: "A visible node without an agent, which no source lists, is connected to three members. It loses its network for 6 s while a new host boots.",
        nodes: 3,
        begin: |mesh| {
            let begun = Instant::now();
            mesh.start_visitor(&[], &[])?;
            mesh.visitor_connects()?;
            // The blip begins at the same distance from a poll as the others.
            thread::sleep(POLLING_INTERVAL.saturating_sub(begun.elapsed()));
            blip_while_a_host_boots(mesh, VISITOR)
        },
        end: |mesh| {
            mesh.repair()?;
            // The runner learns of a lost link only when TCP retransmits.
            thread::sleep(BLIP.lasts);
            stop_visitor(mesh)
        },
        ..BLIP
    },
    Fault {
        name: "blip-of-other-tier",
        what: "A worker lists three web nodes, which list only each other. The worker loses its network for 6 s while a new host boots.",
        omitted: &[(1, 4), (2, 4), (3, 4)],
        begin: |mesh| blip_while_a_host_boots(mesh, 4),
        ..BLIP
    },
    Fault {
        name: "blip-of-member-not-in-dns",
        what: "The last of four members loses its network for 6 s while a new host boots. It is in no DNS answer to host 1, and one answer to host 2 lacks it.",
        source: Source::Dns,
        omitted: &[(1, 4)],
        begin: |mesh| {
            blip_while_a_host_boots(mesh, 4)?;
            mesh.omit(&[(1, 4), (2, 4)])?;
            thread::sleep(POLLING_INTERVAL);
            mesh.omit(&[(1, 4)])
        },
        lasts: BLIP.lasts.saturating_sub(POLLING_INTERVAL),
        ..BLIP
    },
    Fault {
        name: "cut-off-and-unlisted",
        what: "One of four hosts is cut off for 15 s. Meanwhile the others don't list it, and it lists only itself.",
        lasts: Duration::from_secs(15),
        begin: |mesh| {
            let paths = [(4, 1), (4, 2), (4, 3)];
            mesh.cut(&paths)?;
            mesh.omit(&[paths, paths.map(|(one, other)| (other, one))].concat())
        },
        end: |mesh| {
            mesh.repair()?;
            mesh.omit(&[])
        },
        ..OUTAGE
    },
    Fault {
        name: "link-resets",
        what: "One link among four nodes is reset every 12 s, five times.",
        begin: |mesh| {
            for _ in 1..5 {
                mesh.reset(2, 3)?;
                thread::sleep(BETWEEN_RESETS);
            }
            mesh.reset(2, 3)
        },
        ..OUTAGE
    },
    Fault {
        name: "arrival-in-dns-outage",
        what: "DNS fails, a node arrives at three others, and DNS returns 30 s later.",
        nodes: 3,
        source: Source::Dns,
        lasts: Duration::from_secs(30),
        begin: |mesh| {
            mesh.fail_dns()?;
            mesh.arrive(4)
        },
        end: Mesh::heal_dns,
        ..OUTAGE
    },
    Fault {
        name: "dead-hosts",
        what: "Two of five hosts lose their power and leave the list.",
        begin: lose_first_two_hosts,
        ..DEAD
    },
    Fault {
        name: "dead-far-host",
        what: "Three hosts under DNS are 250 ms apart, and as far from their name server. One is deleted.",
        nodes: 3,
        source: Source::Dns,
        far: &[(1, 250), (2, 250), (3, 250)],
        begin: |mesh| mesh.lose_host(2),
        ..DEAD
    },
    Fault {
        name: "dead-zone",
        what: "Two of five hosts under `digitalocean` lose their power and leave the list. One of them had the agent that asks the API for all.",
        source: Source::Api,
        begin: lose_first_two_hosts,
        ..DEAD
    },
    Fault {
        name: "two-of-three-dead",
        what: "Two of three hosts lose their power and leave the list.",
        nodes: 3,
        begin: lose_first_two_hosts,
        ..DEAD
    },
    Fault {
        name: "dead-and-listed",
        what: "One of four hosts loses its power and stays listed.",
        ..DEAD_AND_LISTED
    },
    Fault {
        name: "dead-and-listed-tick-10",
        what: "The same with `net_ticktime` 10.",
        tick: 10,
        ..DEAD_AND_LISTED
    },
];

/// A listed host without a node makes the agents look at their mesh during the blip.
fn blip_while_a_host_boots(mesh: &mut Mesh, n: u8) -> Result<()> {
    mesh.prepare(5)?;
    mesh.set_listed(5, true)?;
    thread::sleep(BEFORE_POLL);
    mesh.blip(n)
}

fn lose_first_two_hosts(mesh: &mut Mesh) -> Result<()> {
    mesh.lose_host(1)?;
    mesh.lose_host(2)
}
