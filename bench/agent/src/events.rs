//! `trunkline events` as a whole command, on files with failed dials of as many peers.

use std::fs;
use std::time::{Instant, SystemTime};

use anyhow::{Result, ensure};
use serde::Serialize;
use serde_json::json;
use trunkline_interop::netns::Lab;
use trunkline_interop::workspace;

const RUNS: usize = 21;

#[derive(Debug, Serialize)]
pub(crate) struct Case {
    dials: u64,
    /// Of each run.
    ms: Vec<f64>,
}

pub(crate) fn measure() -> Result<[Case; 2]> {
    Ok([case(500)?, case(5000)?])
}

/// The lines have no facts, as in the last release: only then do 5,000 fit into a file.
fn case(dials: u64) -> Result<Case> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let first_ms = SystemTime::UNIX_EPOCH.elapsed()?.as_secs() * 1000 - dials;
    let record = |n| {
        let text = format!("cannot connect (cookie_mismatch): the cookies differ · app{n}@h · fix");
        json!({ "at_ms": first_ms + n, "event": "log", "text": text, "warning": true })
    };
    let header = json!({ "format": "trunkline-events", "version": 1 });
    let lines = [header].into_iter().chain((0..dials).map(record));
    let file = String::from_iter(lines.map(|it| format!("{it}\n")));
    fs::write(host.dir().join("events-bench@127.0.0.1.jsonl"), file)?;

    let mut command = std::process::Command::new(workspace::trunkline());
    command.args(["events", "bench@127.0.0.1"]);
    command.envs(["XDG_RUNTIME_DIR", "STATE_DIRECTORY"].map(|key| (key, host.dir())));
    let mut run = || {
        let begun = Instant::now();
        let output = command.output()?;
        let ms = begun.elapsed().as_secs_f64() * 1000.0;
        let all = format!("and {} more nodes", dials - 2);
        ensure!(
            String::from_utf8_lossy(&output.stdout).contains(&all),
            "{output:?}"
        );
        Ok(ms)
    };
    let ms = host.inside(|| (0..RUNS).map(|_| run()).collect::<Result<_>>())??;
    Ok(Case { dials, ms })
}
