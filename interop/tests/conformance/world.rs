//! One run of the suite: a port mapper, a launcher for subjects, and the driver.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tempfile::TempDir;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::otp::{Epmd, Release};
use trunkline_interop::process::{self, Process};
use trunkline_interop::{wait, workspace};

use crate::launcher;
use crate::report::Report;
use crate::subject::{Kind, erl};

/// The time limit for the whole suite. Most of the time is spent waiting for tick timeouts.
const SUITE: Duration = Duration::from_secs(1200);

/// Runs the suite against `kind`.
pub(crate) fn run(kind: Kind) -> Result<()> {
    // OTP 29 can't load `wire.erl` and others if OTP 25 has compiled them.
    run_lanes("start", kind, Release::default())
}

/// Runs the groups for visible nodes. They start nodes of all releases themselves.
pub(crate) fn run_visible(kind: Kind) -> Result<()> {
    run_lanes("start_visible", kind, Release::oldest())
}

fn run_lanes(function: &str, kind: Kind, compiler: Release) -> Result<()> {
    let start = Instant::now();
    let epmd = Epmd::start()?;
    let beams = compile(compiler)?;
    let launcher = launcher::start(kind, beams.path().to_owned(), epmd.port)?;
    let certificates = option_files()?;
    let dir = trunkline_interop::folder::new("suite-")?;
    let log = dir.path().join("driver.log");
    let mut command = erl(Release::default(), beams.path(), epmd.port)?;
    command
        .args(["-name", "driver@127.0.0.1", "-setcookie", "monster"])
        .args(["-connect_all", "false", "-s", "conform", function])
        .args(["-launcher", &launcher.port.to_string()])
        .arg("-vectors")
        .arg(workspace::root().join("crates/etf/tests/vectors"))
        .arg("-certificates")
        .arg(certificates.path(""));
    if let Ok(groups) = std::env::var("CONFORMANCE_GROUPS") {
        command.arg("-groups").args(groups.split(','));
    }
    let mut process = Process::start(command, &log)?;
    let ended = wait::within(SUITE, || process.ended());
    let output = process.output();
    let report = Report::read(&output);
    let took = start.elapsed().as_secs_f32();
    let title = format!("{kind:?} judged by OTP, {took:.1} s");
    if ended.is_some() && report.passed() {
        println!("{title}\n{report}");
        return Ok(());
    }
    // The failures are printed first and last, because CI cuts the middle out of long logs.
    let (failures, subjects) = (report.failures(), launcher.outputs());
    let driver: Vec<_> = output
        .lines()
        .filter(|line| !line.starts_with("case "))
        .collect();
    println!(
        "{title}\n{failures}\n--- driver\n{}\n{subjects}",
        driver.join("\n")
    );
    panic!("{title}\n{failures}");
}

/// The option files that `tls_cases.erl` names.
fn option_files() -> Result<Certificates> {
    const HOST: &str = "127.0.0.1";
    let ca = Certificates::new("conformance")?;
    let other = Certificates::new("somebody else")?;
    ca.issue("node", HOST)?;
    ca.issue("elsewhere", "elsewhere.example.com")?;
    ca.issue_expired("expired", HOST)?;
    other.issue("stranger", HOST)?;
    ca.take("stranger", &other)?;
    for name in ["node", "elsewhere", "expired", "stranger"] {
        let shown = ca.shown(name);
        let verify = "{verify, verify_peer}";
        let text = format!(
            "[{{server, [{shown}, {verify}, {{fail_if_no_peer_cert, true}}]}}, {{client, [{shown}, {verify}]}}]."
        );
        ca.options(&format!("{name}.conf"), &text)?;
    }
    let (shown, authority) = (ca.shown("node"), ca.ca());
    let client = format!("{{client, [{authority}, {{verify, verify_peer}}]}}");
    let demands = "{verify, verify_peer}, {fail_if_no_peer_cert, true}";
    let bare = format!("[{{server, [{shown}, {demands}]}}, {client}].");
    ca.options("bare.conf", &bare)?;
    let open = format!("[{{server, [{shown}, {{secure_renegotiate, true}}]}}, {client}].");
    ca.options("open.conf", &open)?;
    Ok(ca)
}

/// Returns a folder with the suite's modules.
fn compile(release: Release) -> Result<TempDir> {
    let dir = trunkline_interop::folder::new("suite-")?;
    let source = workspace::root().join("interop/conformance");
    let files = std::fs::read_dir(&source).context("the suite")?;
    let modules = files.filter_map(|file| Some(file.ok()?.path()));
    let modules = modules.filter(|path| path.extension().is_some_and(|found| found == "erl"));
    let mut erlc = release.command("erlc");
    erlc.args(["-Wall", "-Werror", "-o"]).arg(dir.path());
    process::run(erlc.args(modules))?;
    Ok(dir)
}
