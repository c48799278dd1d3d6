//! Names that keep nodes apart: the agent's log, `status` and `doctor` name the same true cause.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::{Otp, epmd_on};
use trunkline_interop::{process, wait, workspace};

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const PATIENCE: Duration = Duration::from_secs(120);

fn node(host: &Host, name: &str, flags: &[&str]) -> Result<Otp> {
    let flags = [&["+S", "1"], flags].concat();
    Otp::on(host, name, COOKIE, &flags)
}

fn serve(host: &Host, node: &str, listed: &[&str]) -> Result<(Place, Agent)> {
    let place = Place::new(host, node, COOKIE);
    place.list(listed)?;
    let agent = place.run("agent.log")?;
    Ok((place, agent))
}

#[track_caller]
fn until_logged(agent: &Agent, what: &str, peer: &str) {
    let logged = wait::within(PATIENCE, || (agent.count(what, peer) > 0).then_some(()));
    assert!(logged.is_some(), "{what}: {}", agent.output());
}

/// Waits until the verb prints `text`, and returns its output. `doctor` must fail.
#[track_caller]
fn until_says(place: &Place, args: &[&str], text: &str) -> String {
    let mut last = None;
    let said = wait::within(PATIENCE, || {
        let said = last.insert(place.say(args).unwrap());
        let has_failed = args[0] != "doctor" || said.code == 1;
        (has_failed && said.out.contains(text)).then(|| said.out.clone())
    });
    said.unwrap_or_else(|| panic!("no {text:?} in {last:?}"))
}

fn add_host(host: &Host, line: &str) -> Result<()> {
    let file = format!("/etc/netns/{}/hosts", host.namespace());
    let mut file = OpenOptions::new().append(true).open(file)?;
    Ok(writeln!(file, "\n{line}")?)
}

/// Compiles the module `known_ports`, and returns its folder.
fn known_ports(lab: &Lab) -> Result<String> {
    let mut erlc = Command::new("erlc");
    erlc.args(["-Wall", "-Werror", "-o"]).arg(lab.dir());
    process::run(erlc.arg(workspace::root().join("interop/fixtures/erlang/known_ports.erl")))?;
    Ok(lab.dir().display().to_string())
}

