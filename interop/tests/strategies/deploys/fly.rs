//! `fly deploy` restarts three machines in turn, with a new image. They lack `learn`, and have a
//! singleton.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::turn::Turn;

use super::{Replica, Reports, alerts, built, monitoring, start_epmd};

const OLD: &str = "01H3N1Z2K0";
const NEW: &str = "01J7Q5W8XC";

const STARTS: &str = "a singleton starts on this node";
const WAITS: &str = "a singleton stays with another image";

#[test]
fn new_image_raises_nothing_and_passes_the_gate() -> Result<()> {
    deploy(Duration::ZERO).map(drop)
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn two_images_side_by_side_fire_no_alert() -> Result<()> {
    deploy(alerts::SLOW_STEP).map(drop)
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn machine_that_does_not_come_back_is_reported() -> Result<()> {
    let mut app = deploy(Duration::ZERO)?;
    app.reports.stay_quiet_afterwards();
    // The next deploy begins, and the second machine's release hangs in its boot.
    let _first = app.restart(0, "01K0000000")?;
    app.machines.remove(0).stop()?;
    app.hosts[1].open_firewall()?;
    start_epmd(&app.hosts[1])?;
    let name = format!("hello-01K0000000@{}", app.hosts[1].fly6());
    app.reports
        .until_said(&format!("· {name} · start the node"));
    Ok(())
}

/// The deploy rests for `pause` after the first machine.
fn deploy(pause: Duration) -> Result<App> {
    let mut app = App::new()?;
    let turn = Turn::of(3)?;
    app.list(&[0, 1, 2])?;
    for n in 0..3 {
        let machine = app.start(n, OLD)?;
        app.machines.push(machine);
    }
    app.reports.until_whole(&app.machines);
    drop(turn);

    let first = app.restart(0, NEW)?;
    first.gate("--first-round")?;
    app.reports.until_calm(&first, "peers_listed: 0");
    app.reports
        .until_calm(&app.machines[0], "peers_connected: 1");
    app.reports.stay_quiet(pause);

    // The DNS follows this restart late, and a machine with the new image sees that.
    let turn = Turn::of(1)?;
    app.machines.remove(0).stop()?;
    app.reports.until_shown(&first, "epmd_unreachable");
    app.list(&[0, 2])?;
    let second = app.start(1, NEW)?;
    app.reports.until_whole([&first, &second]);
    drop(turn);
    app.list(&[0, 1, 2])?;
    second.gate("--first-round")?;

    for machine in [&first, &second] {
        machine.until_printed(WAITS);
    }
    let copies = || [&first, &second].map(Replica::singleton_starts);
    assert_eq!(copies(), [0, 0], "the old image has the singleton");

    let third = app.restart(2, NEW)?;
    let copies = || copies().iter().sum::<usize>() + third.singleton_starts();
    app.reports.until("the singleton moves", || copies() > 0);
    third.gate("--first-round")?;
    third.gate("--min-peers")?;
    assert_eq!(copies(), 1);
    app.machines = vec![first, second, third];
    app.reports.until_whole(&app.machines);
    app.reports.stay_quiet(Duration::ZERO);
    app.reports.assert_no_alert();
    Ok(app)
}

impl Replica {
    /// The log begins with the life of the old image.
    fn singleton_starts(&self) -> usize {
        let log = self.process.output();
        let own = log.split_once(&format!("hello-{NEW}@{}", self.host.fly6()));
        own.map_or(0, |(_, life)| life.matches(STARTS).count())
    }
}

struct App {
    /// The machines that the deploy has not reached yet.
    machines: Vec<Replica>,
    reports: Reports,
    hosts: Vec<Host>,
    built: PathBuf,
    server: NameServer,
    _lab: Lab,
}

impl App {
    fn new() -> Result<Self> {
        let lab = Lab::new()?;
        let server = NameServer::start(&lab.host(53)?, 5)?;
        let hosts = (1..=3).map(|n| lab.host(n)).collect::<Result<Vec<_>>>()?;
        for host in &hosts {
            host.resolve_with(&[server.host().fly6().into()], &[])?;
        }
        Ok(Self {
            machines: Vec::new(),
            reports: Reports::default(),
            hosts,
            built: built()?,
            server,
            _lab: lab,
        })
    }

    fn list(&mut self, machines: &[usize]) -> Result<()> {
        let record = |n: &usize| Record::address("hello.internal", self.hosts[*n].fly6());
        let records = machines.iter().map(record).collect();
        self.server.serve("internal", records)
    }

    fn start(&mut self, n: usize, image: &str) -> Result<Replica> {
        let host = &self.hosts[n];
        host.open_firewall()?;
        let image = format!("registry.fly.io/hello:deployment-{image}");
        let variables = [
            monitoring::variable(),
            ("SINGLETON", "1".to_owned()),
            ("FLY_APP_NAME", "hello".to_owned()),
            ("FLY_IMAGE_REF", image),
            ("FLY_PRIVATE_IP", host.fly6().to_string()),
        ];
        Replica::start(host, &self.built, &variables, &mut self.reports)
    }

    /// Restarts the next machine, which is on host `n`, faster than the DNS notices.
    fn restart(&mut self, n: usize, image: &str) -> Result<Replica> {
        let _turn = Turn::of(1)?;
        self.machines.remove(0).stop()?;
        let machine = self.start(n, image)?;
        let has_old_peers = !self.machines.is_empty();
        let shown = if has_old_peers {
            "kept apart"
        } else {
            "2 of 2 peers"
        };
        self.reports.until_shown(&machine, shown);
        Ok(machine)
    }
}
