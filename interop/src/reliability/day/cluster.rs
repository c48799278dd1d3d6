//! Carries out the steps of a day on real nodes, and checks the state that they leave.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::script::{Action, Cue, Step};
use super::surprises::first_host;
use super::{Day, Network, PATIENCE};
use crate::otp::Otp;
use crate::reliability::application_faults::APP;
use crate::reliability::impact::singletons;
use crate::reliability::lists::query;
use crate::reliability::machine::{COOKIE, SMALL};
use crate::reliability::mesh::now;
use crate::reliability::{Kind, Mesh, Source, Trial, whole_since};
use crate::wait;

/// The numbers of the regions, which the hosts take in turn.
const REGIONS: [u8; 3] = [201, 202, 203];

/// A step goes on without an application that hasn't started after this many milliseconds. That is
/// longer than OTP takes to notice a dead host.
const BOOT_LIMIT: u64 = 120_000;

pub(super) struct Cluster {
    pub(super) mesh: Mesh,
    /// The hosts that have vanished or were deleted.
    pub(super) crashed: Vec<u8>,
    network: Network,
    /// The blips, shells and commands of this step.
    running: Vec<JoinHandle<Result<()>>>,
    /// How many bytes of each host's log have been read.
    read: BTreeMap<u8, usize>,
}

impl Cluster {
    pub(super) fn start(day: &Day) -> Result<Self> {
        let mut setup = Trial::new(&APP).setup;
        setup.nodes = 0;
        setup.source = day.source;
        setup.as_release = true;
        setup.player = day.player;
        setup.service.clone_from(&day.service);
        setup.libraries.clone_from(&day.libraries);
        setup.flags = match (day.judges_times, day.network) {
            (false, _) => &["-trunkline", "start", "child", "await", "120000"],
            (true, Network::Lan) => &["-trunkline", "start", "child"],
            (true, Network::Regions) => &["-trunkline", "start", "child", "await", "10000"],
        };

        let mut mesh = Mesh::new(setup)?;
        if day.network == Network::Regions {
            let ([first, second, third], ms) = (REGIONS, Duration::from_millis);
            mesh.lab.add_region(first, &[])?;
            mesh.lab.add_region(second, &[(first, ms(70))])?;
            mesh.lab
                .add_region(third, &[(first, ms(180)), (second, ms(250))])?;
        }

        let mut cluster = Self {
            mesh,
            network: day.network,
            crashed: Vec::new(),
            running: Vec::new(),
            read: BTreeMap::new(),
        };
        cluster.boot_in_turn(&[1, 2, 3])?;
        Ok(cluster)
    }

    /// Restarts all nodes, so that a lasting fault is not counted again in each further step.
    pub(super) fn start_over(&mut self) -> Result<()> {
        let hosts = Vec::from_iter(self.mesh.living());
        for host in &hosts {
            self.mesh.shut_down(*host)?;
        }
        self.boot_in_turn(&hosts)
    }

    fn boot_in_turn(&mut self, hosts: &[u8]) -> Result<()> {
        // All hosts get the same fixed list.
        if self.mesh.setup.source == Source::Fixed {
            for &host in hosts {
                self.add_host(host)?;
                self.mesh.mark_listed(host, true);
            }
        }
        for &host in hosts {
            self.add_host(host)?;
            self.mesh.mark_listed(host, true);
            let cues = vec![Cue {
                after: None,
                millis: 0,
                host,
                action: Action::Boot,
            }];
            self.play(&Step {
                cues,
                ..Step::default()
            })?;
            // The next host dials this one only when it passes its health check.
            if self.mesh.setup.source == Source::Api && self.mesh.setup.service.is_none() {
                let check = "{ok, _} = gen_tcp:connect({127, 0, 0, 1}, 80, [])";
                wait::until(check, PATIENCE, || self.mesh.eval(host, check).ok());
            }
        }
        Ok(())
    }

