//! Commands reach a node as its agent does, so `status` and `doctor` begin with the same cause.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process};
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, epmd_on};
use trunkline_interop::verb::Said;
use trunkline_interop::{process, wait, workspace};

use crate::doctor::site::{COOKIE, PATIENCE, node_on};

/// The agent of `own`, which lists `peers`.
fn serve(host: &Host, own: &Otp, peers: &[&str], flags: &str) -> Result<(Place, Agent)> {
    let place = Place::new(host, own.name(), COOKIE);
    place.list(&[&[own.name()], peers].concat())?;
    let mut run = place.command(&["run"]);
    run.env("ERL_FLAGS", flags);
    Ok((place, Agent::of(host.start(run, "agent.log")?)))
}

/// Repeats the command until `holds` for its result.
#[track_caller]
fn until(place: &Place, args: &[&str], holds: impl Fn(&Said) -> bool) -> Said {
    let mut last = String::new();
    let said = wait::within(PATIENCE, || {
        let said = place.say(args).unwrap();
        last = format!("{said:?}");
        holds(&said).then_some(said)
    });
    said.unwrap_or_else(|| panic!("{args:?}: {last}"))
}

#[track_caller]
fn succeeds(place: &Place, args: &[&str]) -> String {
    until(place, args, |said| said.code == 0).out
}

/// The first problem of `doctor`, with its fix.
fn first_finding(doctor: &Said) -> String {
    Vec::from_iter(doctor.out.lines().take(2)).join("\n")
}

/// Asserts that the first reason in `status` and the first finding of `doctor` are about `peer`,
/// and have the same fix. `code` is that of the reason.
#[track_caller]
fn both_begin_with(place: &Place, peer: &str, code: &str) {
    let first_reason = |status: &Said| {
        let mut lines = status.out.lines().skip_while(|it| *it != "not connected:");
        lines.nth(1).unwrap_or_default().to_owned()
    };
    let status = until(place, &["status"], |it| {
        first_reason(it).contains(&format!("{peer}  {code}: "))
    });
    let reason = first_reason(&status);
    let fix = reason.split(" · ").nth(1).unwrap();

    let doctor = until(place, &["doctor"], |it| first_finding(it).contains(fix));
    assert!(
        first_finding(&doctor).contains(peer),
        "{reason}\n{doctor:?}"
    );
    assert!(
        doctor.code == 1 && !doctor.out.contains("epmd"),
        "{doctor:?}"
    );
}

#[test]
fn without_epmd_status_and_doctor_name_another_cookie_or_name() -> Result<()> {
    const FLAGS: &str = "-start_epmd false -erl_epmd_port 6789";
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    let own = node_on(&hosts[0], "app", FLAGS)?;
    let peer = node_on(&hosts[1], "app", FLAGS)?;
    let odd = node_on(&hosts[2], "app", FLAGS)?;
    odd.eval("erlang:set_cookie(node(), other)")?;
    let (place, agent) = serve(&hosts[0], &own, &[peer.name(), odd.name()], FLAGS)?;
    until(&place, &["status"], |it| it.out.contains("1 of 2 peers"));
    both_begin_with(&place, odd.name(), "cookie_mismatch");
    succeeds(&place, &["ping", peer.name()]);
    succeeds(&place, &["rpc", peer.name(), "node()"]);

    // A flag and the variable take precedence, and the agent has no say about other nodes.
    let flagged = place.say(&["ping", peer.name(), "--port", "6790"])?;
    assert!(flagged.out.contains(":6790"), "{flagged:?}");
    let mut ping = place.command(&["ping", peer.name()]);
    let other_epmd = Said::of(ping.env("ERL_EPMD_PORT", "4400"))?;
    assert!(other_epmd.out.contains(":4400"), "{other_epmd:?}");
    let unlisted = place.say(&["ping", "jobs@10.20.0.2"])?;
    assert!(unlisted.out.contains(":4369"), "{unlisted:?}");

    drop((agent, odd));
    let _renamed = node_on(&hosts[2], "jobs", FLAGS)?;
    let (place, _agent) = serve(&hosts[0], &own, &[peer.name(), "app@10.20.0.3"], FLAGS)?;
    both_begin_with(&place, "app@10.20.0.3", "name_mismatch");
    Ok(())
}

