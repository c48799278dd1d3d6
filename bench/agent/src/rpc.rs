//! `trunkline rpc` as a whole command, beside `erl_call` and a release's `bin/app rpc`.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Serialize;
use trunkline_interop::netns::Lab;
use trunkline_interop::process::run;
use trunkline_interop::release::{Otp, Release};
use trunkline_interop::{wait, workspace};

const NODE: &str = "fleet_app@127.0.0.1";
const COOKIE: &str = "bench-0123456789-abcdefghij";

/// Medians in milliseconds. Each command adds two numbers on the same node.
#[derive(Debug, Serialize)]
pub(crate) struct Rpc {
    erlang_ms: f64,
    erl_call_ms: f64,
    elixir_ms: f64,
    release_ms: f64,
}

pub(crate) fn measure() -> Result<Rpc> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let env_sh =
        format!("export RELEASE_DISTRIBUTION=name RELEASE_NODE={NODE} RELEASE_COOKIE={COOKIE}\n");
    let release = Release::install(&host, Otp::System, &env_sh)?;
    let mut start = release.command(release.script())?;
    start.arg("start");
    let _app = host.start(start, "app.log")?;
    wait::until("the release runs", Duration::from_secs(120), || {
        release.verb(&["pid"]).ok()
    });

    let command = |program: &Path, args: &[&str]| {
        let mut command = Command::new(program);
        command.args(args).env("RELEASE_COOKIE", COOKIE);
        command
    };
    let erlang = [
        command(workspace::trunkline(), &["rpc", NODE, "lists:sum([1, 2])"]),
        command(
            Path::new("/usr/bin/erl_call"),
            &["-name", NODE, "-c", COOKIE, "-a", "lists sum [[1, 2]]"],
        ),
    ];
    let elixir = [
        command(
            workspace::trunkline(),
            &["rpc", NODE, "--elixir", "Enum.sum([1, 2])"],
        ),
        command(&release.script(), &["rpc", "IO.inspect(Enum.sum([1, 2]))"]),
    ];
    let [erlang_ms, erl_call_ms] = host.inside(|| medians(erlang, 300))??;
    let [elixir_ms, release_ms] = host.inside(|| medians(elixir, 20))??;
    Ok(Rpc {
        erlang_ms,
        erl_call_ms,
        elixir_ms,
        release_ms,
    })
}

/// Runs the two commands in turns.
fn medians(mut commands: [Command; 2], runs: usize) -> Result<[f64; 2]> {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..runs {
        for (command, times) in commands.iter_mut().zip(&mut times) {
            let begun = Instant::now();
            let out = run(command)?;
            times.push(begun.elapsed());
            anyhow::ensure!(out.trim() == "3", "{command:?} printed {out}");
        }
    }
    Ok(times.map(|mut times| {
        times.sort();
        times[runs / 2].as_secs_f64() * 1000.0
    }))
}