    /// Returns when all actions are done and all applications have started, with the time of each
    /// action.
    pub(super) fn play(&mut self, step: &Step) -> Result<Vec<(u64, Cue)>> {
        let begun = now();
        let (mut cues, mut done) = (step.cues.clone(), Vec::new());
        let boots = step.cues.iter().filter(|cue| cue.action == Action::Boot);
        while !cues.is_empty()
            || boots
                .clone()
                .any(|it| self.started(it.host, begun).is_none())
        {
            let Some(next) = cues.iter().position(|cue| self.is_due(cue, begun)) else {
                thread::sleep(Duration::from_millis(100));
                continue;
            };
            let cue = cues.remove(next);
            done.push((now(), cue));
            self.act(cue.host, cue.action)
                .with_context(|| format!("{cue:?}"))?;
        }

        for running in self.running.drain(..) {
            running.join().expect("an action does not panic")?;
        }
        Ok(done)
    }

    /// When the application on this host has started or was given up, if it booted after `since`.
    fn started(&self, host: u8, since: u64) -> Option<u64> {
        let events = self.mesh.machines.get(&host)?.events();
        let time = |kind| {
            Some(
                events
                    .iter()
                    .find(|it| it.at >= since && it.kind == kind)?
                    .at,
            )
        };
        let limit = time(Kind::Start)? + BOOT_LIMIT;
        time(Kind::Name).or_else(|| (limit <= now()).then_some(limit))
    }

    fn is_due(&self, cue: &Cue, begun: u64) -> bool {
        let base = cue
            .after
            .map_or(Some(begun), |host| self.started(host, begun));
        let has_ended = || {
            self.mesh
                .machines
                .get(&cue.host)
                .is_none_or(|it| it.has_ended())
        };
        let Some(overdue) = base.and_then(|base| now().checked_sub(base + cue.millis)) else {
            return false;
        };
        !matches!(cue.action, Action::Boot | Action::Remove) || has_ended() || overdue > BOOT_LIMIT
    }

    fn act(&mut self, host: u8, action: Action) -> Result<()> {
        self.add_host(host)?;
        let mesh = &mut self.mesh;
        let name_server = mesh.name_server.as_ref().context("this day has no DNS");
        let address = mesh.host(host).private();

        match action {
            Action::Boot => mesh.start_listed(&[host], mesh.machine(host).listed)?,
            Action::List => mesh.set_listed(host, true)?,
            Action::Unlist => mesh.set_listed(host, false)?,
            Action::Stop => mesh.begin_stop(host)?,
            Action::Drain => {
                mesh.eval(host, "small_release:drain()")?;
            }
            Action::BeginOutage => mesh.begin_outage()?,
            Action::EndOutage => mesh.end_outage()?,
            Action::Remove => mesh.machine_mut(host).cut_power()?,
            Action::Vanish | Action::Delete => {
                self.crashed.push(host);
                mesh.crash_host(host)?;
            }
            Action::Kill => mesh.kill_node(host),
            Action::Servfail => name_server?.fail_once(address, &query(host))?,
            Action::LoseAnswer => name_server?.lose_once(address, &query(host))?,
            Action::Blip(ms) => self
                .running
                .push(mesh.lab.blip(host, Duration::from_millis(ms))),
            Action::Block(ms) => {
                mesh.machine(host).block(ms)?;
                self.running.push(thread::spawn(move || {
                    thread::sleep(Duration::from_millis(ms));
                    Ok(())
                }));
            }
            Action::Shell => self.open_shell(host),
            Action::KillAgent | Action::Command(_) if mesh.setup.player.is_library() => {}
            Action::KillAgent if mesh.setup.service.is_some() => {}
            Action::KillAgent => self.kill_agent(host)?,
            Action::Command(verb) => {
                let place = mesh.machine(host).place();
                // Without an agent a command needs the node's name.
                let node = mesh.setup.service.as_ref().map(|_| place.node.clone());
                self.running.push(thread::spawn(move || {
                    let args = Vec::from_iter([verb].into_iter().chain(node.as_deref()));
                    place.say(&args).map(drop)
                }));
            }
        }
        Ok(())
    }

    fn add_host(&mut self, host: u8) -> Result<()> {
        let is_new = !self.mesh.machines.contains_key(&host);
        self.mesh.prepare(host)?;
        if is_new && self.network == Network::Regions {
            self.mesh
                .lab
                .move_host(host, REGIONS[usize::from(host) % REGIONS.len()])?;
        }
        Ok(())
    }