#[test]
fn peer_name_on_two_hosts_is_reported_once_and_a_node_with_two_addresses_is_not() -> Result<()> {
    const TWICE: &str =
        "two nodes have the name app@db.test: one at 10.20.0.2, and one at 10.20.0.3";
    let lab = Lab::new()?;
    let [here, one, other] = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    add_host(&here, "10.20.0.2 db.test\n10.20.0.2 both.test")?;
    // The losses of `app` must not cost the other link.
    let flags = ["-connect_all", "false"];
    let web = node(&here, "web@10.20.0.1", &flags)?;
    let _both = node(&one, "both@both.test", &flags)?;
    let first = node(&one, "app@db.test", &flags)?;
    let listed = ["app@db.test", "both@10.20.0.2", "both@203.0.113.2"];
    let place = Place::new(&here, web.name(), COOKIE);
    place.list(&listed)?;
    let hooked = here.dir().join("hooked");
    let file = here.dir().join("trunkline.toml");
    let mut file = OpenOptions::new().append(true).open(file)?;
    writeln!(file, "[hooks]\non_change = 'cat >> {}'", hooked.display())?;
    let agent = place.run("agent.log")?;
    until_logged(&agent, "INFO connected", "app@db.test");
    until_logged(&agent, "INFO connected", "both@both.test");

    let second = node(&other, "app@db.test", &flags)?;
    let dial = "net_kernel:connect_node('web@10.20.0.1')";
    second.eval(dial)?;
    until_logged(&agent, "WARN alarm (duplicate_name)", TWICE);
    // Now the name and the link lead to the first node, so only the agent knows the second one.
    first.eval(dial)?;
    wait::until("the second loss", PATIENCE, || {
        (agent.count("wait_pending", "") >= 2).then_some(())
    });
    let said = until_says(&place, &["doctor", "--all", web.name()], TWICE);
    assert_eq!(said.matches("two nodes have").count(), 1, "{said}");
    let said = until_says(
        &place,
        &["status"],
        "but two nodes have the name app@db.test",
    );
    assert!(said.contains("alarms:\n  duplicate_name  for "), "{said}");
    let said = until_says(&place, &["events"], &format!("{TWICE}, so "));
    let mut about = said.lines().filter(|it| it.contains("app@db.test"));
    assert!(
        !about.any(|it| it.contains("crash") || it.contains("firewall")),
        "{said}"
    );

    drop(second);
    until_logged(&agent, "no longer answer with this name", "app@db.test");
    assert_eq!(agent.count("two nodes have", ""), 1, "{}", agent.output());

    let told = wait::until("the hook's recovery", PATIENCE, || {
        let told = wait::seen(std::fs::read_to_string(&hooked)).ok()?;
        told.contains("alarm over (duplicate_name)").then_some(told)
    });
    let alarm = format!(r#""text":"alarm (duplicate_name): {TWICE}"#);
    // The summary of a delivery repeats each event.
    assert_eq!(told.matches(TWICE).count(), 2, "{told}");
    assert!(told.contains(&alarm), "{told}");
    let said = place.say(&["status"])?.out;
    assert!(!said.contains("two nodes"), "{said}");

    // The node moves to the other address. Its old link is still open, so it is replaced too.
    let replaced = agent.count("wait_pending", "");
    one.cable(false)?;
    drop(first);
    let moved = node(&other, "app@db.test", &flags)?;
    moved.eval(dial)?;
    wait::until("the replaced link", PATIENCE, || {
        (agent.count("wait_pending", "") > replaced).then_some(())
    });
    one.cable(true)?;

    // One node at two addresses, as `doctor` meets it.
    add_host(&here, "203.0.113.2 both.test")?;
    let said = place.say(&["doctor", "--all", web.name()])?.out;
    assert!(
        said.contains("both@both.test") && !said.contains("two nodes"),
        "{said}"
    );

    // The agent checks a name a second after its link was replaced.
    let again = || (agent.count("two nodes have", "") > 1).then_some(());
    let again = wait::within(Duration::from_secs(4), again);
    assert!(again.is_none(), "{}", agent.output());
    Ok(())
}

#[test]
fn two_nodes_that_take_turns_are_named_whatever_their_phases() -> Result<()> {
    const TWICE: &str = "two nodes have the name app@db.test";
    let flags = ["-connect_all", "false"];
    for phase in [100, 500] {
        let lab = Lab::new()?;
        let [here, one, other] = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
        add_host(&here, "10.20.0.2 db.test")?;
        let web = node(&here, "web@10.20.0.1", &flags)?;
        let listed = node(&one, "app@db.test", &flags)?;
        let unlisted = node(&other, "app@db.test", &flags)?;
        let (_, agent) = serve(&here, web.name(), &["app@db.test"])?;
        until_logged(&agent, "INFO connected", "app@db.test");

        for (node, phase) in [(&unlisted, 0), (&listed, phase)] {
            node.eval(&format!(
                "spawn(fun Dial() ->
                     timer:sleep(3000 - (os:system_time(millisecond) - {phase}) rem 3000),
                     net_kernel:connect_node('web@10.20.0.1'),
                     Dial()
                 end)"
            ))?;
        }
        until_logged(&agent, "WARN alarm (duplicate_name)", TWICE);
    }
    Ok(())
}

#[test]
fn lost_address_is_told_from_a_frozen_node_and_from_a_nat() -> Result<()> {
    const GONE: &str = "the address 10.20.0.1 in the node's name is gone from this host";
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    // The last host never has the address in its node's name.
    let names = ["app@10.20.0.1", "app@10.20.0.2", "app@10.99.0.3"];
    let mut running = Vec::new();
    for (host, name) in hosts.iter().zip(names) {
        // The silence must outlast the 10 s of `node_silent`.
        let node = node(host, name, &["-kernel", "net_ticktime", "16"])?;
        let (place, agent) = serve(host, name, &[name])?;
        until_logged(&agent, "INFO attached", name);
        running.push((place, agent, node));
    }
    let ((place, agent, _), frozen) = running.split_first().unwrap();
    let address = |verb| hosts[0].run("ip", &["addr", verb, "10.20.0.1/24", "dev", "eth0"]);

    address("del")?;
    for (.., node) in frozen {
        node.signal(Signal::STOP);
    }
    until_logged(agent, "WARN alarm (address_gone)", GONE);
    for verb in ["status", "doctor"] {
        let said = until_says(place, &[verb], "10.20.0.1 in the node's name");
        let first = said.lines().next().unwrap();
        assert!(first.contains("the address 10.20.0.1"), "{said}");
        assert!(!said.contains("frozen") && !said.contains("swap"), "{said}");
    }

    for (_, agent, node) in frozen {
        until_logged(agent, "WARN alarm (node_silent)", node.name());
        node.signal(Signal::CONT);
        assert_eq!(agent.count("address_gone", ""), 0, "{}", agent.output());
    }

    wait::until("the attachment over loopback", PATIENCE, || {
        (agent.count("INFO attached", "") == 2).then_some(())
    });
    until_says(place, &["status"], GONE);
    address("add")?;
    until_logged(agent, "INFO alarm over (address_gone)", names[0]);
    assert_eq!(agent.count("node_silent", ""), 0, "{}", agent.output());
    Ok(())
}

