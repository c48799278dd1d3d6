//! `trunkline exec` serves the node that its child has become.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Epmd;
use trunkline_interop::process::Process;
use trunkline_interop::release::Release;
use trunkline_interop::turn::Turn;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::{wait, workspace};

const SOON: Duration = Duration::from_secs(120);

fn until_says(process: &Process, text: &str) {
    let said = wait::within(SOON, || process.output().contains(text).then_some(()));
    assert!(said.is_some(), "no {text:?} in: {}", process.output());
}

/// Without EPMD, and with a port and a cookie that are computed too. `exec` on the first host has
/// another name for its node, and `exec` on the second has none.
#[test]
fn releases_whose_env_sh_computes_the_name_meet() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let names = hosts.each_ref().map(|it| format!("web@{}", it.private()));
    let list = format!("[topologies.t]\nstrategy = 'epmd'\nhosts = {names:?}\n");
    let mut running = Vec::new();
    for (host, flags) in hosts.iter().zip(["--name=old@10.0.0.1", "--platform=fly"]) {
        let env_sh = format!(
            "export RELEASE_DISTRIBUTION=name RELEASE_NODE=$APP@$(echo {})\n\
             export RELEASE_COOKIE=$(echo computed-0123456789-abcdefghij)\n\
             export ELIXIR_ERL_OPTIONS=\"-start_epmd false -erl_epmd_port $((6000 + 789))\"\n",
            host.private()
        );
        let release = Release::install(host, &env_sh)?;
        fs::write(host.dir().join("trunkline.toml"), &list)?;
        let mut exec = release.command(workspace::trunkline())?;
        exec.args(["exec", flags, "--"]).arg(release.script());
        exec.arg("start").env("APP", "web");
        exec.env("RELEASE_TMP", host.dir());
        let _turn = Turn::of(1)?;
        let process = host.start(exec, "exec.log")?;
        until_says(&process, "INFO attached");
        running.push((release, process));
    }
    for (n, (release, process)) in running.iter().enumerate() {
        let wanted = format!("[:\"{}\"]", names[1 - n]);
        let whole = wait::within(SOON, || {
            (release.eval("Node.list()").ok()? == wanted).then_some(())
        });
        let log = process.output();
        assert!(whole.is_some(), "{log}");
        assert!(!log.contains("the release sets"), "{log}");
        let exports = fs::read_to_string(hosts[n].dir().join("trunkline.env"))?;
        assert!(exports.contains(&format!("RELEASE_NODE='{}'", names[n])));
        let mut status = release.command(workspace::trunkline())?;
        let status = Said::of(status.args(["status", "--json"]))?.out;
        let status: serde_json::Value = serde_json::from_str(&status)?;
        assert_eq!(status["node"]["name"], names[n], "{status}");
    }
    Ok(())
}

/// No configuration, no `RELEASE_COOKIE`, and at first no `~/.erlang.cookie`.
#[test]
fn nodes_with_short_names_in_their_commands_meet() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, "")?.without_cookie();
    let _turn = Turn::of(2)?;
    let erl = ["exec", "--", "erl", "-sname", "a", "-noinput"];
    let mut a = desk.start(&erl, "a.log")?;
    until_says(&a, "INFO attached");
    let code = "Stream.interval(50) |> Enum.find(fn _ -> Node.list() != [] end); \
                IO.puts(\"sees #{hd(Node.list())}\")";
    let elixir = ["exec", "--", "elixir", "--sname", "b", "-e", code];
    let b = desk.start(&elixir, "b.log")?;
    until_says(&b, "sees a@");
    // A killed `exec` would leave its node, which takes the name in the next EPMD on this port.
    a.signal(Signal::TERM);
    a.wait(SOON);
    Ok(())
}

/// The script starts `erl` as a child and ignores `RELEASE_NODE`.
#[test]
fn erl_without_a_name_is_reported_and_the_fix_works() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, "")?.without_cookie();
    let script = "erl -noinput & trap \"kill -9 $!\" TERM; wait";
    let cookie = "umask 077; echo nameless-0123456789-abcdefghij >.erlang.cookie";
    let mut write = std::process::Command::new("sh");
    Said::of(write.args(["-c", cookie]).current_dir(desk.dir()))?;
    let _turn = Turn::of(1)?;
    for (tool, says) in [("mix", "add --for erl"), ("erl", "INFO attached")] {
        let name = format!("--name={tool}@127.0.0.1");
        let args = ["exec", &name, "--for", tool, "--", "sh", "-c", script];
        let mut process = desk.start(&args, &format!("{tool}.log"))?;
        until_says(&process, says);
        let log = process.output();
        assert_eq!(log.contains("has no distribution"), tool == "mix", "{log}");
        process.signal(Signal::TERM);
        process.wait(SOON);
    }
    Ok(())
}

/// The script starts another named node first.
#[test]
fn node_with_the_expected_name_is_served_beside_an_earlier_one() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, "side-0123456789-abcdefghij")?;
    let erl = "erl -noinput -setcookie $RELEASE_COOKIE -name";
    let script = format!(
        "{erl} side@127.0.0.1 & side=$!; until [ -e go ]; do sleep 0.1; done; \
         {erl} $RELEASE_NODE & trap \"kill -9 $side $!\" TERM; wait"
    );
    let _turn = Turn::of(2)?;
    let args = ["exec", "--name=app@127.0.0.1", "--", "sh", "-c", &script];
    let mut process = desk.start(&args, "exec.log")?;
    until_says(&process, "attached · side@");
    fs::write(desk.dir().join("go"), "")?;
    until_says(&process, "attached · app@");
    process.signal(Signal::TERM);
    process.wait(SOON);
    Ok(())
}
