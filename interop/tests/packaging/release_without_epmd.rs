//! The lines that mix's templates offer for nodes without epmd, in real releases under `exec`: they
//! need no further setting, and neither do commands of the release in another shell.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::iex::remote;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp;
use trunkline_interop::process::Process;
use trunkline_interop::release::Release;
use trunkline_interop::turn::Turn;
use trunkline_interop::{wait, workspace};

const SOON: Duration = Duration::from_secs(120);

#[test]
fn port_of_vm_args_is_enough() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let names = hosts
        .each_ref()
        .map(|host| format!("app@{}", host.private()));
    let list = format!("[topologies.pair]\nstrategy = \"epmd\"\nhosts = {names:?}\n");
    let mut running = Vec::new();
    for (host, name) in hosts.iter().zip(&names) {
        fs::write(host.dir().join("trunkline.toml"), &list)?;
        // OTP 27 added the second form.
        let flags = match host.n() == 1 || otp::Release::default().number() < 27 {
            true => "-start_epmd false -erl_epmd_port 6789",
            false => "-start_epmd false -kernel erl_epmd_node_listen_port 6789",
        };
        running.push(start(host, flags, name)?);
    }
    for ((release, process), other) in running.iter().zip(names.iter().rev()) {
        let wanted = format!("[:\"{other}\"]");
        let whole = wait::within(SOON, || {
            (release.eval("Node.list()").ok()? == wanted).then_some(())
        });
        assert!(whole.is_some(), "{}", process.output());
    }

    // Another shell has neither the name nor the cookie: the line that the warning prints finds
    // both.
    let (release, process) = &running[0];
    let log = process.output();
    let line = log.split("add this line: ").nth(1).context("the warning")?;
    let line = line.lines().next().context("a line")?;
    assert_eq!(line, "eval \"$(trunkline env --with-cookie)\"");
    release.set_env_sh("eval \"$(trunkline env)\"\n")?;
    let refused = format!(
        "{:#}",
        release.verb(&["rpc", "1"]).expect_err("another cookie")
    );
    let cure = "env.sh · write trunkline env --with-cookie there";
    assert!(refused.contains(cure), "{refused}");
    release.set_env_sh(&format!("{line}\n"))?;
    let node = release.verb(&["rpc", "IO.puts(node())"])?;
    assert_eq!(node.trim(), names[0], "{log}");
    let mut shell = release.command(release.script())?;
    shell.arg("remote").current_dir("/");
    let question = "IO.puts(\"answer \" <> to_string(node()) <> \" #{6 * 7}\")";
    let output = remote(&shell, &[question])?;
    let answer = format!("answer {} 42", names[0]);
    assert!(output[0].contains(&answer), "{output:?}");
    Ok(())
}

/// A release under `exec`, which alone has the node's name and cookie.
fn start(host: &Host, flags: &str, name: &str) -> Result<(Release, Process)> {
    let release = Release::install(host, "")?;
    let version = release.root().join("releases/0.1.0");
    fs::write(version.join("vm.args"), flags)?;
    let remote = format!("{flags} -dist_listen false");
    fs::write(version.join("remote.vm.args"), remote)?;
    let mut exec = release.command(workspace::trunkline())?;
    exec.args(["exec", "--"]).arg(release.script()).arg("start");
    exec.env("RELEASE_NODE", name)
        .env("RELEASE_COOKIE", "without-epmd-0123456789");
    let _turn = Turn::of(1)?;
    let process = host.start(exec, "exec.log")?;
    wait::until("the application", SOON, || release.eval("1").ok());
    Ok((release, process))
}
