//! The ways to start the server, its flags, and the manual's commands.

use trunkline_interop::netns::Lab;
use trunkline_interop::process::installed;
use trunkline_interop::verb::Said;

use super::*;

fn assert_exit(host: &Host, script: &str, code: i32, message: &str) -> Result<()> {
    let said = Said::of(&mut shell(host, script))?;
    ensure!(
        said.code == code && said.err.contains(message),
        "{script}: {said:?}"
    );
    Ok(())
}

#[test]
fn commands_of_the_manual_work() -> Result<()> {
    let blocks = include_str!("../../../../docs/commands/epmd.md").split("```");
    let blocks = Vec::from_iter(blocks.filter_map(|block| block.strip_prefix("sh\n")));
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    sh(&host, blocks[0])?;
    assert_exit(&host, blocks[0], 1, "stop the other port mapper")?;
    let held = register(&host, LOOPBACK, "app")?;
    let out = sh(&host, blocks[1])?;
    assert!(out.starts_with("name app at port 9100\n9100\n{"), "{out}");
    assert_exit(&host, "trunkline epmd lookup web", 1, "not registered")?;
    assert_exit(&host, "trunkline epmd stop app", 1, "--relaxed")?;
    assert_exit(&host, blocks[2], 1, "nodes are registered")?;
    drop(held);
    wait::until("the name is free", PATIENCE, || {
        wait::seen(assert_metric(&host, "names 0")).ok()
    });
    sh(&host, blocks[2])?;
    wait::until("it ends", PATIENCE, || sh(&host, "epmd -names").err());
    Ok(())
}

#[test]
fn variables_and_otp_flags_choose_address_and_port() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let ip = host.private();
    for (port, script) in [
        (
            5000,
            format!(
                "ERL_EPMD_PORT=5000 ERL_EPMD_ADDRESS='{ip}, 127.0.0.1' trunkline epmd serve -daemon"
            ),
        ),
        (
            5001,
            format!(
                "ERL_EPMD_PORT=5000 trunkline epmd serve -d -d -address {ip} -port 5001 -daemon"
            ),
        ),
    ] {
        sh(&host, &script)?;
        let listens = [ip, LOOPBACK, host.public()].map(|ip| send(&host, ip, port, b"").is_ok());
        assert_eq!(listens, [true, true, false], "{script}");
    }
    for flags in [
        "--address x",
        "--allow 10.0.0.0/33",
        "--metrics 9369",
        "-port 0",
        "--prot 1",
        "--packet-timeout 0",
        "--systemd",
    ] {
        let flag = flags.split(' ').next().unwrap_or_default();
        assert_exit(&host, &format!("trunkline epmd serve {flags}"), 2, flag)?;
    }
    assert_exit(
        &host,
        "ERL_EPMD_PORT=x trunkline epmd names",
        2,
        "ERL_EPMD_PORT",
    )
}

#[test]
fn unit_serves_on_the_dual_stack_socket_from_systemd() -> Result<()> {
    installed("systemd-socket-activate", "systemd")?;
    let unit = include_str!("../../../../packaging/systemd/trunkline-epmd.service");
    let command = unit
        .lines()
        .find_map(|line| line.strip_prefix("ExecStart=/usr/bin/"))
        .context("no ExecStart")?;
    let lab = Lab::new()?;
    let (host, other) = (lab.host(1)?, lab.host(2)?);
    let allow = format!("TRUNKLINE_EPMD_ALLOW={}", other.private());
    let _server = start(
        &host,
        &format!("systemd-socket-activate -l 4369 -E {allow} {command}"),
    )?;
    let _held = register(&host, LOOPBACK, "app")?;
    let lookup = |ip| {
        sh(
            &other,
            &format!("trunkline epmd lookup app@{ip} --timeout 100s"),
        )
    };
    assert_eq!(lookup(host.private())?, "9100");
    assert!(lookup(host.public()).is_err());
    Ok(())
}

#[test]
fn exec_runs_the_port_mapper_as_long_as_its_node() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    sh(
        &host,
        "umask 077; printf epmd-0123456789-abcdefghij > ~/.erlang.cookie",
    )?;
    let exec = "trunkline exec --epmd --for erl --name";
    let mut app = start(&host, &format!("{exec} app@127.0.0.1 -- erl -noinput"))?;
    wait::until("app is registered", PATIENCE, || {
        sh(&host, "trunkline epmd lookup app").ok()
    });
    assert_metric(&host, "names 1")?;
    let second = format!("{exec} web@127.0.0.1 -- true");
    assert_exit(&host, &second, 0, "another port mapper is running")?;
    assert_exit(
        &host,
        &format!("TRUNKLINE_EPMD_ALLOW=::1 {second}"),
        1,
        "cannot listen",
    )?;
    app.signal(rustix::process::Signal::TERM);
    app.wait(PATIENCE);
    assert_exit(&host, "trunkline epmd names", 1, "refused")
}
