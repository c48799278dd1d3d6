//! A fleet of the release `mnesia_app` under DNS, and the audit of its writes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::dns::{NameServer, Record};
use crate::netns::{Host, Lab};
use crate::process::{Process, read_lossy};
use crate::release::Release;
use crate::{hex, wait};

/// The cookie of a node, unless the test sets another.
pub const COOKIE: &str = "mnesia-0123456789-abcdefghij";

/// The limit of each wait.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// `OLD_COOKIE` is unset, except during a change of the cookie.
const TWO_COOKIES: &str = "[node]\ncookie = [{ env = 'RELEASE_COOKIE' }, { env = 'OLD_COOKIE' }]\n";

const TOPOLOGY: &str = "[topologies.app]\nstrategy = 'dns'\nquery = 'app.internal'\n";

/// How a node uses Mnesia.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It joins its peers' database, and writes.
    Shared,
    /// It has a schema of its own.
    Own,
    /// It loads Mnesia, and never starts it.
    Idle,
    /// It has no Mnesia.
    Absent,
}

/// The hosts, their nodes and their name server.
#[derive(Debug)]
pub struct Fleet {
    /// Whether nodes start under `trunkline exec`, and not with the package's agent.
    pub under_exec: bool,
    /// Further variables of the nodes that start from now on.
    pub variables: Vec<(&'static str, &'static str)>,
    nodes: BTreeMap<u8, Node>,
    releases: BTreeMap<u8, Release>,
    dns: NameServer,
    /// The network.
    pub lab: Lab,
}

#[derive(Debug)]
struct Node {
    role: Role,
    process: Process,
    /// The length of the log of earlier runs.
    earlier: usize,
}

impl Fleet {
    /// This many hosts, numbered from 1. DNS lists none of them yet.
    pub fn new(hosts: u8) -> Result<Self> {
        let built = hex::release("mnesia_app")?;
        let lab = Lab::new()?;
        let dns = NameServer::start(&lab.host(53)?, 1)?;
        let install = |n| {
            let host = lab.host(n)?;
            host.resolve_with(&[dns.host().private().into()], &[])?;
            Ok((n, Release::install_other(&host, &built)?))
        };
        Ok(Self {
            under_exec: false,
            variables: Vec::new(),
            nodes: BTreeMap::new(),
            releases: (1..=hosts).map(install).collect::<Result<_>>()?,
            dns,
            lab,
        })
    }

    /// Boots nodes with these roles on the first hosts, one after the other.
    pub fn boot_members(&mut self, roles: &[Role]) -> Result<()> {
        for (n, role) in (1..).zip(roles) {
            self.start(n, *role)?;
            self.until_booted(n);
        }
        Ok(())
    }

    /// Lists host `n`, and starts its node.
    pub fn start(&mut self, n: u8, role: Role) -> Result<()> {
        self.set_listed(n, true)?;
        let release = &self.releases[&n];
        let (script, config) = (
            release.root().join("bin/app"),
            release.root().join("trunkline.toml"),
        );
        let mut command;
        if self.under_exec {
            fs::write(&config, TOPOLOGY)?;
            command = release.command("trunkline")?;
            command.env("TRUNKLINE_CONFIG", config);
            command.args(["exec", "--"]).arg(script);
        } else {
            if self.variables.iter().any(|(name, _)| *name == "OLD_COOKIE") {
                fs::write(config, TWO_COOKIES)?;
            }
            command = release.command(script)?;
        }
        command
            .arg("start")
            .env("RELEASE_DISTRIBUTION", "name")
            .env("RELEASE_NODE", name(n))
            .env("RELEASE_COOKIE", COOKIE)
            .env("MNESIA", format!("{role:?}").to_lowercase())
            .envs(self.variables.iter().copied());

        let earlier = read_lossy(&self.file(n, "app.log")).len();
        let process = release.host().start(command, "app.log")?;
        self.nodes.insert(
            n,
            Node {
                role,
                process,
                earlier,
            },
        );
        Ok(())
    }

    /// Sends SIGTERM to the node, and waits for its end.
    pub fn stop(&mut self, n: u8) -> Result<()> {
        let mut node = self.nodes.remove(&n).context("no node runs there")?;
        node.process.signal(Signal::TERM);
        node.process.wait(PATIENCE);
        Ok(())
    }

    /// Waits until the node ends by itself.
    pub fn until_ended(&mut self, n: u8) -> Result<ExitStatus> {
        let node = self.nodes.get_mut(&n).context("no node runs there")?;
        Ok(node.process.wait(PATIENCE))
    }

