//! What a fault is, and the table of faults of paths, hosts and sources.

use std::time::Duration;

use anyhow::Result;

use super::application_faults::APPLICATION;
use super::cold_starts::COLD_STARTS;
use super::comparison::Margin;
use super::days::DAYS;
use super::joins::JOINS;
use super::lists::Source;
use super::mesh::Mesh;
use super::outages::OUTAGES;
use crate::digitalocean::Trouble;

/// One fault: how it begins, how long it lasts and how it ends.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// What `cargo xtask reliability` calls it.
    pub name: &'static str,
    /// What happens, for the table in the docs.
    pub what: &'static str,
    /// How many hosts the fleet has before it.
    pub nodes: u8,
    /// All nodes run on one host, and their start is the fault: `begin` and `end` aren't called.
    pub cold_start: bool,
    /// The nodes run `small_app.erl`, with the real package or library.
    pub application: bool,
    /// Their `net_ticktime` in seconds.
    pub tick: u32,
    /// The host that runs a Rust member in place of a BEAM node.
    pub rust_member: Option<u8>,
    /// The source that it needs.
    pub source: Source,
    /// From the start, the list of each first host lacks the second host.
    pub omitted: &'static [(u8, u8)],
    /// These hosts have a round trip of this many milliseconds to all others.
    pub far: &'static [(u8, u64)],
    /// Lines of `[engine]` that it needs.
    pub engine: &'static str,
    /// How much slower than a library the agents may be.
    pub margin: Margin,
    /// What its nodes wait for, if any waits.
    pub awaited: Awaited,
    /// How many runs give the medians on the page.
    pub runs: usize,
    /// The time from the return of `begin` until `end`.
    pub lasts: Duration,
    /// Applies it.
    pub begin: fn(&mut Mesh) -> Result<()>,
    /// Ends it.
    pub end: fn(&mut Mesh) -> Result<()>,
}

/// What [`Outcome::name`](super::Outcome::name) is the wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// An arriving node sees a `global` name.
    Name,
    /// A member gets a `global` lock.
    Lock,
    /// The application of a booting node starts.
    Application,
}

/// Every fault, in the order of the docs.
pub fn all_faults() -> impl Iterator<Item = &'static Fault> {
    [APPLICATION, DAYS, JOINS, OUTAGES, FAULTS, COLD_STARTS]
        .into_iter()
        .flatten()
}

/// The fault with this name.
pub fn fault(name: &str) -> Option<&'static Fault> {
    all_faults().find(|fault| fault.name == name)
}

/// Faults between nodes, while the source is correct.
const NODES: Fault = Fault {
    name: "",
    what: "",
    nodes: 8,
    cold_start: false,
    application: false,
    tick: 8,
    rust_member: None,
    source: Source::Fixed,
    omitted: &[],
    far: &[],
    engine: "",
    lasts: Duration::from_secs(25),
    margin: Margin::Path,
    awaited: Awaited::Name,
    runs: 1,
    begin: |_| Ok(()),
    end: Mesh::repair,
};

/// Faults of the source, while nodes and paths are healthy.
const SOURCE: Fault = Fault {
    source: Source::Api,
    lasts: Duration::from_secs(60),
    margin: Margin::Arrival,
    end: Mesh::heal_api,
    ..NODES
};

