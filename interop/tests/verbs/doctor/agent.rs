//! Faults that only an agent knows.

use std::fs;

use anyhow::Result;
use trunkline_interop::netns::Host;
use trunkline_interop::otp::Otp;
use trunkline_interop::process::Process;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

use crate::doctor::first_cause::until_both_begin_with;
use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_on};

const TESTED: &str = "[engine]\njoins = 'tested'\n";

/// An agent that finds its node in EPMD and its peers in a file.
pub(super) fn agent(host: &Host, listed: &str) -> Result<Process> {
    agent_with(host, listed, "")
}

/// `more` ends its configuration.
fn agent_with(host: &Host, listed: &str, more: &str) -> Result<Process> {
    let config = "[topologies.web]\nstrategy = 'file'\npath = 'nodes'\n[hooks]\non_change = 'cat >> events'\n";
    fs::write(host.dir().join("trunkline.toml"), [config, more].concat())?;
    fs::write(host.dir().join("nodes"), listed)?;
    let mut run = host.command(workspace::trunkline());
    run.arg("run").env("RELEASE_COOKIE", COOKIE);
    host.start(run, "agent.log")
}

fn until_logged(agent: &Process, text: &str) {
    let logged = wait::within(PATIENCE, || agent.output().contains(text).then_some(()));
    assert!(logged.is_some(), "no {text:?} in {}", agent.output());
}

#[test]
fn agent_with_an_empty_list_or_without_its_node_fails() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let node = site.node("app", "-kernel inet_dist_use_interface {10,20,0,1}")?;
    let agent = agent(&site.server, "[]")?;
    until_logged(&agent, "attached · app@10.20.0.1");
    wait::until("the alarm", PATIENCE, || {
        site.fails(&[], &["source/alarm"]).ok()
    });

    fs::write(site.server.dir().join("nodes"), node.name())?;
    wait::until("the alarm ends", PATIENCE, || site.fails(&[], &[]).ok());

    node.eval("[{erlang:set_cookie(N, other), disconnect_node(N)} || N <- nodes(hidden), not lists:prefix(\"rem-trunkline-cli\", atom_to_list(N))]")?;
    until_logged(&agent, "not attached (cookie_mismatch)");
    site.fails(&[], &["source/not_attached"])?
        .says("source", "cookie");
    Ok(())
}

#[test]
fn broken_path_fails_and_hooks_report_its_recovery() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let hosts = [site.server.clone(), site.lab.host(2)?, site.lab.host(3)?];
    hosts[0].firewall(&["ip saddr 10.20.0.3 tcp dport { 4369, 9100 } reject with tcp reset"])?;
    hosts[2].firewall(&["ip saddr 10.20.0.1 tcp dport { 4369, 9100 } reject with tcp reset"])?;
    let start = |host| node_on(host, "app", "-kernel inet_dist_listen_min 9100");
    let _nodes = hosts.iter().map(start).collect::<Result<Vec<_>>>()?;
    let start = |host| agent(host, "10.20.0.1\n10.20.0.2\n10.20.0.3\n");
    let agents = hosts.iter().map(start).collect::<Result<Vec<_>>>()?;
    until_logged(&agents[0], "the nodes can't all be in one cluster");
    wait::until("the meshes have settled", PATIENCE, || {
        let said = site.doctor(&["app@10.20.0.1"]).ok()?;
        let pair = "the agents cannot connect app@10.20.0.1 - app@10.20.0.3";
        (said.code == 1 && said.out.contains(pair)).then_some(())
    });

    // `global` decides which end stays out.
    let (lone, event) = wait::until("the lone node's hook runs", PATIENCE, || {
        hosts.iter().zip(&agents).find_map(|lone| {
            let batches = wait::seen(fs::read_to_string(lone.0.dir().join("events"))).ok()?;
            let is_alone = |text: &str| text.contains("(kept_out): this node is alone");
            let batch: serde_json::Value = batches.lines().find(|it| is_alone(it))?.parse().ok()?;
            let mut events = batch["events"].as_array()?.iter();
            Some((lone, events.find(|it| is_alone(&it.to_string()))?.clone()))
        })
    });
    assert_eq!(event["kind"], "alarm");
    until_status(lone.0, lone.1, "refuses the connection · open the");

    let (pair, fix) = (
        ["app@10.20.0.1", "app@10.20.0.3"],
        "open the distribution port",
    );
    let on_lone_node = until_both_begin_with(lone.0, pair, fix);
    assert!(on_lone_node.contains("refuses the"), "{on_lone_node}");
    until_both_begin_with(&hosts[1], pair, fix);
    site.desk = hosts[1].clone();
    let failures = ["paths/partitioned", "paths/path_missing"];
    site.finds(&[], &failures, &["paths/held_back"])?;
    site.desk = site.server.clone();

    hosts[0].open_firewall()?;
    hosts[2].open_firewall()?;
    let kind = wait::until("the hook runs", PATIENCE, || {
        let batches = wait::seen(fs::read_to_string(hosts[0].dir().join("events"))).ok()?;
        let is_mended = |text: &str| text.contains("can connect again");
        let batch: serde_json::Value =
            batches.lines().find(|line| is_mended(line))?.parse().ok()?;
        let mut events = batch["events"].as_array()?.iter();
        Some(events.find(|event| is_mended(&event.to_string()))?["kind"].clone())
    });
    assert_eq!(kind, "recovery");
    wait::until("all checks pass", PATIENCE, || site.fails(&[], &[]).ok());
    Ok(())
}

