//! `trunkline events` names the causes of real incidents, at OTP's default settings.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::Signal;
use serde_json::Value;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, Release};
use trunkline_interop::wait;

const COOKIE: &str = "events-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(240);

struct Member {
    place: Place,
    node: Otp,
    agent: Agent,
}

fn name(n: u8) -> String {
    format!("app@10.20.0.{n}")
}

fn node(host: &Host, release: Release, name: &str) -> Result<Otp> {
    let flags = "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none".split(' ');
    Otp::of_release_on(release, host, name, COOKIE, &Vec::from_iter(flags))
}

/// A whole mesh with one member for each release.
fn cluster(lab: &Lab, releases: &[Release]) -> Result<Vec<Member>> {
    let names = Vec::from_iter((1..=releases.len() as u8).map(name));
    let mut members = Vec::new();
    for (n, release) in (1..).zip(releases) {
        let place = Place::new(&lab.host(n)?, &name(n), COOKIE);
        place.list(&Vec::from_iter(names.iter().map(String::as_str)))?;
        let node = node(&place.host, *release, &place.node)?;
        let agent = place.run("agent.log")?;
        until_logged(&agent, "attached");
        members.push(Member { place, node, agent });
    }
    until_settled(&members);
    Ok(members)
}

fn until_logged(agent: &Agent, text: &str) {
    wait::until(text, PATIENCE, || {
        agent.output().contains(text).then_some(())
    });
}

fn is_whole(members: &[Member]) -> bool {
    let others = (members.len() - 1).to_string();
    let sees_all = |it: &Member| it.node.eval("length(nodes())").is_ok_and(|n| n == others);
    members.iter().all(sees_all)
}

/// Waits until the mesh is whole and no link has changed for 3 s. `events` folds losses that are up
/// to 2 s apart into one incident, and `global` may cut a link again just after a join.
fn until_settled(members: &[Member]) {
    wait::until("a settled mesh", PATIENCE, || {
        std::thread::sleep(Duration::from_secs(1));
        let recent = members[0].place.say(&["events", "--raw", "--since", "3s"]);
        let said = recent.ok().filter(|said| said.code == 0)?;
        let has_changed = said.out.contains("nodeup") || said.out.contains("nodedown");
        (!has_changed && is_whole(members)).then_some(())
    });
}

/// Waits until one line of `events` has all these parts. Returns the output.
#[track_caller]
fn until_told(place: &Place, parts: &[&str]) -> String {
    let told = || {
        std::thread::sleep(Duration::from_secs(1));
        let out = place.say(&["events"]).ok()?.out;
        let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
        out.lines().any(has_all).then_some(out)
    };
    let Some(out) = wait::within(PATIENCE, told) else {
        let [folded, raw] =
            [&["events"][..], &["events", "--raw"]].map(|it| place.say(it).unwrap());
        panic!("no {parts:?} in\n{}{}{}", folded.out, folded.err, raw.out);
    };
    println!("{out}");
    out
}

fn health(place: &Place) -> Option<Value> {
    let status: Value = serde_json::from_str(&place.say(&["status", "--json"]).ok()?.out).ok()?;
    Some(status["health"].clone())
}

#[test]
fn events_name_a_frozen_node_during_and_after_and_survive_the_agent() -> Result<()> {
    let lab = Lab::new()?;
    let mut members = cluster(&lab, &[Release::default(); 3])?;
    let (here, frozen) = (members[0].place.clone(), &members[1]);
    let command = frozen.place.command(&["events", "--follow"]);
    let follow = frozen.place.host.start(command, "follow.log")?;
    let followed = |text: &str| follow.output().matches(text).count();
    wait::until("the join", PATIENCE, || {
        (followed("connected") > 0).then_some(())
    });

    frozen.node.signal(Signal::STOP);
    let hearers = "app@10.20.0.1 and app@10.20.0.3 heard nothing from";
    let out = until_told(
        &here,
        &[
            "heard nothing from app@10.20.0.2 for 60 s",
            "2 links are not back",
        ],
    );
    assert!(
        out.contains("not asked (not connected): app@10.20.0.2"),
        "{out}"
    );
    let cause = "app@10.20.0.2 stopped answering its own agent";
    until_told(&frozen.place, &[cause]);
    wait::until(cause, PATIENCE, || (followed(cause) > 0).then_some(()));
    frozen.node.signal(Signal::CONT);
    let parts = ["app@10.20.0.2 was frozen for", "whole again after"];
    let out = until_told(&here, &parts);
    assert_eq!(out.matches("heard nothing").count(), 1, "{out}");
    assert!(out.contains(hearers) || out.contains("then cut"), "{out}");
    wait::until("the end", PATIENCE, || {
        (followed("is over") > 0).then_some(())
    });
    assert_eq!(followed(cause), 1, "{}", follow.output());
    println!("{}", follow.output());

    // Only the file of the first agent still knows of it.
    for member in &mut members {
        member.agent.kill();
        member.agent.process().wait(PATIENCE);
    }
    let _again = here.run("again.log")?;
    let out = until_told(
        &here,
        &["app@10.20.0.1", "app@10.20.0.2", "whole again after"],
    );
    assert!(
        out.contains("not asked (no agent): app@10.20.0.2, app@10.20.0.3"),
        "{out}"
    );
    let with_age = || health(&here).filter(|it| it["links"][name(3)]["age_ms"].is_u64());
    let health = wait::until("the age of a link", PATIENCE, with_age);
    assert_eq!(health["last_losses"][name(2)]["planned"], false, "{health}");
    assert!(
        health["links"][name(3)]["age_ms"].as_u64() > Some(45_000),
        "{health}"
    );
    Ok(())
}