    /// A hidden node as that of `bin/my_app remote`. It stays for 3 s.
    fn open_shell(&mut self, host: u8) {
        let (place, release) = (self.mesh.machine(host).place(), self.mesh.setup.release);
        self.running.push(thread::spawn(move || {
            let (name, flags) = (
                format!("rem-1a2b-{}", place.node),
                [SMALL, &["-hidden"]].concat(),
            );
            let shell = Otp::at_once_on(release, &place.host, &name, COOKIE, &flags)?;
            let call = format!("pong = net_adm:ping('{}'), timer:sleep(3000)", place.node);
            shell.eval(&call).map(drop)
        }));
    }

    /// The package starts the next one.
    fn kill_agent(&self, host: u8) -> Result<()> {
        let is_agent = |pid: &i32| {
            let command = fs::read_to_string(format!("/proc/{pid}/cmdline"));
            command.is_ok_and(|it| it.contains("elixir-port"))
        };
        let agent = self.mesh.host(host).pids().into_iter().find(is_agent);
        let agent = agent.and_then(Pid::from_raw).context("no agent runs")?;
        Ok(kill_process(agent, Signal::KILL)?)
    }

    /// Our warnings and errors since the last call, each with its host. An alarm is a
    /// warning too.
    pub(super) fn take_warnings(&mut self) -> Vec<(u8, String)> {
        let mut warnings = Vec::new();
        for (host, machine) in &self.mesh.machines {
            let log = machine.log();
            let read = self.read.insert(*host, log.len()).unwrap_or_default();
            let lines = log.get(read..).unwrap_or_default().lines();
            let levels = match self.mesh.setup.service {
                Some(_) => ["Z  WARN ", "Z ERROR "],
                None => [" warning: trunkline: ", " error: trunkline: "],
            };
            let lines = lines.filter(|line| levels.iter().any(|it| line.contains(it)));
            warnings.extend(lines.map(|line| (*host, line.to_owned())));
        }
        warnings
    }

    /// Fails with what is wrong now. `turn` chooses the host for `doctor`.
    pub(super) fn check(&self, turn: usize) -> Result<()> {
        let mesh = &self.mesh;
        let (hosts, events) = (BTreeSet::from_iter(mesh.living()), mesh.events());
        let last_link = |host: &u8| {
            let mut own = events.iter().filter(|it| it.on == *host);
            own.rfind(|it| matches!(it.kind, Kind::Up(_) | Kind::Down(..)))
        };
        ensure!(
            whole_since(&events, &hosts).is_some(),
            "the hosts {hosts:?} are no whole mesh; their last changes: {:?}",
            Vec::from_iter(hosts.iter().filter_map(last_link))
        );

        for host in &hosts {
            let mut own = events.iter().rev().filter(|it| it.on == *host);
            let last = own.find(|it| matches!(it.kind, Kind::Start | Kind::Name));
            ensure!(
                last.is_some_and(|it| it.kind == Kind::Name),
                "the boot of host {host} hangs"
            );
        }

        let tables = hosts.iter().map(|host| mesh.machine(*host).global_names());
        let tables = tables.collect::<Result<BTreeSet<_>>>()?;
        ensure!(tables.len() == 1, "the global tables differ: {tables:?}");
        let singletons = &singletons(&events) & &hosts;
        ensure!(singletons.len() == 1, "singletons run on {singletons:?}");

        if !mesh.setup.player.is_library() {
            let host = hosts.iter().cycle().nth(turn).context("no host runs")?;
            let said = mesh.say(*host, &["doctor"])?;
            // A fixed list keeps the hosts that are gone.
            let failures = Vec::from_iter(said.out.lines().filter(|it| it.starts_with('✗')));
            let is_right = mesh.setup.source == Source::Fixed
                && !failures.is_empty()
                && failures
                    .iter()
                    .all(|line| first_host(line).is_some_and(|it| !hosts.contains(&it)));
            ensure!(
                said.code == 0 || is_right,
                "doctor on host {host}: {}{}",
                said.out,
                said.err
            );
        }
        Ok(())
    }
}
