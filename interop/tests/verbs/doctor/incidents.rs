//! Clusters that are connected and hurt, at the default `net_ticktime`.

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::netns::Host;
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::{wait, workspace};

use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_of};

const A: &str = "app@10.20.0.1";
const B: &str = "app@10.20.0.2";
const C: &str = "app@10.20.0.3";

/// A mixed mesh. The first node has trace sessions, and the second has none.
fn mesh(site: &Site) -> Result<([Host; 3], Vec<Otp>)> {
    let hosts = [site.server.clone(), site.lab.host(2)?, site.lab.host(3)?];
    let mut nodes = Vec::new();
    for (host, release) in
        hosts
            .iter()
            .zip([Release::within(27..), Release::oldest(), Release::newest()])
    {
        let flags = "-kernel inet_dist_listen_min 9100";
        nodes.push(node_of(release, host, "app", flags)?);
    }
    for (from, to) in [(0, 1), (0, 2), (1, 2)] {
        connect(&nodes[from], &nodes[to]);
        nodes[from].eval("global:sync()")?;
    }
    Ok((hosts, nodes))
}

/// The output of the first run that has all `texts` and this many failures.
#[track_caller]
fn shows(site: &Site, flags: &[&str], failures: usize, texts: &[&str]) -> String {
    let mut out = String::new();
    let found = wait::within(PATIENCE, || {
        let args = [&[A, "--timeout", "10s"], flags].concat();
        out = site.doctor(&args).unwrap().out;
        let has_all = texts.iter().all(|text| out.contains(text));
        (has_all && out.matches('✗').count() == failures).then_some(())
    });
    assert!(found.is_some(), "no {texts:?} in {out}");
    out
}

fn flood(from: &Otp, to: &str, bytes: u32) -> Result<String> {
    from.eval(&format!(
        "undefined = whereis(flooder),
         register(flooder, spawn(fun Flood() -> {{sink, '{to}'}} ! <<0:{bytes}/unit:8>>, Flood() end))"
    ))
}

#[test]
fn flooded_link_and_its_sender_are_named() -> Result<()> {
    let site = Site::new()?;
    let (hosts, nodes) = mesh(&site)?;
    let shape = "qdisc add dev eth0 root tbf rate 8mbit burst 32k latency 50ms";
    for host in &hosts[..2] {
        host.run("tc", &Vec::from_iter(shape.split(' ')))?;
    }
    flood(&nodes[0], B, 10_000)?;
    flood(&nodes[1], C, 10_000)?;
    let members = format!("✓ members   {A}, {B}, {C}\n");
    let saturated = format!("{A} → {B} is saturated at ");
    let out = shows(&site, &[], 1, &[&members, &saturated, "--senders"]);
    assert!(!out.contains(&format!("{B} → {A}")), "{out}");

    nodes[0].eval(
        "register(traced, spawn(timer, sleep, [infinity])),
         erlang:trace(whereis(traced), true, [send, {tracer, spawn(timer, sleep, [infinity])}])",
    )?;
    let filled = format!("{A} → {B} is filled by <0.");
    let too_old = format!("cannot trace {B} → {C}: that needs OTP 27 or newer; waiting for a full");
    let out = shows(&site, &["--senders"], 1, &[&filled, &too_old]);
    assert_eq!(out.matches("> (flooder) in ").count(), 2, "{out}");

    nodes[0].eval("exit(whereis(flooder), kill)")?;
    wait::until("the name is free", PATIENCE, || {
        flood(&nodes[0], B, 2_000_000).ok()
    });
    shows(
        &site,
        &["--senders"],
        1,
        &[&filled, " with large messages at "],
    );

    let mut command = site.desk.command(workspace::trunkline());
    command.args(["doctor", A, "--senders", "--timeout", "60s"]);
    command.env("RELEASE_COOKIE", COOKIE);
    let doctor = site.desk.start(command, "doctor.log")?;
    let has_sessions = |count: u8| {
        let check = format!("{count} = length(trace:session_info(all) -- [{{legacy, default}}])");
        wait::until(&check, PATIENCE, || nodes[0].eval(&check).ok())
    };
    has_sessions(1);
    doctor.signal(Signal::KILL);
    has_sessions(0);
    nodes[0].eval("{flags, [send]} = erlang:trace_info(whereis(traced), flags)")?;
    let blocked = "[P || P <- processes(), process_info(P, status) =:= {status, suspended}]";
    nodes[0].eval(&format!("[] = {blocked} -- [whereis(flooder)]"))?;
    Ok(())
}

