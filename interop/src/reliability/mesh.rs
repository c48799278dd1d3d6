//! The hosts of one trial: how they start, and what they have recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};

use super::figures::apart_at;
use super::lists::{DNS_HOST, Source};
use super::machine::{Machine, Role, compiled_modules, name};
use super::record::{Break, Event, Kind, whole_since};
use crate::digitalocean::{Api, Authority, Trouble};
use crate::dns::NameServer;
use crate::netns::{API_HOST, Lab};
use crate::otp::Release;
use crate::wait;

/// How long the first mesh may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(180);

/// How long a mesh must stay whole before it counts as whole.
const SETTLED: Duration = Duration::from_secs(5);

/// What connects the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Player {
    /// An agent beside each node. A Rust member has a topology.
    Agents,
    /// Each node dials each listed node every 5 s: `plain_dialling.erl`.
    PlainDialling,
}

/// What the hosts run.
#[derive(Clone, Debug)]
pub struct Setup {
    /// How many hosts.
    pub nodes: u8,
    /// The OTP of their nodes.
    pub release: Release,
    /// The host that runs a Rust member in place of a BEAM node.
    pub rust_member: Option<u8>,
    /// OTP's default. Without it OTP connects no node by itself.
    pub connect_all: bool,
    /// What connects the nodes.
    pub player: Player,
    /// Where the agents discover their peers.
    pub source: Source,
    /// `net_ticktime` in seconds.
    pub tick: u32,
    /// Lines of `[engine]`.
    pub engine: String,
    /// Further lines of the topology.
    pub topology: String,
}

/// Hosts with a node each. Dropping it ends everything on them.
#[derive(Debug)]
pub struct Mesh {
    pub(super) setup: Setup,
    pub(super) machines: BTreeMap<u8, Machine>,
    pub(super) breaks: Vec<Break>,
    /// What the laboratory did to the hosts.
    notes: Vec<Event>,
    pub(super) api: Api,
    pub(super) trouble: Option<Trouble>,
    pub(super) name_server: Option<NameServer>,
    // Declared last, so that the network is dropped after everything on it.
    pub(super) lab: Lab,
}

impl Mesh {
    /// Starts every host and waits until all nodes see each other.
    ///
    /// # Errors
    /// When a program is missing or does not start, or the mesh does not become whole.
    pub fn start(setup: Setup) -> Result<Self> {
        let lab = Lab::new()?;
        let authority = Authority::new()?;
        authority.write(&lab.dir().join("ca.pem"))?;
        let api = Api::start(&lab.host(API_HOST)?, &authority)?;
        if setup.topology.contains("polling_interval") {
            // Tests poll fast in order to be short.
            api.allow_bursts();
        }
        let name_server = match setup.source {
            Source::Dns => Some(NameServer::start(&lab.host(DNS_HOST)?, 1)?),
            _ => None,
        };
        let mut mesh = Self {
            api,
            trouble: None,
            name_server,
            machines: BTreeMap::new(),
            breaks: Vec::new(),
            notes: Vec::new(),
            setup,
            lab,
        };
        let all: Vec<u8> = (1..=mesh.setup.nodes).collect();
        for n in &all {
            mesh.add(*n, Role::Member)?;
        }
        mesh.start_hosts(&all)?;
        let whole = mesh.until_whole(PATIENCE);
        whole.with_context(|| format!("the nodes don't find each other:\n{}", mesh.report()))?;
        Ok(mesh)
    }

    /// How many hosts there are before the fault.
    pub const fn size(&self) -> u8 {
        self.setup.nodes
    }

