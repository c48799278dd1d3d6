//! The guide's first program, the options of Droplets, and a handler that blocks.

use anyhow::Result;
use trunkline_interop::fleet::{self, COOKIE, Fleet, Naming};
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Otp;
use trunkline_interop::process::Process;
use trunkline_interop::reliability::service::VERB;
use trunkline_interop::{wait, workspace};

use super::{LOG, PATIENCE, Platform as _, Signal};

#[test]
fn two_local_nodes_share_the_counter() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let mut running = Vec::new();
    for (name, count) in [("a@127.0.0.1", 1), ("b@127.0.0.1", 2)] {
        let mut command = host.command(workspace::example("counter"));
        command.envs([("RELEASE_COOKIE", "local"), ("RELEASE_NODE", name)]);
        let node = host.start(command, name)?;
        line(&node, &format!("the count is {count}"));
        running.push(node);
    }
    Ok(())
}

#[test]
fn ten_services_that_boot_together_have_one_singleton() -> Result<()> {
    let fleet = droplets(10)?;
    let example = workspace::example("service");
    let start = |n| fleet.member(n).host.start(fleet.program(n, &example), LOG);
    let services = (1..=10).map(start).collect::<Result<Vec<_>>>()?;
    for n in 1..=10 {
        wait::until("nine peers", PATIENCE, || {
            let peers = fleet
                .member(n)
                .host
                .run("curl", &["-s", "127.0.0.1:8080/peers"]);
            peers.ok().filter(|it| it.matches('@').count() == 9)
        });
    }
    let logs = wait::until("a singleton", PATIENCE, || {
        let logs = String::from_iter(services.iter().map(Process::output));
        logs.contains("a singleton starts").then_some(logs)
    });
    assert_eq!(logs.matches("a singleton starts").count(), 1, "{logs}");
    Ok(())
}

#[test]
fn other_basename_and_low_quota_are_logged() -> Result<()> {
    let fleet = droplets(2)?;
    fleet.api.use_quota(4500);
    // This Droplet has a node of the listed name, beside which the service is a guest.
    let _app = Otp::on(&fleet.member(2).host, "app@10.20.0.2", COOKIE, &[])?;
    let guest = with_basename(&fleet, 2)?;
    line(&guest, "polls slow down from 5s to 12.");

    fleet.api.destroy(fleet.droplet(2).id);
    let service = with_basename(&fleet, 1)?;
    let warning = line(&service, "its peers look for app@10.20.0.1");
    let own = format!("this node is {}", fleet.member(1).node);
    assert!(warning.contains(&own) && warning.contains("node_basename"));
    assert!(!guest.output().contains("peers look for"));
    Ok(())
}

#[test]
fn otp_registers_a_name_while_a_handler_blocks() -> Result<()> {
    let fleet = droplets(1)?;
    let (host, service) = (&fleet.member(1).host, with_basename(&fleet, 1)?);
    line(&service, "a singleton starts");
    std::fs::write(host.dir().join("block"), "600000")?;
    service.signal(Signal::USR1);

    let otp = Otp::on(host, "otp@10.20.0.1", COOKIE, &[])?;
    let name = format!("'{}'", fleet.member(1).node);
    let call = format!(
        "pong = net_adm:ping({name}), {{'EXIT', {{timeout, _}}}} = (catch gen_server:call({{blocker, {name}}}, nil, 500))"
    );
    wait::until("a call times out", PATIENCE, || otp.eval(&call).ok());
    let register = "ok = global:sync(), {global:register_name(new, self()), global:register_name(singleton, spawn(timer, sleep, [9000])), nodes()}";
    assert_eq!(otp.eval(register)?, format!("{{yes,no,[{name}]}}"));
    Ok(())
}

fn droplets(count: u8) -> Result<Fleet> {
    let mut fleet = Fleet::new(fleet::Settings::default())?;
    for n in 1..=count {
        fleet.create(n, Naming::Trunkline)?;
    }
    Ok(fleet)
}

/// The service of the days has `node_basename = "app"`. Here its Droplet names it.
fn with_basename(fleet: &Fleet, n: u8) -> Result<Process> {
    let host = &fleet.member(n).host;
    let mut command = fleet.program(n, env!("CARGO_BIN_EXE_reliability").as_ref());
    command.arg(VERB).arg(host.dir());
    command.arg(fleet.lab().dir().join("ca.pem"));
    host.start(command, LOG)
}

fn line(process: &Process, part: &str) -> String {
    wait::until(part, PATIENCE, || {
        let output = process.output();
        output
            .lines()
            .find(|it| it.contains(part))
            .map(str::to_owned)
    })
}
