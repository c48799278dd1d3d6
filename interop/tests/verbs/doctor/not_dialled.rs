//! Listed hosts that the agent doesn't dial, or not yet.

use std::time::Duration;
use std::{fs, thread};

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::epmd_on;
use trunkline_interop::quota::Quota;
use trunkline_interop::{wait, workspace};

use crate::doctor::site::{COOKIE, PATIENCE, node_on};

const TWO: &str = "strategy = 'epmd'\nhosts = ['app@10.20.0.1', 'app@10.20.0.2']\n";
const LEARN: &str = "strategy = 'dns'\nquery = 'web.internal'\nnode_basename = 'learn'";

#[test]
fn doctor_waits_for_the_attachment_and_fails_without_one() -> Result<()> {
    let lab = Lab::new()?;
    let (host, _without_node) = (lab.host(1)?, lab.host(2)?);
    let (place, first) = agent(&host, TWO)?;
    until_status(&place, "not attached to it yet");
    let said = place.say(&["doctor", "--json", "--timeout=1s"])?;
    assert!(
        said.code == 1 && said.out.contains(r#""not_attached""#),
        "{said:?}"
    );

    // The new agent's handshake waits for the frozen node.
    drop(first);
    let node = node_on(&host, "app", "")?;
    node.signal(Signal::STOP);
    let (place, _agent) = agent(&host, &format!("{TWO}[engine]\nconnect_timeout = '5m'"))?;
    until_status(&place, "not attached to it yet");
    let said = thread::scope(|scope| {
        let doctor = scope.spawn(|| place.say(&["doctor", "--json", "--timeout=60s"]));
        thread::sleep(Duration::from_secs(1));
        node.signal(Signal::CONT);
        doctor.join().unwrap()
    })?;
    assert!(
        said.code == 1 && said.out.contains("10.20.0.2:4369"),
        "{said:?}"
    );
    assert!(!said.out.contains("not_attached"), "{said:?}");
    Ok(())
}

#[test]
fn learned_hosts_without_a_node_are_named_and_only_silence_beside_no_peer_fails() -> Result<()> {
    let lab = Lab::new()?;
    let [own, silent, refusing, empty] = [1, 2, 3, 4].map(|n| lab.host(n).unwrap());
    silent.firewall(&["drop"])?;
    epmd_on(&empty)?;
    let mut dns = name_server(&lab, &own, 4)?;
    let _node = node_on(&own, "app", "")?;
    let (place, agent) = agent(&own, LEARN)?;
    let doctor = |code, named: &[&Host]| -> Result<()> {
        let said = place.say(&["doctor", "--json", "--timeout=60s"])?;
        let is_named = |host: &&Host| said.out.contains(&format!("lists {}, but", host.private()));
        assert!(said.code == code && named.iter().all(is_named), "{said:?}");
        Ok(())
    };

    // The gate of a deploy runs long before the agent reports the silent host.
    place.say(&["wait", "--first-round", "--timeout=60s"])?;
    until_status(&place, "EPMD has not answered yet on 10.20.0.2");
    doctor(1, &[&silent])?;
    assert!(
        !agent.output().contains("answered yet"),
        "{}",
        agent.output()
    );

    let status = until_status(&place, "no node was found on 3 listed hosts");
    assert!(
        status.contains("10.20.0.2  left_out: its EPMD (port 4369) does not answer"),
        "{status}"
    );
    doctor(1, &[&silent, &refusing, &empty])?;

    let peer = node_on(&empty, "app", "")?;
    until_status(&place, "1 of 1 peers connected");
    doctor(0, &[&silent, &refusing])?;

    let records = [1, 3].map(|n| Record::address("web.internal", [10, 20, 0, n]));
    dns.serve("internal", records.into())?;
    drop(peer);
    until_status(&place, "no node was found on 1 listed host");
    doctor(0, &[&refusing])
}

#[test]
fn gate_under_learn_passes_when_a_silent_host_was_only_starting() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let _nodes = [
        node_on(&hosts[0], "app", "")?,
        node_on(&hosts[1], "app", "")?,
    ];
    hosts[1].firewall(&["drop"])?;
    let _dns = name_server(&lab, &hosts[0], 2)?;
    let (place, _agent) = agent(&hosts[0], LEARN)?;
    until_status(&place, "EPMD has not answered yet");

    let mut doctor = hosts[0].start(place.command(&["doctor", "--timeout=60s"]), "doctor.log")?;
    wait::until("doctor waits", PATIENCE, || {
        doctor.output().find("waiting for EPMD on 10.20.0.2")
    });
    hosts[1].open_firewall()?;
    assert!(doctor.wait(PATIENCE).success(), "{}", doctor.output());
    Ok(())
}