#[test]
fn listed_node_with_our_own_name_stays_a_peer_and_our_other_address_does_not() -> Result<()> {
    const OWN: &str = "app@127.0.0.1";
    const TWICE: &str = "two nodes have the name app@127.0.0.1: one at this host (our own node), and one at 10.20.0.2";
    for has_same_creation in [false, true] {
        let lab = Lab::new()?;
        let (here, there) = (lab.host(1)?, lab.host(2)?);
        let folder = known_ports(&lab)?;
        let flags = ["-pa", &folder, "-epmd_module", "known_ports"];
        let flags: &[_] = if has_same_creation { &flags } else { &[] };
        let (_own, twin) = (node(&here, OWN, flags)?, node(&there, OWN, flags)?);
        add_host(&here, "10.20.0.2 twin.test")?;
        let listed = if has_same_creation {
            "app@10.20.0.2"
        } else {
            "app@twin.test"
        };
        let (place, agent) = serve(&here, OWN, &["app@10.20.0.1", listed])?;
        until_logged(&agent, TWICE, "(duplicate_name)");
        let said = until_says(&place, &["status"], "0 of 1 peers connected");
        assert!(said.contains(listed) && said.contains(TWICE), "{said}");
        until_says(&place, &["doctor", "--all"], TWICE);
        assert_eq!(agent.count("two nodes have", ""), 1, "{}", agent.output());

        drop(twin);
        let _renamed = node(&there, listed, flags)?;
        until_logged(&agent, "INFO connected", listed);
    }
    Ok(())
}

#[test]
fn stale_addresses_merge_no_clusters_and_keep_no_node_out() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?, lab.host(4)?];
    let names = [
        "app@10.20.0.1",
        "app@web-2.prod",
        "app@web-3.prod",
        "app@web-22.staging",
    ];
    let file = format!("/etc/netns/{}/hosts", hosts[0].namespace());
    let fixed = std::fs::read_to_string(&file)? + "\n10.20.0.4 web-22.staging\n";
    let resolve = |lines: &str| std::fs::write(&file, format!("{fixed}{lines}\n"));

    // One name leads to another cluster with the same cookie, and one to our own node.
    resolve("10.20.0.4 web-2.prod\n10.20.0.1 web-3.prod")?;
    let start = |(host, name)| node(host, name, &["-connect_all", "false"]);
    let nodes: Vec<_> = hosts.iter().zip(names).map(start).collect::<Result<_>>()?;
    let (place, agent) = serve(&hosts[0], names[0], &names[..3])?;
    until_logged(&agent, "list it as app@web-22.staging", names[1]);
    until_says(&place, &["status"], "0 of 1 peers connected");

    resolve("10.20.0.2 web-2.prod\n10.20.0.3 web-3.prod")?;
    until_logged(&agent, "INFO connected", names[1]);
    until_logged(&agent, "INFO connected", names[2]);
    assert_eq!(nodes[3].eval("nodes()")?, "[]");
    assert_eq!(agent.count("WARN", names[2]), 0, "{}", agent.output());
    assert_eq!(nodes[0].output().matches("REPORT").count(), 0);
    Ok(())
}

#[test]
fn other_basename_without_epmd_is_kept_apart_unless_it_is_listed() -> Result<()> {
    const FIX: &str = "correct the address in DNS or in the list; if you mean that node, list it";
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    let names = ["blue@10.20.0.1", "green@10.20.0.2", "jobs@10.20.0.3"];
    let flags = ["-start_epmd", "false", "-erl_epmd_port", "9100"];
    let start = |(host, name)| node(host, name, &flags);
    let nodes: Vec<_> = hosts.iter().zip(names).map(start).collect::<Result<_>>()?;

    let place = Place::new(&hosts[0], names[0], COOKIE);
    place.list(&[names[0], "blue@10.20.0.2", "blue@10.20.0.3", names[2]])?;
    let mut run = place.command(&["run"]);
    run.env("ERL_FLAGS", flags.join(" "));
    let agent = Agent::of(hosts[0].start(run, "agent.log")?);
    until_logged(&agent, &format!("{FIX} as {}", names[1]), "blue@10.20.0.2");
    let said = until_says(&place, &["status"], "1 of 2 peers connected");
    assert!(said.contains(FIX), "{said}");
    let reason = said.lines().find(|line| line.contains(FIX)).unwrap();
    let (_, reason) = reason.split_once("name_mismatch: ").unwrap();
    let doctor = until_says(&place, &["doctor"], FIX);
    for (line, part) in doctor.lines().zip(reason.split(" · ")).take(2) {
        assert!(line.contains(part), "{said}\n{doctor}");
    }

    assert_eq!(nodes[1].eval("nodes()")?, "[]");
    assert_eq!(agent.count("WARN", ""), 1, "{}", agent.output());
    Ok(())
}