/// Faults of paths, hosts and sources in a fleet of eight. Some name hosts up to 7, most need four.
pub const FAULTS: &[Fault] = &[
    Fault {
        name: "broken-path",
        what: "Hosts 2 and 3 don't reach each other. The others reach both.",
        begin: |mesh| {
            mesh.cut(&[(2, 3)])?;
            mesh.notice(&[(2, 3)])
        },
        ..NODES
    },
    Fault {
        name: "broken-path-noticed-together",
        what: "The same, and both nodes notice it in the same moment.",
        begin: |mesh| {
            mesh.cut(&[(2, 3)])?;
            mesh.notice(&[(2, 3), (3, 2)])
        },
        ..NODES
    },
    Fault {
        name: "broken-path-application-dials",
        what: "The same path, and the applications send to every node every 5 s, connected or not.",
        // The path is repaired between two dials, and after the last failed one has timed out.
        lasts: Duration::from_millis(22_500),
        begin: |mesh| {
            mesh.applications_dial()?;
            mesh.cut(&[(2, 3)])?;
            mesh.notice(&[(2, 3)])
        },
        ..NODES
    },
    Fault {
        name: "two-broken-paths",
        what: "The paths 2–3 and 4–5 are broken.",
        begin: |mesh| {
            mesh.cut(&[(2, 3), (4, 5)])?;
            mesh.notice(&[(2, 3), (4, 5)])
        },
        ..NODES
    },
    Fault {
        name: "three-broken-paths",
        what: "The paths 2–3, 4–5 and 6–7 are broken.",
        begin: |mesh| {
            mesh.cut(&[(2, 3), (4, 5), (6, 7)])?;
            mesh.notice(&[(2, 3), (4, 5), (6, 7)])
        },
        ..NODES
    },
    Fault {
        name: "halves",
        what: "One half of the hosts doesn't reach the other half.",
        begin: |mesh| {
            let (half, size) = (mesh.size() / 2, mesh.size());
            let paths = (1..=half).flat_map(|one| (half + 1..=size).map(move |other| (one, other)));
            mesh.cut(&paths.collect::<Vec<_>>())
        },
        ..NODES
    },
    Fault {
        name: "reaches-one-other",
        what: "The last host reaches only host 1.",
        begin: |mesh| {
            let last = mesh.size();
            let paths: Vec<_> = (2..last).map(|other| (other, last)).collect();
            mesh.cut(&paths)?;
            mesh.notice(&paths)
        },
        ..NODES
    },
    Fault {
        name: "one-way-loss",
        what: "Packets from host 2 to host 3 are lost. Those from 3 to 2 arrive.",
        begin: |mesh| {
            mesh.cut_one_way(2, 3)?;
            mesh.notice(&[(3, 2)])
        },
        ..NODES
    },
    Fault {
        name: "one-way-firewall",
        what: "Host 2 can't dial host 3, but 3 can dial 2. All hosts restart.",
        lasts: Duration::from_secs(5),
        begin: |mesh| {
            mesh.refuse_dials(2, 3)?;
            mesh.power_off()
        },
        end: Mesh::power_on,
        ..NODES
    },
    Fault {
        name: "killed-node",
        what: "A node is killed, and starts again 10 s later.",
        margin: Margin::Arrival,
        lasts: Duration::from_secs(10),
        begin: |mesh| {
            mesh.kill_node(2);
            Ok(())
        },
        end: |mesh| mesh.restart_node(2),
        ..NODES
    },
    Fault {
        name: "killed-agent",
        what: "An agent is killed, and starts again 20 s later.",
        lasts: Duration::from_secs(20),
        margin: Margin::Arrival,
        begin: |mesh| {
            mesh.kill_agent(1);
            Ok(())
        },
        end: |mesh| mesh.restart_agent(1),
        ..NODES
    },
    Fault {
        name: "frozen-host",
        what: "All processes on a host stand still for 25 s, three times `net_ticktime`.",
        lasts: Duration::from_secs(25),
        begin: |mesh| {
            mesh.freeze(2);
            Ok(())
        },
        end: |mesh| {
            mesh.thaw(2);
            Ok(())
        },
        ..NODES
    },
    Fault {
        name: "restart-of-all",
        what: "All hosts lose their power, and boot together 5 s later.",
        margin: Margin::Arrival,
        lasts: Duration::from_secs(5),
        begin: Mesh::power_off,
        end: Mesh::power_on,
        ..NODES
    },
    Fault {
        name: "rolling-replacement",
        what: "Each host is replaced by one with another address, one after the other.",
        margin: Margin::Arrival,
        source: Source::Api,
        lasts: Duration::ZERO,
        begin: |mesh| {
            for n in 1..=mesh.size() {
                mesh.until_whole(Duration::from_secs(30));
                // The name must outlive the host that is replaced.
                mesh.register_name(n + 1)?;
                mesh.replace(n)?;
            }
            Ok(())
        },
        end: |_| Ok(()),
        ..NODES
    },
    Fault {
        name: "source-errors",
        what: "The API answers every request with 500 for a minute.",
        begin: |mesh| mesh.trouble_api(Trouble::Status(500)),
        ..SOURCE
    },
    Fault {
        name: "source-unreachable",
        what: "The API can't be reached for a minute.",
        begin: |mesh| mesh.cut_api(),
        ..SOURCE
    },
    Fault {
        name: "empty-answers",
        what: "The API lists no node for a minute.",
        begin: |mesh| mesh.trouble_api(Trouble::Empty),
        ..SOURCE
    },
    Fault {
        name: "half-listed",
        what: "The API lists only half of the fleet for a minute.",
        begin: |mesh| {
            let half = mesh.size() / 2;
            mesh.list_only(|n| n <= half)
        },
        end: |mesh| mesh.list_only(|_| true),
        ..SOURCE
    },
    Fault {
        name: "unlisted-with-mnesia",
        what: "A Droplet whose node runs Mnesia with others loses its tag for a minute.",
        begin: |mesh| {
            let last = mesh.size();
            mesh.start_mnesia(&[last, 1])?;
            mesh.list_only(|n| n != last)
        },
        end: |mesh| mesh.list_only(|_| true),
        ..SOURCE
    },
    Fault {
        name: "unlisted-and-kept",
        what: "A Droplet loses its tag for a minute, with `on_removed = \"keep\"`.",
        engine: "on_removed = \"keep\"",
        begin: |mesh| {
            let last = mesh.size();
            mesh.list_only(|n| n != last)
        },
        end: |mesh| mesh.list_only(|_| true),
        ..SOURCE
    },
    Fault {
        name: "burst-limit",
        what: "The API's burst limit is exceeded for 10 s, while a host is replaced.",
        lasts: Duration::from_secs(10),
        begin: |mesh| {
            mesh.trouble_api(Trouble::RateLimited(Duration::from_secs(10)))?;
            mesh.replace(mesh.size())
        },
        ..SOURCE
    },
];
