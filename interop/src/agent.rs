//! Runs `trunkline run` and `trunkline ping` on a lab host, and reads what they report about each
//! peer.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result};
use rustix::process::Signal;
use serde_json::Value;

use crate::memory::Memory;
use crate::netns::Host;
use crate::process::Process;
use crate::verb::Said;
use crate::workspace;

/// How long a ping waits for a peer that is silent.
const PATIENCE: &str = "5s";

/// A running agent.
#[derive(Debug)]
pub struct Agent {
    process: Process,
}

/// A lab host with its node name and cookie, on which tests run verbs.
#[derive(Clone, Debug)]
pub struct Place {
    /// The host.
    pub host: Host,
    /// The node that is served there.
    pub node: String,
    /// `RELEASE_COOKIE`, byte for byte. `None` leaves it unset.
    pub cookie: Option<String>,
}

/// What `trunkline ping NODE --json` found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pang {
    /// The reason code, or `pong` on success.
    pub code: String,
    /// The reason in words.
    pub text: String,
    /// The output of the same command without `--json`.
    pub human: Said,
}

impl Place {
    /// For the node `node` on `host`.
    pub fn new(host: &Host, node: &str, cookie: &str) -> Self {
        Self {
            host: host.clone(),
            node: node.to_owned(),
            cookie: Some(cookie.to_owned()),
        }
    }

    /// `trunkline ARGS…`; further settings may be added.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = self.host.command(workspace::trunkline());
        command.args(args).env("RELEASE_NODE", &self.node);
        if let Some(cookie) = &self.cookie {
            command.env("RELEASE_COOKIE", cookie);
        }
        command
    }

    /// Runs a verb to its end.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn say(&self, args: &[&str]) -> Result<Said> {
        Said::of(&mut self.command(args))
    }

    /// The reason that `ping` reports, checked against its exit code and its other fields.
    ///
    /// # Errors When it prints no JSON.
    pub fn ping(&self, node: &str) -> Result<Pang> {
        let said = self.say(&["ping", node, "--json", "--timeout", PATIENCE])?;
        let value: Value =
            serde_json::from_str(&said.out).with_context(|| format!("ping {node}: {said:?}"))?;
        let reason = &value["reason"];
        let text = |key: &str| reason[key].as_str().map(str::to_owned);
        let pang = Pang {
            code: text("code").unwrap_or_else(|| "pong".to_owned()),
            text: text("text").unwrap_or_default(),
            human: self.say(&["ping", node, "--timeout", PATIENCE])?,
        };
        let result = if reason.is_null() { "pong" } else { "pang" };
        assert_eq!(value["result"], result, "{value}");
        assert_eq!(value["node"], node, "{value}");
        assert_eq!(said.code, i32::from(!reason.is_null()), "{said:?}");
        assert_eq!(value["rtt_us"].is_null(), !reason.is_null(), "{value}");
        Ok(pang)
    }

    /// Writes a `trunkline.toml` that lists `hosts` as the cluster.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn list(&self, hosts: &[&str]) -> Result<()> {
        let text = format!("[topologies.fixed]\nstrategy = \"epmd\"\nhosts = {hosts:?}\n");
        Ok(fs::write(self.host.dir().join("trunkline.toml"), text)?)
    }

    /// Adds [`SHORT_WAITS`] to `trunkline.toml`.
    ///
    /// # Errors
    /// When it cannot be read or written.
    pub fn shorten_waits(&self) -> Result<()> {
        let file = self.host.dir().join("trunkline.toml");
        Ok(fs::write(&file, fs::read_to_string(&file)? + SHORT_WAITS)?)
    }

    /// Starts `trunkline run`, its output in `log` of the host's folder.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn run(&self, log: &str) -> Result<Agent> {
        let process = self.host.start(self.command(&["run"]), log)?;
        Ok(Agent { process })
    }
}

impl Agent {
    /// Wraps an agent that was started in another way, such as by `exec`.
    pub const fn of(process: Process) -> Self {
        Self { process }
    }

    /// Its log lines so far, without timestamps: `WARN what · where · fix`. The application's lines
    /// and [pauses](Self::pauses) are left out.
    pub fn lines(&self) -> Vec<String> {
        self.output().lines().filter_map(line).collect()
    }

    /// Its lines about pauses of its node. An overloaded machine can cause one at any time.
    pub fn pauses(&self) -> Vec<String> {
        let output = self.output();
        let pauses = output.lines().filter(|line| line.contains(PAUSE));
        pauses.map(str::to_owned).collect()
    }

    /// All that it has written.
    pub fn output(&self) -> String {
        self.process.output()
    }

    /// The codes of the reasons why it could not connect `peer`, oldest first.
    pub fn codes(&self, peer: &str) -> Vec<String> {
        let lines = self.lines();
        let codes = lines.iter().filter_map(|line| code(line, peer));
        codes.map(str::to_owned).collect()
    }

    /// How many lines contain both strings.
    pub fn count(&self, what: &str, peer: &str) -> usize {
        let lines = self.lines();
        let both = |line: &&String| line.contains(what) && line.contains(peer);
        lines.iter().filter(both).count()
    }

    /// For how many peers it has logged `what`: those that it named, and those that it counted.
    pub fn peers_with(&self, what: &str) -> usize {
        let peers = |line: &String| {
            let (before, _) = line.split_once(" more peers like this one: ")?;
            before.rsplit(' ').next()?.parse().ok()
        };
        let lines = self.lines();
        let lines = lines.iter().filter(|line| line.contains(what));
        lines.map(|line| peers(line).unwrap_or(1)).sum()
    }

    /// The process, to be signalled or waited for.
    pub const fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Its memory at this moment.
    ///
    /// # Errors
    /// When it does not run any more.
    pub fn memory(&self) -> Result<Memory> {
        Memory::of(self.process.id())
    }

    /// Kills it, as a crash would.
    pub fn kill(&mut self) {
        self.process.signal(Signal::KILL);
    }
}

/// With these settings a peer that may be starting is reported after 4 s, and an own node that was
/// never listed after 12 s.
pub const SHORT_WAITS: &str = "\n[engine]\nbackoff_min = '500ms'\nbackoff_max = '500ms'\n";

const PAUSE: &str = "INFO the node did not answer for ";

/// `2026-11-22T01:27:10.123456Z  WARN what · where` → `WARN what · where`; `None` for a line of the application, and
/// for a [pause](Agent::pauses).
pub(crate) fn line(line: &str) -> Option<String> {
    let (time, rest) = line.split_once(' ')?;
    let ours = time.len() > 20 && time.ends_with('Z') && time.contains('T');
    (ours && !rest.contains(PAUSE)).then(|| rest.trim_start().to_owned())
}

/// The code in `WARN cannot connect (CODE): why · PEER · fix`.
fn code<'a>(line: &'a str, peer: &str) -> Option<&'a str> {
    let rest = line.strip_prefix("WARN cannot connect (")?;
    let mut parts = rest.split(" · ");
    let (code, _why) = parts.next()?.split_once("): ")?;
    let named = parts.next()? == peer;
    // A line without a fix is incomplete.
    (named && parts.next().is_some_and(|cure| !cure.is_empty())).then_some(code)
}
