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

/// Medians in milliseconds, of our command and of the other one. Each command adds two numbers on the same node.
#[derive(Debug, Serialize)]
pub(crate) struct Rpc {
    direct: [f64; 2],
    erlang: [f64; 2],
    elixir: [f64; 2],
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
        // Cargo sets it, and it would slow down the start of `erl_call`.
        command.env_remove("LD_LIBRARY_PATH");
        command
    };
    let beside_erl_call = |flags: &[&str]| {
        [
            command(
                workspace::trunkline(),
                &[&["rpc", NODE, "lists:sum([1, 2])"], flags].concat(),
            ),
            command(
                Path::new("/usr/bin/erl_call"),
                &["-name", NODE, "-c", COOKIE, "-a", "lists sum [[1, 2]]"],
            ),
        ]
    };
    let (direct, erlang) = (beside_erl_call(&["--direct"]), beside_erl_call(&[]));
    let elixir = [
        command(
            workspace::trunkline(),
            &["rpc", NODE, "--elixir", "Enum.sum([1, 2])"],
        ),
        command(&release.script(), &["rpc", "IO.inspect(Enum.sum([1, 2]))"]),
    ];
    Ok(Rpc {
        direct: host.inside(|| medians(direct, 2000))??,
        erlang: host.inside(|| medians(erlang, 2000))??,
        elixir: host.inside(|| medians(elixir, 20))??,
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
