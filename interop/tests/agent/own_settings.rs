//! `exec` and `run` attach to a node whose address or cookie differs from what they can read.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const BEYOND_ASCII: &str = "tQ4§mZ8£pL2xW7vB9nC3kD6ä";
const PATIENCE: Duration = Duration::from_secs(120);

#[track_caller]
fn attaches(agent: &Agent) {
    let attached = wait::within(PATIENCE, || {
        agent
            .lines()
            .into_iter()
            .find(|it| it.starts_with("INFO attached · "))
    });
    assert!(attached.is_some(), "{}", agent.output());
}

#[test]
fn run_finds_a_node_on_the_private_address_whose_name_leads_to_loopback() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    host.add_to_hosts("127.0.1.1 web1.lan.test\n")?;
    let flags = ["-kernel", "inet_dist_use_interface", "{10,20,0,1}"];
    let node = Otp::on(&host, "app@web1.lan.test", COOKIE, &flags)?;
    let place = Place::new(&host, node.name(), COOKIE);
    place.list(&[node.name()])?;
    let agent = place.run("agent.log")?;
    attaches(&agent);
    assert!(node.eval("nodes(hidden)")?.contains("rem-trunkline-app@"));
    Ok(())
}

#[test]
fn exec_finds_an_epmd_that_leaves_out_the_address_of_the_name() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    host.add_to_hosts("127.0.1.1 web1.lan.test\n")?;
    let name = "app@web1.lan.test";
    let place = Place::new(&host, name, COOKIE);
    place.list(&[name])?;
    let mut exec = place.command(&["exec", "--", "erl", "-noinput", "-name", name]);
    exec.args(["-setcookie", COOKIE])
        .env("ERL_EPMD_ADDRESS", "10.20.0.1");
    attaches(&Agent::of(host.start(exec, "agent.log")?));
    Ok(())
}

#[test]
fn exec_skips_a_silent_listener_on_the_fixed_port_of_another_interface() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    host.add_to_hosts("127.0.1.1 web1.lan.test\n")?;
    let other = Otp::on(&host, "other@10.20.0.1", COOKIE, &[])?;
    other.eval("{ok, S} = gen_tcp:listen(9100, [{ip, {127,0,0,1}}, {backlog, 128}]), gen_tcp:controlling_process(S, spawn(timer, sleep, [infinity]))")?;
    let name = "app@web1.lan.test";
    let place = Place::new(&host, name, COOKIE);
    place.list(&[name])?;
    let mut exec = place.command(&["exec", "--", "erl", "-noinput", "-name", name]);
    exec.args(["-setcookie", COOKIE, "-erl_epmd_port", "9100"])
        .args(["-kernel", "inet_dist_use_interface", "{10,20,0,1}"]);
    attaches(&Agent::of(host.start(exec, "agent.log")?));
    Ok(())
}

/// The flags override the locale. A node that digests the given bytes refuses nothing.
#[test]
fn exec_and_commands_offer_the_form_of_the_cookie_that_the_node_digests() -> Result<()> {
    let lab = Lab::new()?;
    let cases = [
        (BEYOND_ASCII, "C.UTF-8", "+fna", true),
        (BEYOND_ASCII, "C", "+fna", false),
        (BEYOND_ASCII, "C.UTF-8", "+fnl", false),
        (BEYOND_ASCII, "xx_XX.UTF-8", "+fna", false),
        (BEYOND_ASCII, "C", "+fnu", true),
        ("tQ4€mZ8£pL2xW7vB9nC3kD6ä", "C", "+fna", false),
    ];
    for (n, (cookie, locale, flag, decodes)) in (1..).zip(cases) {
        let host = lab.host(n)?;
        let name = format!("app@{}", host.private());
        let place = Place::new(&host, &name, cookie);
        place.list(&[&name])?;
        let script = format!("exec erl {flag} -noinput -name {name} -setcookie $RELEASE_COOKIE");
        let mut exec = place.command(&["exec", "--", "sh", "-c", &script]);
        exec.env("LC_ALL", locale);
        let agent = Agent::of(host.start(exec, "agent.log")?);
        attaches(&agent);
        assert_eq!(place.ping(&name)?.code, "pong", "{locale} {flag}");

        let log = agent.output();
        assert!(decodes || !log.contains("Invalid challenge reply"), "{log}");
        assert!(
            !log.contains("has changed") && !log.contains("tQ4"),
            "{log}"
        );
    }
    Ok(())
}

#[test]
fn change_from_a_cookie_beyond_ascii_keeps_one_cluster() -> Result<()> {
    let lab = Lab::new()?;
    let cases = [["+fnu", "+fnu"], ["+fnl", "+fnl"], ["+fnl", "+fnu"]];
    for (n, [old_flag, new_flag]) in (1..).zip(cases) {
        let hosts = [lab.host(2 * n)?, lab.host(2 * n + 1)?];
        let names = hosts.each_ref().map(|it| format!("app@{}", it.private()));
        let start = |n: usize, flag: &str, cookie: &str, config: &str| -> Result<_> {
            let place = Place::new(&hosts[n], &names[n], cookie);
            fs::write(hosts[n].dir().join("trunkline.toml"), config)?;
            let name = &names[n];
            let script =
                format!("exec erl {flag} -noinput -name {name} -setcookie $RELEASE_COOKIE");
            let mut exec = place.command(&["exec", "--", "sh", "-c", &script]);
            exec.env("OLD_COOKIE", BEYOND_ASCII);
            let agent = Agent::of(hosts[n].start(exec, "agent.log")?);
            attaches(&agent);
            Ok((place, agent))
        };
        let list = format!("[topologies.fixed]\nstrategy = 'epmd'\nhosts = {names:?}\n");
        let _old = start(0, old_flag, BEYOND_ASCII, &list)?;
        let both = "[node]\ncookie = [{ env = 'RELEASE_COOKIE' }, { env = 'OLD_COOKIE' }]\n";
        let (place, agent) = start(1, new_flag, COOKIE, &format!("{both}{list}"))?;
        let joined = wait::within(PATIENCE, || {
            (agent.count("connected", &names[0]) > 0).then_some(())
        });
        assert!(
            joined.is_some(),
            "{old_flag} {new_flag}: {}",
            agent.output()
        );

        let mut doctor = place.command(&["doctor", "--timeout=60s"]);
        let said = doctor.env("OLD_COOKIE", BEYOND_ASCII).output()?;
        let said = String::from_utf8_lossy(&said.stdout);
        assert!(
            said.contains("old cookie") && !said.contains("neither"),
            "{said}"
        );
    }
    Ok(())
}
