//! The hosts of one trial: how they start, and what they have recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};

use super::figures::apart_at;
use super::lists::{SERVER_HOST, Source};
use super::machine::{Machine, Role, compiled_modules};
use super::record::{Break, Event, Kind, whole_since};
use super::server::Server;
use super::setup::{Player, Setup, Transport};
use crate::certificates::{self, Certificates};
use crate::digitalocean::{Api, Trouble};
use crate::dns::NameServer;
use crate::netns::{API_HOST, Lab};
use crate::wait;

/// How long the first mesh may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(180);

/// How long a mesh must stay whole before it counts as whole.
const SETTLED: Duration = Duration::from_secs(5);

/// Each agent has a port of its own above this one, because agents may share a host.
pub(super) const FIRST_ADMIN_PORT: u16 = 5000;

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
    pub(super) server: Option<Server>,
    pub(super) dns_fails: bool,
    /// The hosts whose nodes run Mnesia.
    pub(super) mnesia: Vec<u8>,
    /// The authority of [`Transport::Tls`].
    certificates: Certificates,
    // Declared last, so that the network is dropped after everything on it.
    pub(super) lab: Lab,
}

impl Mesh {
    /// Starts every host and waits until all nodes see each other.
    ///
    /// # Errors
    /// When a program is missing or does not start, or the mesh does not become whole.
    pub fn start(setup: Setup) -> Result<Self> {
        let mut mesh = Self::new(setup)?;
        if mesh.setup.application {
            mesh.start_applications()?;
        } else {
            mesh.power_on()?;
        }
        let whole = mesh.until_whole(PATIENCE);
        whole.with_context(|| format!("the nodes don't find each other:\n{}", mesh.report()))?;
        Ok(mesh)
    }

    /// Makes the hosts, and starts no node.
    pub(super) fn new(setup: Setup) -> Result<Self> {
        ensure!(
            setup.transport == Transport::Tcp || setup.rust_member.is_none(),
            "the laboratory's Rust member has only TCP over IPv4, with EPMD"
        );
        let lab = Lab::new()?;
        let authority = Certificates::new("api")?;
        authority.write_ca(&lab.dir().join("ca.pem"))?;
        let api = Api::start(&lab.host(API_HOST)?, &authority)?;
        if setup.topology.contains("polling_interval") {
            // Tests poll fast in order to be short.
            api.allow_bursts();
        }
        let name_server = match setup.source {
            Source::Dns => Some(NameServer::start(&lab.host(SERVER_HOST)?, 1)?),
            _ => None,
        };
        let mut mesh = Self {
            api,
            trouble: None,
            name_server,
            server: Server::start(setup.source, &lab)?,
            dns_fails: false,
            mnesia: Vec::new(),
            certificates: Certificates::new("fleet")?,
            machines: BTreeMap::new(),
            breaks: Vec::new(),
            notes: Vec::new(),
            setup,
            lab,
        };
        for n in 1..=mesh.setup.nodes {
            mesh.add(n, Role::Member)?;
        }
        Ok(mesh)
    }

    /// How many hosts there are before the fault.
    pub const fn size(&self) -> u8 {
        self.setup.nodes
    }

    /// The name of the node on this host.
    pub fn name(&self, n: u8) -> &str {
        &self.machine(n).name
    }