#[test]
fn events_name_a_pause_of_a_whole_host_and_a_power_loss() -> Result<()> {
    let lab = Lab::new()?;
    let mut members = cluster(&lab, &[Release::default(); 2])?;
    let (here, there) = (members[0].place.clone(), members[1].place.clone());

    let began = Instant::now();
    there.host.stand_still(true);
    std::thread::sleep(Duration::from_secs(7));
    there.host.stand_still(false);
    let paused = "the agent of app@10.20.0.2 was paused for ";
    let out = until_told(&here, &[paused]);
    let length = seconds_after(paused, &out);
    assert!(
        (6..=began.elapsed().as_secs() + 1).contains(&length),
        "{out}"
    );
    assert!(out.contains("no records before "), "{out}");

    let began = Instant::now();
    there.host.pull_the_plug()?;
    // An idle link would stall only after its next tick.
    members[0].node.eval("{nobody, 'app@10.20.0.2'} ! hello")?;
    let said = there.say(&["events"])?;
    assert!(said.code == 0 && said.out.contains(paused), "{said:?}");
    wait::until("a stalled link", PATIENCE, || {
        health(&here).filter(|it| it["links"][name(2)]["state"] == "stalled")
    });
    let off = began.elapsed().as_secs();
    there.host.cable(true)?;
    members[1].node = node(&there.host, Release::default(), &there.node)?;
    members[1].agent = there.run("again.log")?;
    let outage = "app@10.20.0.2 went silent at about this time, and came back restarted after ";
    let out = until_told(&here, &[outage]);
    assert!(seconds_after(outage, &out) + 1 >= off, "{off} s in {out}");
    assert!(!out.contains("broke") && !out.contains("crashed"), "{out}");
    Ok(())
}

#[test]
fn events_name_a_member_that_leaves_the_list_and_is_killed_or_dead() -> Result<()> {
    let lab = Lab::new()?;
    let path = lab.dir().join("nodes");
    let list = |last: u8| {
        let names = Vec::from_iter((1..=last).map(name));
        fs::write(path.with_extension("new"), names.join("\n"))?;
        fs::rename(path.with_extension("new"), &path)
    };
    let start = |n: u8| -> Result<Member> {
        let place = Place::new(&lab.host(n)?, &name(n), COOKIE);
        let config = format!(
            "[topologies.web]\nstrategy = 'file'\npath = {path:?}\npolling_interval = 200\n"
        );
        fs::write(place.host.dir().join("trunkline.toml"), config)?;
        let node = node(&place.host, Release::default(), &place.node)?;
        let agent = place.run("agent.log")?;
        until_logged(&agent, "attached");
        Ok(Member { place, node, agent })
    };
    list(2)?;
    let members = [start(1)?, start(2)?];
    let here = &members[0].place;
    let until_all_logged = |what: &str, times: usize| {
        let has = |member: &Member| member.agent.count(what, &name(3)) >= times;
        wait::until(what, PATIENCE, || members.iter().all(has).then_some(()));
    };

    // As a pod does, it connects before it is ready and listed.
    let host = lab.host(3)?;
    let pod = node(&host, Release::default(), &name(3))?;
    wait::until("a mesh", PATIENCE, || is_whole(&members).then_some(()));
    pod.eval("[net_kernel:connect_node(N) || N <- ['app@10.20.0.1', 'app@10.20.0.2']]")?;
    wait::until("the records of both links", PATIENCE, || {
        let raw = here.say(&["events", "--raw"]).ok()?.out;
        let unlisted = raw.matches("nodeup app@10.20.0.3, which no source lists");
        (unlisted.count() >= 2).then_some(())
    });
    list(3)?;
    until_all_logged("connected", 1);
    list(2)?;
    until_all_logged("no longer: ", 1);
    pod.signal(Signal::KILL);
    until_told(here, &["app@10.20.0.3 left the list, and then closed"]);

    let _again = node(&host, Release::default(), &name(3))?;
    list(3)?;
    until_all_logged("3 nodes listed", 2);
    until_all_logged("connected", 2);
    host.pull_the_plug()?;
    list(2)?;
    let dropped = "app@10.20.0.3 left the list and didn't answer, so the agents ended its links";
    let out = until_told(here, &[dropped, "not back"]);
    assert!(!out.contains("disconnected from"), "{out}");
    Ok(())
}

