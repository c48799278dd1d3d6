//! `trunkline rpc` as a whole command, beside `erl_call` and a release's `bin/app rpc`.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::fs::{Advice, fadvise};
use serde::Serialize;
use trunkline_interop::netns::Lab;
use trunkline_interop::release::Release;
use trunkline_interop::{process, wait, workspace};

const NODE: &str = "fleet_app@127.0.0.1";
const COOKIE: &str = "bench-0123456789-abcdefghij";
const EXPRESSION: &str = "X = 1, X + 2.\n";

/// Milliseconds of each run, of our command and of the other one. Each command adds two numbers on
/// the same node.
#[derive(Debug, Serialize)]
pub(crate) struct Rpc {
    call: [Vec<f64>; 2],
    expression: [Vec<f64>; 2],
    /// The call, while an agent runs on the host.
    with_agent: [Vec<f64>; 2],
    elixir: [Vec<f64>; 2],
}

pub(crate) fn measure() -> Result<Rpc> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let env_sh =
        format!("export RELEASE_DISTRIBUTION=name RELEASE_NODE={NODE} RELEASE_COOKIE={COOKIE}\n");
    let release = Release::install(&host, &env_sh)?;
    let mut start = release.command(release.script())?;
    start.arg("start");
    let _app = host.start(start, "app.log")?;
    wait::until("the release runs", Duration::from_secs(120), || {
        release.verb(&["pid"]).ok()
    });

    let command = |program: &Path, args: &[&str]| {
        let mut command = Command::new(program);
        command.args(args).env("RELEASE_COOKIE", COOKIE);
        command.env("XDG_RUNTIME_DIR", host.dir());
        // Cargo sets it, and it would slow down the start of `erl_call`.
        command.env_remove("LD_LIBRARY_PATH");
        command
    };
    let ours = |args: &[&str]| command(workspace::trunkline(), &[&["rpc", NODE], args].concat());
    let erl_call = |args: &[&str]| {
        let args = [&["-name", NODE, "-c", COOKIE], args].concat();
        command(Path::new("erl_call"), &args)
    };
    let call = || {
        [
            ours(&["lists:sum([1, 2])"]),
            erl_call(&["-a", "lists sum [[1, 2]]"]),
        ]
    };
    let expression = [ours(&[EXPRESSION]), erl_call(&["-e"])];
    let elixir = [
        ours(&["--elixir", "Enum.sum([1, 2])"]),
        command(&release.script(), &["rpc", "IO.inspect(Enum.sum([1, 2]))"]),
    ];
    let input = host.dir().join("expression");
    fs::write(&input, EXPRESSION)?;
    let measure = |commands, runs| host.inside(|| times(commands, &input, runs))?;

    // A binary that has just been written starts faster than an installed one, because the kernel
    // has cached it in larger pages.
    let binary = File::open(workspace::trunkline())?;
    binary.sync_all()?;
    fadvise(binary, 0, None, Advice::DontNeed)?;

    let (alone, expression) = (measure(call(), 2000)?, measure(expression, 2000)?);
    let elixir = measure(elixir, 20)?;
    let mut run = host.command(workspace::trunkline());
    run.arg("run").env("RELEASE_COOKIE", COOKIE);
    run.env("XDG_RUNTIME_DIR", host.dir());
    let _agent = host.start(run, "agent.log")?;
    wait::until("the agent answers", Duration::from_secs(120), || {
        let mut served = command(workspace::trunkline(), &["rpc", "1"]);
        host.inside(|| process::run(&mut served).ok()).ok()?
    });
    Ok(Rpc {
        call: alone,
        expression,
        with_agent: measure(call(), 2000)?,
        elixir,
    })
}

/// Runs the two commands in turns. `erl_call -e` reads `input` from stdin, and prints `{ok, 3}`.
fn times(mut commands: [Command; 2], input: &Path, runs: usize) -> Result<[Vec<f64>; 2]> {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..runs {
        for (command, times) in commands.iter_mut().zip(&mut times) {
            command.stdin(File::open(input)?);
            let begun = Instant::now();
            let output = command.output()?;
            times.push(begun.elapsed().as_secs_f64() * 1000.0);
            let is_right = matches!(output.stdout.trim_ascii(), b"3" | b"{ok, 3}");
            anyhow::ensure!(is_right, "{command:?}: {output:?}");
        }
    }
    Ok(times)
}