#[test]
fn frozen_agent_fails_and_neither_a_throttled_nor_a_dead_one_does() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = node_on(&host, "app", "")?;
    let (place, mut agent) = agent(&host, "strategy = 'epmd'\nhosts = ['app@10.20.0.1']")?;
    until_status(&place, "no peers");
    let fails = |args: &[&str]| -> Result<bool> {
        let said = wait::seen(place.say(&[&["doctor", "--json"], args].concat())?);
        assert!(said.out.contains("@10.20.0.1"), "{said:?}");
        Ok(said.code == 1 && said.out.contains("agent_silent"))
    };

    agent.process().signal(Signal::STOP);
    assert!(fails(&[])?);
    // A container's health checks fill the socket's backlog.
    let checks = "for n in $(seq 70); do \"$0\" status & done; wait";
    host.run(
        "sh",
        &["-c", checks, workspace::trunkline().to_str().unwrap()],
    )?;
    assert!(fails(&["app@10.20.0.1"])?);
    assert!(!fails(&["other@10.20.0.1"])?);
    agent.process().signal(Signal::CONT);
    until_status(&place, "no peers");

    host.limit_cpu(Quota::POD)?;
    node.eval("[spawn(fun Spin() -> Spin() end) || _ <- lists:seq(1, 10)], ok")?;
    assert!(!fails(&[])?);

    drop(node);
    agent.kill();
    assert!(!fails(&[])?);
    Ok(())
}

#[test]
fn wrong_port_of_a_health_check_is_the_cause_in_status_and_doctor() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let _nodes = [
        node_on(&hosts[0], "app", "")?,
        node_on(&hosts[1], "app", "")?,
    ];
    let check = "health_check = { type = 'tcp', port = 81 }";
    let (place, _agent) = agent(&hosts[0], &format!("{TWO}{check}"))?;

    until_status(&place, "fails its health check");
    let said = place.say(&["doctor", "--timeout=60s"])?;
    let first = said
        .out
        .lines()
        .find(|it| it.contains('✗'))
        .unwrap_or_default();
    assert!(
        said.code == 1 && first.contains("fails its health check"),
        "{said:?}"
    );
    assert!(!said.out.contains("discovery"), "{said:?}");
    Ok(())
}

#[test]
fn commands_without_an_agent_point_to_the_log_of_the_application() -> Result<()> {
    let lab = Lab::new()?;
    let place = Place::new(&lab.host(1)?, "app@10.20.0.1", COOKIE);
    for verb in [
        "status",
        "wait --first-round --timeout=3s",
        "wait --min-peers=1 --timeout=3s",
    ] {
        let said = place.say(&Vec::from_iter(verb.split(' ')))?;
        assert!(said.err.contains("read the application's log"), "{said:?}");
    }
    Ok(())
}

/// The name server of `own`. It lists the hosts up to `last`.
fn name_server(lab: &Lab, own: &Host, last: u8) -> Result<NameServer> {
    let mut dns = NameServer::start(&lab.host(53)?, 1)?;
    let records = (1..=last).map(|n| Record::address("web.internal", [10, 20, 0, n]));
    dns.serve("internal", records.collect())?;
    own.resolve_with(&[dns.host().private().into()], &[])?;
    Ok(dns)
}

fn agent(host: &Host, topology: &str) -> Result<(Place, Agent)> {
    fs::write(
        host.dir().join("trunkline.toml"),
        format!("[topologies.web]\n{topology}\n"),
    )?;
    let place = Place::new(host, "app@10.20.0.1", COOKIE);
    let agent = place.run("agent.log")?;
    Ok((place, agent))
}

fn until_status(place: &Place, text: &str) -> String {
    wait::until(text, PATIENCE, || {
        // Each look starts a program.
        thread::sleep(Duration::from_millis(500));
        let status = wait::seen(place.say(&["status"]).ok()?.out);
        status.contains(text).then_some(status)
    })
}