#[test]
fn long_name_without_a_dot_is_reported() -> Result<()> {
    const FIX: &str = "a long name needs a dot";
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    epmd_on(&host)?;
    let mut erl = host.command("erl");
    erl.args([
        "+S",
        "1",
        "-noinput",
        "-name",
        "app@host-1",
        "-setcookie",
        COOKIE,
    ]);
    let _erl = host.start(erl, "erl.log")?;
    let place = Place::new(&host, "app@host-1", COOKIE);
    until_says(&place, &["doctor", "--all"], FIX);
    let (_, agent) = serve(&host, "app@host-1", &["app@host-2"])?;
    until_logged(&agent, "(name_form)", FIX);
    Ok(())
}

#[test]
fn short_names_that_are_listed_by_address_are_reported() -> Result<()> {
    const CAUSE: &str = "by an address or a full host name, but short names (-sname) are in use";
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    let own = node(&here, "app@host-1", &[])?;
    let _peer = node(&there, "app@host-2", &[])?;
    let (place, agent) = serve(&here, own.name(), &["app@10.20.0.2"])?;
    until_logged(&agent, CAUSE, "set RELEASE_DISTRIBUTION=name");
    // Only the first `doctor` has an agent.
    for place in [place, Place::new(&there, "app@host-2", COOKIE)] {
        place.list(&["app@10.20.0.1"])?;
        let said = until_says(&place, &["doctor", "--all"], CAUSE);
        assert!(
            !said.contains("with -sname") && !said.contains("no dot"),
            "{said}"
        );
    }
    Ok(())
}

#[test]
fn ipv6_flag_with_ipv4_names_is_reported() -> Result<()> {
    const FIX: &str = "make -proto_dist fit the names";
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let own = node(&host, "app@10.20.0.1", &["-proto_dist", "inet6_tcp"])?;
    let place = Place::new(&host, own.name(), COOKIE);
    until_says(
        &place,
        &["doctor", "--all"],
        "is named after an IPv4 address, but dials only IPv6",
    );
    let (_, agent) = serve(&host, own.name(), &["app@10.20.0.2"])?;
    until_logged(&agent, "app@10.20.0.2 is named after an IPv4 address", FIX);
    Ok(())
}

#[test]
fn names_that_do_not_resolve_yet_are_reported_and_join_later() -> Result<()> {
    // With `global` the joiner dials, and without it the attempt itself.
    for flags in [&[][..], &["-connect_all", "false"]] {
        let lab = Lab::new()?;
        let hosts = [lab.host(1)?, lab.host(2)?];
        let names = ["app@pod-1.test", "app@pod-2.test"];
        let mut running = Vec::new();
        for (host, name) in hosts.iter().zip(names) {
            add_host(host, &format!("{} pod-{}.test", host.private(), host.n()))?;
            running.push(node(host, name, flags)?);
        }
        let served = [
            serve(&hosts[0], names[0], &["app@10.20.0.2"])?,
            serve(&hosts[1], names[1], &["app@10.20.0.1"])?,
        ];
        for (place, agent) in &served {
            until_logged(agent, "WARN", "doesn't resolve on app@pod-");
            let said = until_says(place, &["status"], "doesn't resolve on app@pod-");
            let said = said + &agent.output();
            assert!(!said.contains("open the distribution port"), "{said}");
        }
        add_host(&hosts[0], "10.20.0.2 pod-2.test")?;
        add_host(&hosts[1], "10.20.0.1 pod-1.test")?;
        until_logged(&served[0].1, "INFO connected", names[1]);
    }
    Ok(())
}

#[test]
fn epmd_module_that_knows_the_ports_needs_no_epmd() -> Result<()> {
    let lab = Lab::new()?;
    let [here, there, third] = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    for host in [&there, &third] {
        host.firewall(&["iif != lo tcp dport 4369 drop"])?;
    }
    let folder = known_ports(&lab)?;
    let flags = ["+S", "1", "-pa", &folder, "-epmd_module", "known_ports"];
    let own = Otp::on(&here, "app@10.20.0.1", COOKIE, &flags)?;
    let peer = Otp::on(&there, "app@10.20.0.2", COOKIE, &flags)?;
    let (place, agent) = serve(&here, own.name(), &[peer.name()])?;
    until_logged(&agent, "INFO connected", peer.name());
    // Before a third node joins, the nodes test the paths between them.
    let last = Otp::on(&third, "app@10.20.0.3", COOKIE, &flags)?;
    place.list(&[peer.name(), last.name()])?;
    assert_eq!(place.say(&["reload"])?.code, 0);
    until_logged(&agent, "INFO connected", last.name());
    assert_eq!(agent.count("broken_path", ""), 0, "{}", agent.output());
    Ok(())
}