    /// The node on this host registers a `global` name, which arriving nodes wait for.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn register_name(&self, n: u8) -> Result<()> {
        self.machine(n).eval("recorder:register_name()").map(drop)
    }

    /// Waits until all living members have seen each other, and no dead one, for 5 seconds, counted from this call at
    /// the earliest. Returns the time at which the mesh became whole, in milliseconds since 1970, or `None` after
    /// `limit`.
    pub fn until_whole(&self, limit: Duration) -> Option<u64> {
        let living: BTreeSet<u8> = self.living().collect();
        let about_members = |event: &Event| match event.kind {
            Kind::Up(n) | Kind::Down(n, _) => self.machine(n).role.belongs(),
            _ => true,
        };
        let called = now();
        wait::within(limit + SETTLED, || {
            // Reading the records takes processor time from the nodes.
            thread::sleep(Duration::from_millis(50) * living.len() as u32);
            let mut events = self.events();
            events.retain(about_members);
            let since = whole_since(&events, &living)?;
            let lasts = now().saturating_sub(since.max(called));
            (lasts >= SETTLED.as_millis() as u64).then_some(since)
        })
    }

    /// How many listed, living nodes are outside the largest full mesh now.
    pub fn apart(&self) -> usize {
        apart_at(&self.events(), now())
    }

    /// What all recorders saw and the laboratory did so far, in the order of time.
    pub fn events(&self) -> Vec<Event> {
        let mut events = self.notes.clone();
        events.extend(self.machines.values().flat_map(Machine::events));
        events.sort_by_key(|event| event.at);
        events
    }

    /// What `trunkline status` prints on this host.
    ///
    /// # Errors
    /// When the command can't be started.
    pub fn status(&self, n: u8) -> Result<String> {
        let said = self.machine(n).place().say(&["status"])?;
        Ok(said.out + &said.err)
    }

    /// What all agents have logged so far.
    pub fn log(&self) -> String {
        self.machines.values().map(Machine::log).collect()
    }

    /// Copies the logs of the agents, and what the recorders wrote, to a folder.
    ///
    /// # Errors
    /// When the folder can't be written.
    pub fn keep_logs(&self, folder: &Path) -> Result<()> {
        if folder.exists() {
            fs::remove_dir_all(folder)?;
        }
        fs::create_dir_all(folder)?;
        for (n, machine) in &self.machines {
            fs::write(folder.join(format!("agent-{n}.log")), machine.log())?;
        }
        let mut events = String::new();
        for event in self.events() {
            writeln!(events, "{} {} {:?}", event.at, event.on, event.kind)?;
        }
        writeln!(events, "{:#?}", self.breaks)?;
        fs::write(folder.join("events"), events)?;
        Ok(())
    }

    /// The last lines of each agent, for a failed trial.
    pub fn report(&self) -> String {
        let mut text = String::new();
        for (n, machine) in &self.machines {
            let log = machine.log();
            let skip = log.lines().count().saturating_sub(15);
            let last: Vec<&str> = log.lines().skip(skip).collect();
            writeln!(text, "--- {}\n{}", name(*n), last.join("\n")).expect("a String takes all");
        }
        text
    }

    /// The hosts of the living members.
    pub(super) fn living(&self) -> impl Iterator<Item = u8> {
        let living = self
            .machines
            .values()
            .filter(|it| it.lives() && it.role.belongs());
        living.map(|machine| machine.host.n())
    }

    /// Makes a host, or gives another role to one that exists.
    pub(super) fn add(&mut self, n: u8, role: Role) -> Result<()> {
        match self.machines.get_mut(&n) {
            Some(machine) => machine.role = role,
            None => drop(
                self.machines
                    .insert(n, Machine::new(self.lab.host(n)?, role)),
            ),
        }
        Ok(())
    }

    /// Starts the nodes, lists them, and starts their players. A node is measured from the start of its player, so that
    /// no figure includes the boot time of a BEAM.
    pub(super) fn start_hosts(&mut self, hosts: &[u8]) -> Result<()> {
        self.start_nodes(hosts)?;
        for n in hosts {
            self.set_listed(*n, self.machine(*n).role != Role::Visitor)?;
        }
        for n in hosts {
            self.responds(*n);
            self.start_player(*n)?;
        }
        Ok(())
    }

    /// Starts what connects the node on this host.
    pub(super) fn start_player(&mut self, n: u8) -> Result<()> {
        let (machine, list) = (self.machine(n), self.list_file(n));
        if matches!(machine.role, Role::Passive | Role::Visitor) {
            return Ok(());
        }
        match (self.setup.player, &machine.rust_member) {
            (Player::Agents, Some(member)) => member.join(&list),
            (Player::Agents, None) => {
                let (config, token) = (self.config(n), self.api.token());
                self.machine_mut(n).start_agent(&config, token)
            }
            (Player::PlainDialling, Some(member)) => {
                member.dial_plainly(&list);
                Ok(())
            }
            (Player::PlainDialling, None) => {
                let call = format!("plain_dialling:start({list:?})");
                machine.eval(&call).map(drop)
            }
        }
    }

    /// Records an action of the laboratory.
    pub(super) fn note(&mut self, on: u8, kind: Kind) {
        let at = now();
        self.notes.push(Event { at, on, kind });
    }

    pub(super) fn machine(&self, n: u8) -> &Machine {
        let machine = self.machines.get(&n);
        machine.unwrap_or_else(|| panic!("there is no host {n}"))
    }

    pub(super) fn machine_mut(&mut self, n: u8) -> &mut Machine {
        let machine = self.machines.get_mut(&n);
        machine.unwrap_or_else(|| panic!("there is no host {n}"))
    }

    /// Starts nodes side by side.
    fn start_nodes(&mut self, hosts: &[u8]) -> Result<()> {
        let modules = compiled_modules()?;
        // Whole fleets take turns with other trials. A node or two start in the middle of a fault, whose timetable can't wait.
        let at_once = hosts.len() <= 2;
        thread::scope(|scope| {
            let machines = self.machines.iter_mut();
            let machines = machines.filter(|(n, _)| hosts.contains(n));
            let starts: Vec<_> = machines
                .map(|(_, machine)| {
                    scope.spawn(|| machine.start_node(&modules, &self.setup, at_once))
                })
                .collect();
            let mut starts = starts.into_iter();
            starts.try_for_each(|start| start.join().expect("a start does not panic"))
        })
    }

    fn config(&self, n: u8) -> String {
        let (engine, more) = (&self.setup.engine, &self.setup.topology);
        format!(
            "[engine]\n{engine}\n[topologies.fleet]\n{}\n{more}\n",
            self.topology(n)
        )
    }
}

/// Milliseconds since 1970, as the recorders write them.
pub(super) fn now() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as u64)
}