/// Three hosts with a node each. The first two nodes are connected.
fn two_and_one(site: &mut Site) -> Result<([Host; 3], Vec<Otp>)> {
    site.desk = site.server.clone();
    let hosts = [site.server.clone(), site.lab.host(2)?, site.lab.host(3)?];
    let flags = "-kernel inet_dist_listen_min 9100";
    let start = |host| node_on(host, "app", flags);
    let nodes = hosts.iter().map(start).collect::<Result<Vec<_>>>()?;
    connect(&nodes[0], &nodes[1]);
    Ok((hosts, nodes))
}

fn say(host: &Host, verb: &str) -> Result<Said> {
    Said::of(host.command(workspace::trunkline()).arg(verb))
}

/// The output of `status`, once it contains `text`.
pub(super) fn until_status(host: &Host, agent: &Process, text: &str) -> String {
    let status = || say(host, "status").map(|said| said.out).unwrap_or_default();
    let found = wait::within(PATIENCE, || Some(status()).filter(|out| out.contains(text)));
    found.unwrap_or_else(|| panic!("no {text:?} in {}\n{}", status(), agent.output()))
}

#[test]
fn join_held_back_by_a_cookie_names_the_pair_and_not_the_ports() -> Result<()> {
    let mut site = Site::new()?;
    let ([host, ..], nodes) = two_and_one(&mut site)?;
    nodes[1].eval("erlang:set_cookie('app@10.20.0.3', other)")?;
    let agent = agent(&host, "10.20.0.1\n10.20.0.2\n10.20.0.3\n")?;
    let why = "app@10.20.0.2 and app@10.20.0.3 have different cookies for each other";
    let held = format!("held back (pair_cookie_mismatch): {why} · give both the same cookie");
    let status = until_status(&host, &agent, &held);
    assert!(!status.contains("open the"), "{status}");
    let ready = host.run("curl", &["-s", "http://127.0.0.1:4370/readyz"])?;
    let names_cookie = ready.contains("(pair_cookie_mismatch)");
    assert!(names_cookie && !ready.contains("no path"), "{ready}");
    let doctor = site.doctor(&[])?;
    assert!(doctor.code == 1 && doctor.out.contains(why), "{doctor:?}");
    assert!(!doctor.out.contains("open the"), "{doctor:?}");
    let pair = ["app@10.20.0.2", "app@10.20.0.3"];
    until_both_begin_with(&host, pair, "give both the same cookie");
    Ok(())
}

