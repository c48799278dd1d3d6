//! One host of the laboratory: a small BEAM with its recorder and an agent beside it, or a Rust
//! member.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use rustix::process::Signal;

use super::libraries;
use super::lists::Source;
use super::record::{self, Broadcast, Event};
use super::rust_member::RustMember;
use super::service;
use super::setup::{Player, Setup, Transport};
use crate::agent::{Agent, Place};
use crate::netns::{Host, is_zombie};
use crate::otp::{Otp, Release};
use crate::process::{Process, read_lossy, run};
use crate::workspace;

/// The cookie of every node.
pub(super) const COOKIE: &str = "reliability-0123456789-abcdefghij";

/// The host of the visitor.
pub(super) const VISITOR: u8 = 200;

/// One scheduler and no busy waiting: eight BEAMs share two cores.
pub(super) const SMALL: &[&str] = &[
    "+S",
    "1:1",
    "+SDcpu",
    "1:1",
    "+SDio",
    "1",
    "+A",
    "1",
    "+sbwt",
    "none",
    "+sbwtdcpu",
    "none",
    "+sbwtdio",
    "none",
];

/// Where the recorder writes, in the machine's folder.
pub(super) const EVENTS: &str = "events";

/// Where a Rust service writes the node of its singleton's owner.
pub(super) const OWNER: &str = "owner";

/// Where a Rust service reads for how long it must block.
pub(super) const BLOCK: &str = "block";

/// Where `small_app.erl` lists the broadcasts that it has received.
const BROADCASTS: &str = "broadcasts";

/// Where every agent of this host writes.
const LOG: &str = "agent.log";

#[derive(Debug)]
pub(super) struct Machine {
    /// Its number, which is that of its host unless all nodes share one.
    pub(super) n: u8,
    /// The name of its node.
    pub(super) name: String,
    pub(super) host: Host,
    /// The address in its node's name.
    pub(super) address: IpAddr,
    dir: PathBuf,
    pub(super) role: Role,
    pub(super) listed: bool,
    /// Further flags of its BEAM.
    pub(super) flags: &'static [&'static str],
    /// The flags of its [`Transport`], which its agent reads too.
    pub(super) transport: Vec<String>,
    /// The variables that its platform sets.
    pub(super) variables: Vec<(&'static str, String)>,
    pub(super) rust_member: Option<RustMember>,
    node: Option<Otp>,
    agent: Option<Agent>,
    service: Option<Process>,
}

/// What a host is to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It belongs to the cluster, and looks for the others.
    Member,
    /// It belongs to the cluster, and dials no node.
    Passive,
    /// Its node is visible and has the cookie, but no source lists it.
    Visitor,
    /// It belongs to another cluster with the same cookie.
    Staging,
}

impl Role {
    pub(super) const fn belongs(self) -> bool {
        matches!(self, Self::Member | Self::Passive)
    }
}

/// The name of the node on a host, unless it uses IPv6: `app@10.20.0.N`.
pub fn name(host: u8) -> String {
    format!("{}@10.20.0.{host}", basename(host))
}

/// The visitor's name sorts before all others.
const fn basename(host: u8) -> &'static str {
    if host == VISITOR { "admin" } else { "app" }
}

/// The folder with the Erlang modules of the laboratory, compiled when their sources have changed.
pub(super) fn compiled_modules() -> Result<PathBuf> {
    let folder = workspace::target().join("interop/reliability-modules");
    let source = |module| workspace::root().join(format!("interop/fixtures/erlang/{module}.erl"));
    let sources = [
        "recorder",
        "plain_dialling",
        "small_app",
        "small_release",
        "telemetry",
        "Elixir.Jason",
    ]
    .map(source);
    let stamp: String = sources.iter().map(|file| read_lossy(file)).collect();
    workspace::once(&folder.join("sources"), &stamp, || {
        // Newer releases load its modules, but not the other way round.
        let mut erlc = Release::oldest().command("erlc");
        erlc.args(["-Wall", "-Werror", "-o"]).arg(&folder);
        run(erlc.args(&sources)).map(drop)
    })?;
    Ok(folder)
}

impl Machine {
    pub(super) fn new(n: u8, host: Host, role: Role, setup: &Setup) -> Result<Self> {
        let dir = host.dir().join(format!("node-{n}"));
        fs::create_dir(&dir)?;
        let address: IpAddr = match setup.transport {
            Transport::Ipv6 => host.fly6().into(),
            _ => host.private().into(),
        };
        let name = if setup.one_host {
            format!("app{n}@{address}")
        } else {
            format!("{}@{address}", basename(n))
        };
        Ok(Self {
            n,
            name,
            host,
            address,
            dir,
            role,
            listed: false,
            flags: setup.flags,
            transport: Vec::new(),
            variables: Vec::new(),
            rust_member: None,
            node: None,
            agent: None,
            service: None,
        })
    }

