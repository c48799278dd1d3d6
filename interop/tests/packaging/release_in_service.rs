//! A running release with the hex package, as its operator and its load balancer see it.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::certificates::{self, Certificates};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::{Process, run};
use trunkline_interop::{hex, release, wait};

const PATIENCE: Duration = Duration::from_secs(120);

/// Only the start has the flags, the name and the cookie.
#[test]
fn rpc_in_a_plain_shell_gets_the_flags_of_the_node() -> Result<()> {
    let lab = Lab::new()?;
    let authority = Certificates::new("fleet")?;
    for (n, more) in [(1, ""), (2, "-start_epmd false -erl_epmd_port 6789")] {
        let host = lab.host(n)?;
        let address = host.private().to_string();
        authority.issue(&address, &address)?;
        let tls = certificates::arguments("inet_tls", &authority.mutual(&address, "")?);
        let _node = start(&host, &format!("{} {more}", tls.join(" ")))?;
        assert_eq!(
            rpc(&host, "IO.puts(node())")?.trim(),
            format!("app@{address}")
        );
    }
    Ok(())
}

/// The first application drains in a handler of its own, before OTP begins to stop. The second is
/// slow to stop.
#[test]
fn readyz_fails_from_sigterm_on() -> Result<()> {
    let drains = ":gen_event.delete_handler(:erl_signal_server, :erl_signal_handler, [])";
    let is_slow = "Process.whereis(:last_child) |> Process.info(:links) |> elem(1) |> hd() \
                   |> Supervisor.start_child(%{id: :slow, shutdown: :infinity, start: {Task, :start_link, [fn -> \
                   Process.flag(:trap_exit, true); Process.sleep(:infinity) end]}})";
    let lab = Lab::new()?;
    for (n, code) in [(1, drains), (2, is_slow)] {
        let host = lab.host(n)?;
        let node = start(&host, "")?;
        wait::until("the application", PATIENCE, || {
            node.output().contains("init: ").then_some(())
        });
        rpc(&host, code)?;
        until_readyz(&host, &node, "1 of 1 nodes\n200");
        node.signal(Signal::TERM);
        until_readyz(&host, &node, "the node was told to stop\n503");
    }
    Ok(())
}

/// Returns when the node is ready.
fn start(host: &Host, flags: &str) -> Result<Process> {
    let (root, node) = (host.dir().join("app"), format!("app@{}", host.private()));
    release::copy(&hex::release("singleton_app")?, &root)?;
    let config = format!("[topologies.lab]\nstrategy = 'epmd'\nhosts = [{node:?}]\n");
    fs::write(host.dir().join("trunkline.toml"), config)?;
    let mut script = host.command(root.join("bin/app"));
    script.arg("start").envs([
        ("RELEASE_NODE", node.as_str()),
        ("RELEASE_COOKIE", "in-service-0123456789"),
        ("ERL_FLAGS", flags),
    ]);
    let process = host.start(script, "app.log")?;
    until_readyz(host, &process, "1 of 1 nodes\n200");
    Ok(process)
}

fn rpc(host: &Host, code: &str) -> Result<String> {
    run(host
        .command(host.dir().join("app/bin/app"))
        .args(["rpc", code]))
}

/// Waits for this body and status code.
fn until_readyz(host: &Host, node: &Process, expected: &str) {
    let ask = || {
        host.run(
            "curl",
            &["-s", "-w", "%{http_code}", "127.0.0.1:4370/readyz"],
        )
    };
    let found = wait::within(PATIENCE, || ask().ok().filter(|it| it == expected));
    assert!(found.is_some(), "{:?}\n{}", ask(), node.output());
}
