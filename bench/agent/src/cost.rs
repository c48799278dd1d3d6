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
const STARTS: usize = 40;

/// What the agent costs.
#[derive(Debug, Serialize)]
pub(crate) struct Cost {
    hosts: u8,
    /// Of each host's agent.
    own_kib: Vec<u64>,
    resident_kib: Vec<u64>,
    /// Of an idle minute, the mean of the hosts. The kernel counts in steps of 10 ms.
    cpu_ms: u128,
    /// Of each start.
    version_ms: Vec<f64>,
    erl_version_ms: Vec<f64>,
    binary_bytes: u64,
}

pub(crate) fn measure() -> Result<Cost> {
    let mut fleet = Fleet::new(Settings::default())?;
    fleet.up(HOSTS)?;
    let pids: Vec<u32> = (1..=HOSTS)
        .map(|n| fleet.member_mut(n).process().id())
        .collect();
    let before = total_cpu(&pids)?;
    // This is the measurement, not a wait for something.
    sleep(IDLE);
    let cpu = (total_cpu(&pids)? - before) / u32::from(HOSTS);
    let memory: Vec<Memory> = pids
        .iter()
        .map(|pid| Memory::of(*pid))
        .collect::<Result<_>>()?;
    let size = fs::metadata(workspace::trunkline())?.len();
    Ok(Cost {
        hosts: HOSTS,
        own_kib: memory.iter().map(|agent| agent.own_kib).collect(),
        resident_kib: memory.iter().map(|agent| agent.resident_kib).collect(),
        cpu_ms: cpu.as_millis(),
        version_ms: start_up("trunkline")?,
        erl_version_ms: start_up("erl")?,
        binary_bytes: size,
    })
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