    /// Starts the node. `modules` is the folder of [`compiled_modules`]. With `at_once` it doesn't
    /// queue behind other BEAMs that start.
    pub(super) fn start_node(
        &mut self,
        modules: &Path,
        setup: &Setup,
        at_once: bool,
    ) -> Result<()> {
        // A service is its own player.
        if setup.service.is_some() {
            return Ok(());
        }

        let events = self.dir.join(EVENTS);
        if setup.rust_member == Some(self.n) {
            let log = self.dir.join(LOG);
            self.rust_member = Some(RustMember::start(&self.host, setup, &events, &log)?);
            return Ok(());
        }
        let loads_package = setup.as_release && !setup.player.is_library();
        let boot = loads_package.then(|| libraries::boot_file(setup, modules));
        let boot = boot.transpose()?.map(|it| it.display().to_string());

        let (modules, events) = (modules.to_string_lossy(), events.to_string_lossy());
        let (tick, connect_all) = (setup.tick.to_string(), setup.connect_all.to_string());
        let mut args = SMALL.to_vec();
        args.extend(["-kernel", "net_ticktime", &tick]);
        args.extend(["-kernel", "connect_all", &connect_all]);
        args.extend(setup.claim_loop.then_some("-claim_loop"));
        args.extend(self.flags);
        args.extend(self.transport.iter().map(String::as_str));
        args.extend(["-pa", &modules, "-run", "recorder", "start", &events]);

        let library = setup.application.then(|| libraries::compiled(setup));
        let library = library.transpose()?.map(|it| it.display().to_string());
        if let Some(folder) = &library {
            args.extend(["-env", "ERL_LIBS", folder]);
        }
        args.extend(
            self.variables
                .iter()
                .flat_map(|(name, value)| ["-env", name, value]),
        );
        args.extend(boot.iter().flat_map(|file| ["-boot", file]));
        // At its end a VM waits for minutes for the unsent data of a dead host's link.
        if setup.as_release && setup.release.number() >= 27 {
            args.extend(["+zhft", "1000"]);
        }
        if setup.as_release {
            args.extend(["--", "-run", "small_release", "await_start"]);
        }

        let start = if at_once {
            Otp::at_once_on
        } else {
            Otp::of_release_on
        };
        let mut node = start(setup.release, &self.host, &self.name, COOKIE, &args)?;
        if setup.application {
            let library = libraries::name(setup.player);
            let log = self.dir.join(LOG);
            node = node.with_elixir()?;
            node.eval(&format!("small_app:load({library}, {log:?})"))?;
        }
        self.node = Some(node);
        Ok(())
    }

    /// Starts what connects its node. An agent or an application gets this configuration, and an
    /// agent this token for the API.
    pub(super) fn start_player(&mut self, setup: &Setup, config: &str, token: &str) -> Result<()> {
        if matches!(self.role, Role::Passive | Role::Visitor) {
            return Ok(());
        }
        if let Some(program) = &setup.service {
            let mut command = self.host.command(program);
            command.arg(service::VERB).arg(&self.dir).arg(config);
            command.envs((setup.source == Source::Api).then_some(("DIGITALOCEAN_TOKEN", token)));
            command.envs([("RELEASE_NODE", &*self.name), ("RELEASE_COOKIE", COOKIE)]);
            self.service = Some(Process::start(command, self.dir.join(LOG))?);
            return Ok(());
        }
        if setup.application {
            if let Some(millis) = setup.player_dead_after().map(|it| it.as_millis()) {
                self.eval(&format!(
                    "application:set_env(trunkline, dead_after, {millis})"
                ))?;
            }
            let library = libraries::name(setup.player);
            let file = self.dir.join(BROADCASTS);
            let module = if setup.as_release {
                "small_release"
            } else {
                "small_app"
            };
            let call = format!("{module}:start({library}, {config}, {file:?})");
            return self.eval(&call).map(drop);
        }

        let list = self.list_file();
        match (setup.player, &self.rust_member) {
            (Player::Libcluster | Player::DnsCluster, Some(member)) => {
                member.dial_plainly(&list);
                Ok(())
            }
            (Player::Libcluster, None) => {
                let on_error = match setup.source {
                    Source::Dns => "empty",
                    _ => "keep",
                };
                let call = format!("plain_dialling:libcluster({list:?}, {on_error})");
                self.eval(&call).map(drop)
            }
            (Player::DnsCluster, None) => {
                let call = format!("plain_dialling:dns_cluster({list:?})");
                self.eval(&call).map(drop)
            }
            (_, Some(member)) => member.join(&list),
            (_, None) if self.agent.is_some() => Ok(()),
            (_, None) => self.start_agent(setup, config, token),
        }
    }