#[test]
fn node_that_cannot_reach_its_published_ports_is_healthy_for_every_command() -> Result<()> {
    let lab = Lab::new()?;
    let (container, there) = (lab.host(1)?, lab.host(2)?);
    // The name has an address that the container lacks and can't reach. Its peer can.
    let own = Otp::on(&container, "app@10.20.0.77", COOKIE, &["+S", "1"])?;
    let published = "table ip published { chain output { type nat hook output priority -100; \
                     ip daddr 10.20.0.77 dnat to 10.20.0.1; }; }";
    there.run("nft", &[published])?;
    let peer = node_on(&there, "app", "")?;
    let (place, _agent) = serve(&container, &own, &[peer.name()], "")?;
    until(&place, &["status"], |it| it.out.contains("1 of 1 peers"));

    let doctor = succeeds(&place, &["doctor", "--all"]);
    assert!(doctor.contains("127.0.0.1:4369 has app"), "{doctor}");
    succeeds(&place, &["ping"]);
    assert!(succeeds(&place, &["rpc", "node()"]).contains(own.name()));
    succeeds(&place, &["drain"]);
    Ok(())
}

#[test]
fn killed_epmd_is_a_finding_and_commands_still_reach_the_node() -> Result<()> {
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    let flags = "-kernel inet_dist_use_interface {10,20,0,1}";
    let own = node_on(&here, "app", flags)?;
    let peer = node_on(&there, "app", "")?;
    let (place, _agent) = serve(&here, &own, &[peer.name()], "")?;
    until(&place, &["status"], |it| it.out.contains("1 of 1 peers"));

    kill_epmd(&here)?;
    let doctor = until(&place, &["doctor"], |it| it.code == 1);
    let first = first_finding(&doctor);
    assert!(first.contains("no new node can dial it"), "{doctor:?}");
    assert!(!doctor.out.contains("start the node"), "{doctor:?}");
    assert!(succeeds(&place, &["status"]).contains("1 of 1 peers"));
    succeeds(&place, &["ping"]);
    assert!(succeeds(&place, &["rpc", "nodes()"]).contains(peer.name()));

    // The fix works, and loopback is not used for an address that this host has.
    epmd_on(&here)?;
    let doctor = succeeds(&place, &["doctor", "--all"]);
    assert!(doctor.contains("10.20.0.1:4369 has app"), "{doctor}");

    kill_epmd(&there)?;
    let pang = until(&place, &["ping", peer.name()], |it| it.code == 1);
    assert!(pang.out.contains("the node runs"), "{pang:?}");
    kill_epmd(&here)?;
    succeeds(&place, &["drain"]);
    Ok(())
}

/// Kills the EPMD that the test has started on `host`.
fn kill_epmd(host: &Host) -> Result<()> {
    let find = || {
        let name = |pid: &i32| fs::read_to_string(format!("/proc/{pid}/comm"));
        let is_epmd = |pid: &i32| name(pid).is_ok_and(|it| it == "epmd\n");
        host.pids().into_iter().find(is_epmd)
    };
    let pid = find().and_then(Pid::from_raw).context("no EPMD")?;
    kill_process(pid, Signal::KILL)?;
    wait::until("EPMD has ended", PATIENCE, || {
        find().is_none().then_some(())
    });
    Ok(())
}

#[test]
fn ports_of_an_epmd_module_are_used() -> Result<()> {
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    there.firewall(&["iif != lo tcp dport 4369 reject with tcp reset"])?;
    let mut erlc = Command::new("erlc");
    erlc.arg("-o").arg(lab.dir());
    process::run(erlc.arg(workspace::root().join("interop/fixtures/erlang/known_ports.erl")))?;
    let flags = format!("-pa {} -epmd_module known_ports", lab.dir().display());
    let own = node_on(&here, "app", &flags)?;
    let peer = node_on(&there, "app", &flags)?;
    let (place, _agent) = serve(&here, &own, &[peer.name()], "")?;
    until(&place, &["status"], |it| it.out.contains("1 of 1 peers"));

    succeeds(&place, &["ping", peer.name()]);
    succeeds(&place, &["doctor", own.name(), peer.name()]);
    Ok(())
}
