//! One fault, one fleet, and what the fault cost it.

use std::fmt;
use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::cold_starts;
use super::faults::Fault;
use super::figures::{Wait, apart_at, longest_wait, node_seconds_apart};
use super::impact::Impact;
use super::lists::POLLING_INTERVAL;
use super::mesh::{Mesh, now};
use super::record::{Event, Kind, wrongful};
use super::setup::{Player, Setup, Transport};
use crate::otp::Release;
use crate::workspace;

/// The host whose node registers the `global` name before the fault.
const NAME_HOLDER: u8 = 3;

/// The value that the manual advises. The title of its column repeats it.
const DEAD_AFTER: Duration = Duration::from_secs(10);

/// One run of a fault on a fleet.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The fault.
    pub fault: Fault,
    /// The fleet.
    pub setup: Setup,
    /// How long it may take after the fault until all nodes see each other.
    pub patience: Duration,
    /// The number of the run, which distinguishes the logs of repeated trials.
    pub run: usize,
}

/// What a fault cost, from its start until all nodes saw each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// `nodedown`s between nodes that lived and reached each other.
    pub wrongful: usize,
    /// Node-seconds apart.
    pub apart: Duration,
    /// How many nodes were apart just before the fault ended.
    pub still_apart: usize,
    /// The longest time that a node waited for [`Fault::awaited`]; `None` when no node waited.
    pub name: Option<Wait>,
    /// Whether the cluster merged with another one; `None` when there was no other.
    pub merged: Option<bool>,
    /// Whether Mnesia was partitioned in the end; `None` when it didn't run.
    pub partitioned: Option<bool>,
    /// How many times a member's node started.
    pub starts: u32,
    /// From the end of the fault until all nodes saw each other; `None` when that took too long.
    pub whole: Option<Duration>,
    /// Lines that all agents logged.
    pub lines: usize,
    /// Requests to the API.
    pub requests: usize,
    /// Links that nodes lost before the fault, while the fleet formed.
    pub lost_while_forming: usize,
    /// What `small_app.erl` felt; `None` when it didn't run.
    pub impact: Option<Impact>,
}

impl Trial {
    /// The fault in its own fleet, with agents of the default settings.
    pub fn new(fault: &Fault) -> Self {
        Self {
            fault: *fault,
            setup: Setup {
                nodes: fault.nodes,
                one_host: fault.cold_start,
                release: Release::default(),
                rust_member: fault.rust_member,
                connect_all: true,
                player: Player::Agents,
                dead_after: DEAD_AFTER,
                application: fault.application,
                claim_loop: false,
                as_release: false,
                service: None,
                libraries: None,
                source: fault.source,
                omitted: fault.omitted.to_vec(),
                far: fault.far.to_vec(),
                flags: &[],
                tick: fault.tick,
                engine: fault.engine.to_owned(),
                topology: String::new(),
                transport: Transport::Tcp,
                agent: None,
                other_agent: None,
            },
            // OTP notices a dead host after up to 75 s.
            patience: Duration::from_secs(80),
            run: 1,
        }
    }

    /// Runs it. The logs are kept in `target/reliability`, in a folder with the trial's name.
    ///
    /// # Errors
    /// When the fleet does not start, or the fault can't be applied.
    pub fn run(&self) -> Result<Outcome> {
        if self.fault.cold_start {
            let (outcome, mesh) = cold_starts::run(self)?;
            self.keep_logs(&mesh)?;
            return Ok(outcome);
        }
        Ok(self.run_and_look(|_| Ok(()))?.0)
    }

    /// As [`Trial::run`], and calls `look` just before the fault ends. It is not for cold starts.
    ///
    /// # Errors
    /// As [`Trial::run`], and those of `look`.
    pub fn run_and_look<T>(&self, look: impl FnOnce(&Mesh) -> Result<T>) -> Result<(Outcome, T)> {
        let mut mesh = Mesh::start(self.setup.clone())?;
        mesh.register_name(NAME_HOLDER.min(mesh.size()))?;
        mesh.sleep_until_between_polls();
        let (lines, requests, begun) = (mesh.log().lines().count(), mesh.api.count(), now());
        (self.fault.begin)(&mut mesh)?;
        thread::sleep(self.fault.lasts);
        let seen = look(&mesh)?;
        let ended = now();
        (self.fault.end)(&mut mesh)?;
        let whole = mesh.until_whole(self.patience);
        if self.setup.application {
            mesh.await_singleton()?;
        }
        let (events, over) = (mesh.events(), now());
        self.keep_logs(&mesh)?;

        let lost = wrongful(&events, &mesh.breaks);
        let lost_while_forming = lost.iter().filter(|event| event.at < begun).count();
        let starts = events
            .iter()
            .filter(|event| event.kind == Kind::Start && event.at >= begun);
        let starts = starts.filter(|event| mesh.machine(event.on).role.belongs());
        // A node that starts when the fault ends must be up before the mesh can be whole.
        let back = last_return(&events).max(ended);
        let in_fault = &events[events.partition_point(|event| event.at < begun)..];
        let outcome = Outcome {
            wrongful: lost.len() - lost_while_forming,
            apart: node_seconds_apart(&events, begun..over),
            still_apart: apart_at(&events, ended),
            name: longest_wait(in_fault, over),
            merged: mesh.merged(),
            partitioned: mesh.partitioned()?,
            starts: starts.count() as u32,
            whole: whole.map(|at| Duration::from_millis(at.saturating_sub(back))),
            lines: mesh.log().lines().count() - lines,
            requests: mesh.api.count() - requests,
            lost_while_forming,
            impact: self.setup.application.then(|| mesh.impact(&(begun..over))),
        };
        Ok((outcome, seen))
    }

    fn keep_logs(&self, mesh: &Mesh) -> Result<()> {
        let all = workspace::target().join("reliability");
        mesh.keep_logs(&all.join(self.to_string()))
    }
}

/// Its name: `broken-path-8-otp25-agents-1`.
impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let setup = &self.setup;
        let release = setup.release;
        write!(f, "{}-{}-otp{release}", self.fault.name, setup.nodes)?;
        if !setup.connect_all {
            f.write_str("-connect_all-false")?;
        }
        f.write_str(match setup.transport {
            Transport::Tcp => "",
            Transport::Tls => "-tls",
            Transport::Ipv6 => "-ipv6",
            Transport::NoEpmd => "-no-epmd",
        })?;
        if setup.other_agent.is_some() {
            f.write_str("-mixed")?;
        }
        write!(f, "-{}-{}", setup.player.name(), self.run)
    }
}

impl Mesh {
    /// A fault begins halfway between two polls, so that the time that a fleet took to form favours
    /// no player.
    pub fn sleep_until_between_polls(&self) {
        let interval = POLLING_INTERVAL.as_millis() as u64;
        let phase = now().saturating_sub(last_return(&self.events())) % interval;
        thread::sleep(Duration::from_millis((interval * 3 / 2 - phase) % interval));
    }
}

/// When a node last began to respond.
fn last_return(events: &[Event]) -> u64 {
    let last = events
        .iter()
        .rfind(|event| event.kind == Kind::Responds(true));
    last.map_or(0, |event| event.at)
}