#[test]
fn loss_and_black_hole_are_named_with_their_direction() -> Result<()> {
    let mut site = Site::new()?;
    let (hosts, nodes) = mesh(&site)?;
    let members = format!("✓ members   {A}, {B}, {C}\n");
    // TCP's back-off can outlast a fault and the tick time, and no agent repairs these links.
    let healthy = |site: &Site| {
        let repair = format!("[net_kernel:connect_node(N) || N <- ['{A}', '{B}', '{C}']]");
        wait::until("all links pass", PATIENCE * 2, || {
            nodes.iter().for_each(|node| drop(node.eval(&repair)));
            let out = site.doctor(&[A, "--timeout", "10s"]).ok()?.out;
            (out.contains("small messages pass on 3 links") && !out.contains('✗')).then_some(())
        });
    };
    shows(&site, &["--large"], 0, &["large messages pass on 3 links"]);

    let lose = |from| format!("ip saddr 10.20.0.{from} numgen random mod 100 < 30 drop");
    hosts[1].firewall(&[&lose(1)])?;
    let (forth, back) = (format!("{A} → {B} lost "), format!("{B} → {A} lost "));
    let out = shows(&site, &[], 1, &[&members, &forth]);
    assert!(!out.contains(&back), "{out}");

    // The command's own connection to the second host loses packets, too.
    let desk = std::mem::replace(&mut site.desk, site.server.clone());
    hosts[0].firewall(&[&lose(2)])?;
    shows(&site, &[], 1, &[&members, &forth, &back]);
    hosts[0].open_firewall()?;
    hosts[1].open_firewall()?;
    site.desk = desk;
    healthy(&site);

    // Behind a tunnel, only the second node can reach the third.
    hosts[0].firewall(&["ip saddr 10.20.0.3 drop"])?;
    let blocked = format!("{C} → {A} loses all packets (the way back works)");
    shows(
        &site,
        &["--via", "10.20.0.1:9100"],
        1,
        &[&members, &blocked],
    );
    hosts[0].open_firewall()?;
    healthy(&site);

    // A black hole in front of the third node stalls the command's own connection, and none of the
    // links.
    hosts[2].firewall(&["meta length > 1400 drop"])?;
    let own_path = format!("cannot ask {C}: it answers other members, but not this command");
    shows(
        &site,
        &[],
        0,
        &[&own_path, "small messages pass on 3 links"],
    );
    hosts[2].open_firewall()?;

    hosts[2].firewall(&["ip saddr 10.20.0.2 meta length > 1400 drop"])?;
    healthy(&site);
    let hole = format!("✗ links     {B} → {C} carries small messages but not 64 KiB · ");
    let out = site.doctor(&[A, "--large", "--timeout", "60s"])?.out;
    assert!(out.contains(&hole), "{out}");
    Ok(())
}

#[test]
fn stuck_lock_growing_mailbox_and_frozen_node_are_named() -> Result<()> {
    let mut site = Site::new()?;
    let (_hosts, nodes) = mesh(&site)?;
    nodes[2].eval(
        "spawn(fun() -> proc_lib:set_label(migration), global:set_lock({schema, self()}), timer:sleep(infinity) end)",
    )?;
    nodes[1].eval(
        "[register(Name, spawn(timer, sleep, [infinity])) || Name <- [slow, steady]],
         lists:zipwith(fun erlang:send/2, lists:duplicate(500000, slow), lists:seq(1, 500000)),
         [steady ! N || N <- lists:seq(1, 20000)],
         spawn(fun More() -> slow ! more, timer:sleep(100), More() end)",
    )?;
    let lock = format!("> (:migration) in timer:sleep/1 on {C}");
    let mailbox = format!("> (slow) in timer:sleep/1 on {B} has 50");
    let out = shows(&site, &[], 0, &["schema by <0.", &lock, &mailbox]);
    assert!(!out.contains("steady"), "{out}");

    let host = site.server.clone();
    let config = "[topologies.web]\nstrategy = 'epmd'\nhosts = ['app@10.20.0.2']\n";
    std::fs::write(host.dir().join("trunkline.toml"), config)?;
    let mut run = host.command(workspace::trunkline());
    run.arg("run").env("RELEASE_COOKIE", COOKIE);
    let agent = host.start(run, "agent.log")?;
    wait::until("the agent attaches", PATIENCE, || {
        agent.output().contains("attached · ").then_some(())
    });
    nodes[0].signal(Signal::STOP);
    let frozen =
        format!("no answer from {A}: its host acknowledges packets, so the node is frozen");
    site.fails(&[B], &["members/no_answer"])?
        .says("members", &frozen);
    site.desk = host;
    let alarm = format!("✗ alarm     the agent of {A}: the node does not answer");
    let mut out = String::new();
    let found = wait::within(PATIENCE, || {
        out = site.doctor(&["--timeout", "2s"]).unwrap().out;
        out.contains(&alarm).then_some(())
    });
    assert!(found.is_some(), "{out}");
    Ok(())
}