    /// The node on this host registers a `global` name, which arriving nodes wait for.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn register_name(&self, n: u8) -> Result<()> {
        self.machine(n).eval("recorder:register_name()").map(drop)
    }

    /// Waits until all living members have seen each other, and no dead one, for 5 seconds, counted
    /// from this call at the earliest. Returns the time at which the mesh became whole, in
    /// milliseconds since 1970, or `None` after `limit`.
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

    /// What the agent or the Rust member on this host has logged so far.
    pub fn log_of(&self, n: u8) -> String {
        self.machine(n).log()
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
        for machine in self.machines.values() {
            let log = machine.log();
            let skip = log.lines().count().saturating_sub(15);
            let last: Vec<&str> = log.lines().skip(skip).collect();
            writeln!(text, "--- {}\n{}", machine.name, last.join("\n"))
                .expect("a String takes all");
        }
        text
    }

    /// The hosts of the living members.
    pub(super) fn living(&self) -> impl Iterator<Item = u8> {
        let living = self
            .machines
            .values()
            .filter(|it| it.lives() && it.role.belongs());
        living.map(|machine| machine.n)
    }

    /// Makes a host, or gives another role to one that exists.
    pub(super) fn add(&mut self, n: u8, role: Role) -> Result<()> {
        if let Some(machine) = self.machines.get_mut(&n) {
            machine.role = role;
            return Ok(());
        }
        let host = match self.machines.values().next() {
            Some(first) if self.setup.one_host => first.host.clone(),
            _ => self.lab.host(n)?,
        };
        if let Some((_, millis)) = self.setup.far.iter().find(|it| it.0 == n) {
            self.set_round_trip(n, Duration::from_millis(*millis))?;
        }
        let mut machine = Machine::new(n, host, role, &self.setup)?;
        self.provision(&mut machine)?;
        machine.transport = self.transport_flags(&machine)?;
        self.machines.insert(n, machine);
        Ok(())
    }

    fn transport_flags(&self, machine: &Machine) -> Result<Vec<String>> {
        let flags = match self.setup.transport {
            Transport::Tcp => "",
            Transport::Ipv6 => "-proto_dist inet6_tcp",
            Transport::NoEpmd => "-start_epmd false -erl_epmd_port 9100",
            Transport::Tls => {
                let name = machine.n.to_string();
                self.certificates
                    .issue(&name, &machine.address.to_string())?;
                let options = self.certificates.mutual(&name, "")?;
                return Ok(certificates::arguments("inet_tls", &options));
            }
        };
        Ok(flags.split_whitespace().map(str::to_owned).collect())
    }

    /// Starts the nodes, lists them, and starts their players. A node is measured from the start of
    /// its player, so that no figure includes the boot time of a BEAM.
    pub(super) fn start_hosts(&mut self, hosts: &[u8]) -> Result<()> {
        self.start_listed(hosts, true)
    }

    /// As [`Mesh::start_hosts`], which lists the nodes only with `listed`.
    pub(super) fn start_listed(&mut self, hosts: &[u8], listed: bool) -> Result<()> {
        let (modules, setup) = (compiled_modules()?, self.setup.clone());
        // Whole fleets take turns with other trials. A node or two start in the middle of a fault,
        // whose timetable can't wait.
        let at_once = hosts.len() <= 2;
        self.side_by_side(hosts, |it| it.start_node(&modules, &setup, at_once))?;
        for n in hosts {
            self.mark_listed(*n, listed && self.machine(*n).role != Role::Visitor);
        }
        self.publish()?;
        for n in hosts {
            self.responds(*n);
        }
        self.start_players(hosts)
    }

    /// Starts what connects the nodes on these hosts, all in the same moment.
    pub(super) fn start_players(&mut self, hosts: &[u8]) -> Result<()> {
        let configs = hosts.iter().map(|n| Ok((*n, self.config(*n)?)));
        let configs = configs.collect::<Result<BTreeMap<_, _>>>()?;
        let (setup, token) = (self.setup.clone(), self.api.token());
        self.side_by_side(hosts, |it| it.start_player(&setup, &configs[&it.n], token))
    }

    /// Removes the hosts without a node, and keeps their records.
    pub(super) fn remove_dead_hosts(&mut self) {
        let dead = self.machines.values().filter(|it| !it.lives());
        self.notes.extend(dead.flat_map(Machine::events));
        self.machines.retain(|_, it| it.lives());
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

    fn side_by_side(
        &mut self,
        hosts: &[u8],
        start: impl Fn(&mut Machine) -> Result<()> + Sync,
    ) -> Result<()> {
        thread::scope(|scope| {
            let machines = self.machines.iter_mut();
            let machines = machines.filter(|(n, _)| hosts.contains(n));
            let starts: Vec<_> = machines
                .map(|(_, machine)| scope.spawn(|| start(machine)))
                .collect();
            let mut starts = starts.into_iter();
            starts.try_for_each(|start| start.join().expect("a start does not panic"))
        })
    }

    fn config(&self, n: u8) -> Result<String> {
        if self.setup.application {
            return self.application_source(n);
        }

        let (engine, more) = (&self.setup.engine, &self.setup.topology);
        let player = match self.setup.player {
            Player::DeadAfter => format!("dead_after = {}", self.setup.dead_after.as_millis()),
            Player::Tested | Player::Direct => format!("joins = {:?}", self.setup.player.name()),
            _ => String::new(),
        };
        let port = FIRST_ADMIN_PORT + u16::from(n);
        Ok(format!(
            "[admin]\nlisten = \"127.0.0.1:{port}\"\n[engine]\n{engine}\n{player}\n[topologies.fleet]\n{}\n{more}\n",
            self.topology(n)?
        ))
    }
}

/// Milliseconds since 1970, as the recorders write them.
pub(super) fn now() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as u64)
}
