//! `cargo xtask bench`: measures, and writes the tables of `bench/RESULTS.md`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use crate::run::{self, output, root, shown};
use crate::{dist, otp, setup};

/// Every table, or the one that is named. `counted` only prints.
pub(crate) fn run(rest: &[String]) -> Result<()> {
    setup::run()?;
    match rest.first().map(String::as_str) {
        None => {
            callers(&[])?;
            codec()?;
            wire(&[])?;
            agent()
        }
        Some("callers") => callers(&rest[1..]),
        Some("codec") => codec(),
        Some("wire") => wire(&rest[1..]),
        Some("agent") => agent(),
        Some("counted") => shown(built("counted").arg("counted")),
        Some(other) => bail!("there is no step {other:?}: callers, codec, wire, agent, counted"),
    }
}

/// `rest` goes to the harness, as `--rounds 9`.
fn callers(rest: &[String]) -> Result<()> {
    let report = report("callers")?;
    let mut bench = built("release");
    shown(bench.args(["callers", "--json"]).arg(&report).args(rest))?;
    write_table("callers", &report)?;
    write_table("paced", &report)
}

/// The pairs that the table shows.
const PAIRS: &str = "rust,otp,libei,erl_dist,ractor,tokio,rust-tls,otp-tls";

/// `rest` goes to the harness, as `--rounds 9`. Where it names figures the table has only these.
fn wire(rest: &[String]) -> Result<()> {
    let report = report("wire")?;
    let mut bench = built("release");
    bench.args(["--peer", PAIRS, "--json"]).arg(&report);
    shown(bench.args(rest))?;
    write_table("wire", &report)
}

/// The codec is beside its peers in a package of its own.
fn codec() -> Result<()> {
    let report = report("codec")?;
    let mut bench = cargo();
    bench.args(["run", "--release", "--manifest-path"]);
    bench.arg(root().join("bench/codec/Cargo.toml"));
    shown(bench.args(["--", "--json"]).arg(&report))?;
    write_table("codec", &report)
}

/// The binary that users run.
fn agent() -> Result<()> {
    let report = report("agent")?;
    let binary = dist::run(dist::Profile::Dist)?;
    let mut bench = cargo();
    bench.args(["run", "--package", "trunkline-bench-agent"]);
    let found = output(bench.env("TRUNKLINE_BINARY", binary))?;
    fs::write(&report, found)?;
    write_table("agent", &report)
}

fn write_table(section: &str, report: &Path) -> Result<()> {
    shown(built("release").args(["page", section]).arg(report))
}

fn built(profile: &str) -> Command {
    let mut bench = cargo();
    bench.args(["run", "--quiet", "--profile", profile]);
    bench.args(["--package", "trunkline-bench", "--"]);
    bench
}

fn cargo() -> Command {
    let mut cargo = run::cargo();
    otp::set_variables(&mut cargo);
    cargo
}

fn report(name: &str) -> Result<PathBuf> {
    let folder = root().join("target/bench");
    fs::create_dir_all(&folder)?;
    Ok(folder.join(format!("{name}.json")))
}
