//! The agent beside a BEAM: memory, processor time, start, size.

use std::fs;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Serialize;
use trunkline_interop::fleet::{Fleet, Settings};
use trunkline_interop::memory::Memory;
use trunkline_interop::workspace;

use crate::process::cpu_time;

/// A fleet that has nothing to do but poll, at the default interval.
const IDLE: Duration = Duration::from_secs(60);
const HOSTS: u8 = 3;
/// Shows whether the cost grows with the cluster.
const MANY_HOSTS: u8 = 12;
const STARTS: usize = 40;

/// What the agent costs.
#[derive(Debug, Serialize)]
pub(crate) struct Cost {
    hosts: u8,
    /// Of each host's agent.
    own_kib: Vec<u64>,
    resident_kib: Vec<u64>,
    idle: [Idle; 2],
    /// Of each start.
    version_ms: Vec<f64>,
    erl_version_ms: Vec<f64>,
    binary_bytes: u64,
}

/// The processor time of an idle minute, as the mean of the hosts. The kernel counts in steps of
/// 10 ms.
#[derive(Debug, Serialize)]
struct Idle {
    hosts: u8,
    agent_ms: u128,
    /// It includes the programs that the agent runs on the node.
    node_ms: u128,
}

pub(crate) fn measure() -> Result<Cost> {
    let (few, memory) = idle_minute(HOSTS)?;
    let (many, _) = idle_minute(MANY_HOSTS)?;
    let size = fs::metadata(workspace::trunkline())?.len();
    Ok(Cost {
        hosts: HOSTS,
        own_kib: memory.iter().map(|agent| agent.own_kib).collect(),
        resident_kib: memory.iter().map(|agent| agent.resident_kib).collect(),
        idle: [few, many],
        version_ms: start_up("trunkline")?,
        erl_version_ms: start_up("erl")?,
        binary_bytes: size,
    })
}

/// Also returns the memory of each agent at the end.
fn idle_minute(hosts: u8) -> Result<(Idle, Vec<Memory>)> {
    let mut fleet = Fleet::new(Settings::default())?;
    fleet.boot_embedded();
    fleet.up(hosts)?;
    let (mut agents, mut nodes) = (Vec::new(), Vec::new());
    for n in 1..=hosts {
        let member = fleet.member_mut(n);
        agents.push(member.process().id());
        nodes.push(
            member
                .release
                .eval("String.to_integer(System.pid())")?
                .parse()?,
        );
    }

    let before = (total_cpu(&agents)?, total_cpu(&nodes)?);
    // This is the measurement, not a wait for something.
    sleep(IDLE);
    let mean = |total: Duration| (total / u32::from(hosts)).as_millis();
    let idle = Idle {
        hosts,
        agent_ms: mean(total_cpu(&agents)? - before.0),
        node_ms: mean(total_cpu(&nodes)? - before.1),
    };

    let memory = agents.into_iter().map(Memory::of).collect::<Result<_>>()?;
    Ok((idle, memory))
}

fn total_cpu(pids: &[u32]) -> Result<Duration> {
    pids.iter().map(|pid| cpu_time(*pid)).sum()
}

/// Milliseconds of each start.
fn start_up(program: &str) -> Result<Vec<f64>> {
    let mut times = Vec::with_capacity(STARTS);
    for _ in 0..STARTS {
        let mut command = match program {
            "erl" => Command::new("erl"),
            _ => Command::new(workspace::trunkline()),
        };
        command.arg(if program == "erl" {
            "-version"
        } else {
            "--version"
        });
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let begun = Instant::now();
        command.status()?;
        times.push(begun.elapsed().as_secs_f64() * 1000.0);
    }
    Ok(times)
}