    /// Sends a signal to the agent on this host.
    pub fn signal_agent(&self, n: u8, signal: Signal) -> Result<()> {
        let is_agent = |pid: &i32| {
            fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|it| it == "trunkline\n")
        };
        let agent = self.host(n).pids().into_iter().find(is_agent);
        let agent = agent.and_then(Pid::from_raw);
        Ok(kill_process(agent.context("no agent runs there")?, signal)?)
    }

    /// Cuts the host's power. DNS still lists it.
    pub fn crash(&mut self, n: u8) -> Result<()> {
        self.host(n).pull_the_plug()?;
        self.nodes.remove(&n);
        Ok(())
    }

    /// Adds the host's record, or removes it. The host need not exist.
    pub fn set_listed(&mut self, n: u8, is_listed: bool) -> Result<()> {
        let record = Record::address("app.internal", address(n));
        self.dns.edit("internal", |records| {
            records.retain(|it| *it != record);
            records.extend(is_listed.then_some(record));
        })
    }

    /// Drops all packets between these hosts.
    pub fn cut(&self, a: u8, b: u8) -> Result<()> {
        for (on, from) in [(a, b), (b, a)] {
            self.host(on)
                .firewall(&[&format!("ip saddr {} drop", address(from))])?;
        }
        Ok(())
    }

    /// Ends all cuts.
    pub fn repair(&self) -> Result<()> {
        self.releases
            .values()
            .try_for_each(|it| it.host().open_firewall())
    }

    /// Host `n`.
    pub fn host(&self, n: u8) -> &Host {
        self.releases[&n].host()
    }

    /// Evaluates Elixir on a node that has booted.
    pub fn eval(&self, n: u8, expression: &str) -> Result<String> {
        self.releases[&n].eval(expression)
    }

    /// The log of the node's present run.
    pub fn log(&self, n: u8) -> String {
        let node = &self.nodes[&n];
        node.process
            .output()
            .get(node.earlier..)
            .unwrap_or_default()
            .to_owned()
    }

    /// The first line with this text in that log.
    pub fn line(&self, n: u8, text: &str) -> Option<String> {
        self.log(n)
            .lines()
            .find(|it| it.contains(text))
            .map(str::to_owned)
    }

    /// Waits for such a line.
    pub fn until_logged(&self, n: u8, text: &str) -> String {
        wait::until(format_args!("host {n} logs {text:?}"), PATIENCE, || {
            self.line(n, text)
        })
    }

    /// Asserts that the node logs no such line for this time.
    pub fn never_logs(&self, n: u8, text: &str, span: Duration) {
        let what = format!("the log of host {n} without {text:?}");
        wait::stays(what, span, || match self.line(n, text) {
            Some(_) => Err(self.log(n)),
            None => Ok(()),
        });
    }

    /// Waits until the application runs. Returns the line with its peers, and its wait for them.
    pub fn until_booted(&self, n: u8) -> String {
        wait::until(format_args!("the boot of host {n}"), PATIENCE, || {
            let line = self.line(n, "boot: ")?;
            self.eval(n, "1").ok().map(|_| line)
        })
    }

    /// Waits until each node has booted, and is linked to all others.
    pub fn until_whole(&self) {
        for n in self.nodes.keys() {
            self.until_booted(*n);
            wait::until(format_args!("all links of host {n}"), PATIENCE, || {
                let links = self
                    .eval(*n, "length(Node.list())")
                    .ok()?
                    .parse::<usize>()
                    .ok()?;
                (links + 1 >= self.nodes.len()).then_some(())
            });
        }
    }

    /// Fails if one of these nodes has lost its link to another one.
    pub fn kept_links(&self, hosts: &[u8]) -> Result<()> {
        for (n, peer) in hosts
            .iter()
            .flat_map(|n| hosts.iter().map(move |peer| (*n, *peer)))
        {
            let log = self.log(n);
            ensure!(
                !log.contains(&format!("link: lost {}\n", name(peer))),
                "host {n} lost host {peer}:\n{log}"
            );
        }
        Ok(())
    }

    /// Waits for a whole mesh, and for a new write of each node with the role [`Role::Shared`]. Then
    /// each one's table must have each write that one of them has acknowledged.
    pub fn audit(&self) -> Result<()> {
        let members = self.nodes.iter().filter(|(_, it)| it.role == Role::Shared);
        let members = Vec::from_iter(members.map(|(n, _)| *n));
        self.until_whole();
        let counts = Vec::from_iter(members.iter().map(|n| (*n, self.acknowledged(*n).len())));
        for (n, count) in counts {
            wait::until(format_args!("a write on host {n}"), PATIENCE, || {
                (self.acknowledged(n).len() > count + 1).then_some(())
            });
        }

        let all = BTreeSet::from_iter(members.iter().flat_map(|n| self.acknowledged(*n)));
        let mut lacks = BTreeMap::new();
        for n in members {
            let keys: BTreeSet<u64> =
                serde_json::from_str(&self.eval(n, ":mnesia.dirty_all_keys(:writes)")?)?;
            lacks.insert(n, all.difference(&keys).count());
        }
        ensure!(
            lacks.values().all(|it| *it == 0),
            "of {} writes the hosts lack {lacks:?}",
            all.len()
        );
        Ok(())
    }

    fn acknowledged(&self, n: u8) -> Vec<u64> {
        let text = read_lossy(&self.file(n, "acknowledged"));
        // A line without a newline is still being written.
        let lines = text.split_inclusive('\n');
        lines
            .filter_map(|it| it.strip_suffix('\n')?.parse().ok())
            .collect()
    }

    fn file(&self, n: u8, name: &str) -> PathBuf {
        self.host(n).dir().join(name)
    }
}

/// The name of the node on host `n`.
pub fn name(n: u8) -> String {
    format!("app@{}", address(n))
}

const fn address(n: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 20, 0, n)
}