/// The number that follows `words` in `out`.
fn seconds_after(words: &str, out: &str) -> u64 {
    let (_, rest) = out.split_once(words).unwrap();
    rest.split(' ').next().unwrap().parse().unwrap()
}

#[test]
fn events_name_a_guest_a_cut_path_and_a_crash() -> Result<()> {
    let lab = Lab::new()?;
    let releases = [
        Release::oldest(),
        Release::default(),
        Release::default(),
        Release::newest(),
    ];
    let mut members = cluster(&lab, &releases)?;
    let here = members[0].place.clone();

    // Whether `global` tears the mesh is a race between its processes.
    let laptop = lab.host(9)?;
    laptop.firewall(&["tcp flags & (syn | ack) == syn ip saddr != 127.0.0.1 ip saddr != 10.20.0.9 reject with tcp reset"])?;
    for member in &members[1..] {
        member.place.host.firewall(&[
            "ip saddr 10.20.0.9 tcp flags & (syn | ack) == syn reject with tcp reset",
        ])?;
    }
    let guest = node(&laptop, Release::default(), "me@10.20.0.9")?;
    let lost = |it: &Member| it.agent.count("connection lost", "app@");
    let losses = || members.iter().map(lost).sum::<usize>();
    let before = losses();
    // Each attempt makes a new link, also if the last one has stayed.
    let dial = "disconnect_node('app@10.20.0.1'), net_kernel:connect_node('app@10.20.0.1')";
    wait::until("a torn mesh", PATIENCE, || {
        guest.eval(dial).ok();
        wait::within(Duration::from_secs(5), || (losses() > before).then_some(()))
    });
    drop(guest);
    let came = "the visible node me@10.20.0.9, which no source lists, connected to app@10.20.0.1";
    until_told(&here, &[came, "between other nodes", "whole again after"]);
    until_settled(&members);

    let cut = &members[1];
    cut.place.host.firewall(&["ip saddr 10.20.0.3 drop"])?;
    members[2]
        .place
        .host
        .firewall(&["ip saddr 10.20.0.2 drop"])?;
    let is_silent = || {
        members
            .iter()
            .any(|it| it.agent.output().contains("net_tick_timeout"))
    };
    wait::until("a time-out", PATIENCE, || is_silent().then_some(()));
    cut.place.host.open_firewall()?;
    members[2].place.host.open_firewall()?;
    let parts = [
        "app@10.20.0.2",
        "app@10.20.0.3",
        "heard nothing",
        "`global` then cut",
        "whole again after",
    ];
    let out = until_told(&here, &parts);
    assert_eq!(out.matches("heard nothing").count(), 1, "{out}");
    until_settled(&members);

    let last = &mut members[1];
    last.node.signal(Signal::KILL);
    until_told(&here, &["app@10.20.0.2 closed its connections", "not back"]);
    last.node = node(&last.place.host, Release::default(), &name(2))?;
    until_told(
        &here,
        &["app@10.20.0.2 crashed or was stopped; restarted, and back after"],
    );

    let stream = ["-sN", "--max-time", "10", "localhost:4370/api/v1/events"];
    wait::until("the page's incidents", PATIENCE, || {
        let out = here.host.command("curl").args(stream).output().ok()?.stdout;
        let out = String::from_utf8_lossy(&out);
        let data = out.split_once("event: incidents\n")?.1.lines().next()?;
        (data.contains(came) && data.ends_with(r#""unasked":[],"incomplete":[]}"#)).then_some(())
    });
    Ok(())
}
