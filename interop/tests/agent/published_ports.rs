//! A node that answers at its host's address and calls itself by a bridge address, among many dead
//! peers.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const PATIENCE: Duration = Duration::from_secs(120);
const LISTED: &str = "app@10.20.0.2";
const CAUSE: &str = "the node behind the published ports of 10.20.0.2 calls itself app@172.17.0.2";
const FIX: &str = "name that node after its host's address";
const DEAD: usize = 100;

fn until(agent: &Agent, holds: impl Fn() -> bool) {
    let held = wait::within(PATIENCE, || holds().then_some(()));
    assert!(held.is_some(), "{}", agent.output());
}

#[test]
fn bridge_address_is_named_and_dead_peers_are_counted() -> Result<()> {
    let lab = Lab::new()?;
    let (here, there, twin) = (lab.host(1)?, lab.host(2)?, lab.host(3)?);
    // Our own node is in the second container of its host.
    here.add_addresses([[172, 17, 0, 3].into()])?;
    let start = |host, name| Otp::on(host, name, COOKIE, &["+S", "1"]);
    let own = start(&here, "app@172.17.0.3")?;
    let _twin = start(&twin, "app@172.17.0.3")?;
    let peer = start(&there, "app@172.17.0.2")?;
    let dead: Vec<_> = (0..DEAD).map(|n| format!("dead{n}@10.20.0.3")).collect();
    let mut list = vec![own.name(), LISTED, "app@10.20.0.3"];
    list.extend(dead.iter().map(String::as_str));
    let place = Place::new(&here, own.name(), COOKIE);
    place.list(&list)?;
    place.shorten_waits()?;
    let agent = place.run("agent.log")?;

    until(&agent, || agent.count(CAUSE, FIX) == 1);
    until(&agent, || {
        agent.codes("app@10.20.0.3") == ["duplicate_name"]
    });
    for args in [&["status"][..], &["doctor", "--all"], &["ping", LISTED]] {
        let said = place.say(args)?.out;
        assert!(said.contains(CAUSE) || args[0] == "ping", "{said}");
        assert!(said.contains(FIX) && !said.contains("4369 (ERL"), "{said}");
    }

    until(&agent, || agent.peers_with("(not_registered)") >= DEAD);
    let lines = agent.count("(not_registered)", "");
    assert!((11..DEAD / 2).contains(&lines), "{}", agent.output());

    drop(peer);
    let _corrected = start(&there, LISTED)?;
    until(&agent, || agent.count("INFO connected", LISTED) == 1);
    Ok(())
}

#[test]
fn address_in_the_name_that_no_peer_reaches_comes_before_the_firewall() -> Result<()> {
    const CAUSE: &str = "is listed at 10.20.0.2, and calls itself app@192.168.7.2";
    const FIX: &str = "name that node after 10.20.0.2 (RELEASE_NODE), or open 192.168.7.2";
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    let own = Otp::on(&here, "app@10.20.0.1", COOKIE, &[])?;
    let _peer = Otp::on(&there, "app@192.168.7.2", COOKIE, &[])?;
    let place = Place::new(&here, own.name(), COOKIE);
    place.list(&[own.name(), LISTED])?;

    let agent = place.run("agent.log")?;
    until(&agent, || agent.count(CAUSE, FIX) == 1);
    for args in [&["status"][..], &["doctor", "--json"]] {
        let said = place.say(args)?.out;
        assert!(said.contains(CAUSE) && said.contains(FIX), "{said}");
    }
    Ok(())
}
