//! One host of a test: its release under `trunkline exec`, and what its recorder saw.

use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;

use crate::netns::Host;
use crate::process::{Process, read_lossy};
use crate::release::{Record, Release};

/// How long a BEAM may take to start, and a cluster to form, on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(180);

/// The log of `exec` and its children, in the host's folder.
const LOG: &str = "exec.log";

/// One host with its node and agent.
#[derive(Debug)]
pub struct Member {
    /// Its host.
    pub host: Host,
    /// Its release.
    pub release: Release,
    /// The node's name.
    pub node: String,
    process: Option<Process>,
    seen: usize,
}

impl Member {
    /// A host whose release is installed and not started; its node will be called `node`.
    pub fn new(release: Release, node: impl Into<String>) -> Self {
        Self {
            host: release.host().clone(),
            release,
            node: node.into(),
            process: None,
            seen: 0,
        }
    }

    /// Starts `command` (made by [`Release::command`]) as the member's process, with its output in
    /// the member's log.
    pub(crate) fn start(&mut self, command: Command) -> Result<()> {
        self.process = Some(self.host.start(command, LOG)?);
        Ok(())
    }

    /// Whether its application answers, or its process has ended.
    pub(crate) fn is_up_or_ended(&mut self) -> bool {
        self.release.eval("1").is_ok() || self.process().ended().is_some()
    }

    /// Whether its process was started, and neither stopped nor destroyed since.
    pub fn is_started(&self) -> bool {
        self.process.is_some()
    }

    /// The visible nodes that its node is connected to, sorted; empty while it does not answer.
    pub fn visible(&self) -> Vec<String> {
        let list = self
            .release
            .eval("Enum.join(Enum.sort(Node.list()), \" \")");
        let list = list.unwrap_or_default();
        let names = list.trim_matches('"').split(' ');
        names
            .filter(|name| !name.is_empty())
            .map(String::from)
            .collect()
    }

    /// The records of visible nodes that the test has not checked yet.
    pub fn news(&self) -> Vec<Record> {
        let mut records = self.release.records();
        records.retain(|record| !record.hidden);
        records.split_off(self.seen.min(records.len()))
    }

    /// All that `exec`, the agent and the application wrote.
    pub fn log(&self) -> String {
        read_lossy(&self.log_file())
    }

    /// The agent's lines alone, as [`Agent::lines`](crate::agent::Agent::lines) gives them.
    pub fn agent_log(&self) -> Vec<String> {
        self.log().lines().filter_map(crate::agent::line).collect()
    }

    /// The running `exec`.
    ///
    /// # Panics
    /// When it was not started.
    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the member was started")
    }

    /// Simulates the loss of its machine: it sends no more packets.
    pub fn destroy(&mut self) -> Result<()> {
        self.host.pull_the_plug()?;
        self.process = None;
        Ok(())
    }

    /// Ends it as systemd does.
    pub fn stop(&mut self) -> ExitStatus {
        let process = self.process();
        process.signal(Signal::TERM);
        let status = process.wait(PATIENCE);
        self.process = None;
        status
    }

    /// From now on its application sends to these nodes all the time.
    pub fn talk_to(&self, nodes: &[&str]) -> Result<()> {
        let atoms: Vec<String> = nodes.iter().map(|node| format!(":{node:?}")).collect();
        let call = format!("FleetApp.Talker.talk_to([{}])", atoms.join(", "));
        self.release.eval(&call).map(drop)
    }

    /// Marks the first `count` of [`Member::news`] as checked.
    pub(crate) fn looked_at(&mut self, count: usize) {
        self.seen += count;
    }

    fn log_file(&self) -> PathBuf {
        self.host.dir().join(LOG)
    }
}