    fn start_agent(&mut self, setup: &Setup, config: &str, token: &str) -> Result<()> {
        fs::write(self.dir.join("trunkline.toml"), config)?;
        let mut run = self.host.command(match (&setup.agent, &setup.other_agent) {
            (_, Some(other)) if self.n.is_multiple_of(2) => other.as_path(),
            (Some(agent), _) => agent.as_path(),
            _ => workspace::trunkline(),
        });
        run.arg("run")
            .current_dir(&self.dir)
            .env("RELEASE_NODE", &self.name)
            .env("RELEASE_COOKIE", COOKIE)
            .env("ERL_FLAGS", self.transport.join(" "))
            .env("DIGITALOCEAN_TOKEN", token);
        self.agent = Some(Agent::of(Process::start(run, self.dir.join(LOG))?));
        Ok(())
    }

    /// The file with the nodes that it looks for.
    pub(super) fn list_file(&self) -> PathBuf {
        self.dir.join("nodes")
    }

    /// Where verbs run on this host.
    pub(super) fn place(&self) -> Place {
        Place::new(&self.host, &self.name, COOKIE)
    }

    /// Kills the node, as a crash does.
    pub(super) fn kill_node(&mut self) {
        self.node = None;
        self.rust_member = None;
        self.service = None;
    }

    /// Makes the node begin to stop in order, its application first.
    pub(super) fn begin_stop(&self, setup: &Setup) -> Result<()> {
        match &self.service {
            Some(service) => service.signal(Signal::TERM),
            None if setup.application => drop(self.eval("small_app:stop()")?),
            None => drop(self.eval("timer:apply_after(50, init, stop, [])")?),
        }
        Ok(())
    }

    /// Makes a handler of its Rust service block the program's only thread.
    pub(super) fn block(&self, millis: u64) -> Result<()> {
        fs::write(self.dir.join(BLOCK), millis.to_string())?;
        self.service.iter().for_each(|it| it.signal(Signal::USR1));
        Ok(())
    }

    /// Each `global` name that its node knows, with the node of its owner.
    pub(super) fn global_names(&self) -> Result<String> {
        match &self.service {
            Some(_) => Ok(read_lossy(&self.dir.join(OWNER))),
            None => self.eval(
                "[{Name, catch node(global:whereis_name(Name))} || Name <- lists:sort(global:registered_names())]",
            ),
        }
    }

    /// Kills the agent, as a crash does.
    pub(super) fn kill_agent(&mut self) {
        self.agent = None;
    }

    /// Cuts the cable and kills every process on the host.
    pub(super) fn cut_power(&mut self) -> Result<()> {
        self.host.pull_the_plug()?;
        self.kill_node();
        self.kill_agent();
        Ok(())
    }

    pub(super) fn lives(&self) -> bool {
        self.node.is_some() || self.rust_member.is_some() || self.service.is_some()
    }

    /// Whether no BEAM or service runs here, also after it has stopped by itself.
    pub(super) fn has_ended(&self) -> bool {
        let is_over = |service: &Process| is_zombie(service.id().cast_signed());
        self.node.as_ref().is_none_or(Otp::has_ended) && self.service.as_ref().is_none_or(is_over)
    }

    /// The value of an Erlang expression on the node.
    ///
    /// # Panics
    /// When no BEAM node runs here.
    pub(super) fn eval(&self, expression: &str) -> Result<String> {
        let node = self.node.as_ref().expect("a node runs on this host");
        node.eval(expression)
    }

    /// What its BEAM has printed.
    pub(super) fn output(&self) -> String {
        self.node.as_ref().map(Otp::output).unwrap_or_default()
    }

    pub(super) fn events(&self) -> Vec<Event> {
        let text = read_lossy(&self.dir.join(EVENTS));
        record::parse(self.n, &text)
    }

    /// The broadcasts that its application has sent or received.
    pub(super) fn broadcasts(&self) -> BTreeSet<Broadcast> {
        let text = read_lossy(&self.dir.join(BROADCASTS));
        text.lines().filter_map(Broadcast::parse).collect()
    }

    /// All that its agents wrote.
    pub(super) fn log(&self) -> String {
        read_lossy(&self.dir.join(LOG))
    }
}