#[test]
fn direct_joins_dial_a_peer_that_a_broken_path_holds_back() -> Result<()> {
    let mut site = Site::new()?;
    let ([host, second, third], _nodes) = two_and_one(&mut site)?;
    second.firewall(&["ip saddr 10.20.0.3 tcp dport 9100 reject with tcp reset"])?;
    third.firewall(&["ip saddr 10.20.0.2 tcp dport 9100 reject with tcp reset"])?;
    let agent = agent_with(&host, "10.20.0.1\n10.20.0.2\n10.20.0.3\n", TESTED)?;
    let held = "held back (broken_path): app@10.20.0.2 and app@10.20.0.3 can't connect · open the";
    until_status(&host, &agent, held);
    let connected = "connected · app@10.20.0.3";
    assert!(!agent.output().contains(connected), "{}", agent.output());

    let file = host.dir().join("trunkline.toml");
    let config = fs::read_to_string(&file)?.replace("'tested'", "'direct'");
    fs::write(&file, config)?;
    assert_eq!(say(&host, "reload")?.code, 0);
    until_logged(&agent, "other settings");
    until_logged(&agent, connected);
    Ok(())
}

#[test]
fn global_that_waits_for_a_silent_host_leads_to_dead_after_and_a_reload() -> Result<()> {
    let mut site = Site::new()?;
    let ([host, second, _], nodes) = two_and_one(&mut site)?;
    connect(&nodes[0], &nodes[2]);
    connect(&nodes[1], &nodes[2]);
    for node in &nodes {
        // The tick must not end the links, however long `doctor` takes.
        node.eval("global:sync(), net_kernel:set_net_ticktime(600, 0)")?;
    }
    let agent = agent(&host, "10.20.0.1\n10.20.0.2\n10.20.0.3\n")?;
    until_status(&host, &agent, "2 of 2 peers connected");

    // `global` locks the last node by name first, so a lock stays held there.
    second.cable(false)?;
    nodes[0]
        .eval("spawn(fun() -> global:register_name(one, self()), timer:sleep(infinity) end)")?;
    let advice = "global waits for app@10.20.0.2, whose host has stopped answering";
    let mut out = String::new();
    let found = wait::within(PATIENCE, || {
        out = site.doctor(&["app@10.20.0.1", "--timeout", "2s"]).ok()?.out;
        (out.contains(advice) && out.contains("dead_after")).then_some(())
    });
    assert!(found.is_some(), "{out}");

    let file = host.dir().join("trunkline.toml");
    fs::write(
        &file,
        fs::read_to_string(&file)? + "[engine]\ndead_after = '2s'\n",
    )?;
    assert_eq!(say(&host, "reload")?.code, 0);
    until_logged(&agent, "other settings");
    wait::until("the name is registered", PATIENCE, || {
        nodes[2]
            .eval("true = is_pid(global:whereis_name(one))")
            .ok()
    });
    Ok(())
}

#[test]
#[ignore = "on a busy machine the deadline may come before the test of the path: cargo xtask test --all repeats"]
fn broken_path_to_a_visitor_is_reported_and_holds_no_join_back() -> Result<()> {
    let mut site = Site::new()?;
    let ([host, visitor, third], _nodes) = two_and_one(&mut site)?;
    visitor.firewall(&["ip saddr 10.20.0.3 tcp dport 9100 reject with tcp reset"])?;
    third.firewall(&["ip saddr 10.20.0.2 tcp dport 9100 reject with tcp reset"])?;
    let agent = agent_with(&host, "10.20.0.1\n10.20.0.3\n", TESTED)?;
    until_logged(&agent, "connected · app@10.20.0.3");
    let line = "can't connect to the visible node app@10.20.0.2, which no source lists";
    until_logged(&agent, line);
    let hint = "start app@10.20.0.2 with -hidden: no source lists it";
    let doctor = site.doctor(&[])?;
    assert!(doctor.out.contains(hint), "{doctor:?}");
    Ok(())
}
