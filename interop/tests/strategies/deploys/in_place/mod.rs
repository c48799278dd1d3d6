//! A release restarts on its host. Its peers leave it alone until it has reached its child.

mod other_nodes;
mod site;
mod upgrade;

use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::Place;
use trunkline_interop::certificates::{self, Certificates};
use trunkline_interop::digitalocean::Trouble;
use trunkline_interop::{postgres, workspace};

use self::site::{BY_CHILD, FIXED, Site, WITH_PEER, end};
use super::COOKIE;

const POSTGRES: &str = r#"strategy: LibclusterPostgres.Strategy, config: [hostname: "10.20.0.9", channel_name: "app"]"#;

#[test]
fn node_of_a_fixed_list_joins_at_its_child() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    site.variables.push(("RELEASE_MODE", "embedded".into()));
    restart(&mut site)
}

#[test]
fn node_under_gossip_joins_at_its_child() -> Result<()> {
    restart(&mut Site::new("strategy: Cluster.Strategy.Gossip")?)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn killed_node_under_postgres_joins_at_its_child() -> Result<()> {
    let mut site = Site::new(POSTGRES)?;
    let database = site.lab.host(9)?;
    let _server = postgres::serve(&site.lab, &database)?;
    let [peer, old] = site.pair()?;
    // An agent that outlives its node withdraws the node's entry.
    site.host(2).pull_the_plug()?;
    site.host(2).cable(true)?;
    drop(old);
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn far_node_is_dialled_at_its_child_while_postgres_is_down() -> Result<()> {
    let mut site = Site::new(POSTGRES)?;
    let database = site.lab.host(9)?;
    let _server = postgres::serve(&site.lab, &database)?;
    let [peer, old] = site.pair()?;
    site.reports.until_shown(&peer, "1 of 1 peers connected");
    database.firewall(&["iifname eth0 ip protocol tcp reject with tcp reset"])?;
    end(old, Signal::TERM);
    site.lab.set_round_trip(2, Duration::from_millis(200))?;
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)?;
    site.has_dialled_without_a_test()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_with_tls_joins_at_its_child() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let authority = Certificates::new("fleet")?;
    let mut boot = |n: u8| {
        authority.issue(&n.to_string(), &format!("10.20.0.{n}"))?;
        let flags = certificates::arguments("inet_tls", &authority.mutual(&n.to_string(), "")?);
        site.variables
            .push(("ERL_FLAGS", format!("{BY_CHILD} {}", flags.join(" "))));
        site.boot(n)
    };
    let (peer, old) = (boot(1)?, boot(2)?);
    end(old, Signal::TERM);
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn far_node_joins_at_its_child() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    site.lab.set_round_trip(2, Duration::from_millis(250))?;
    restart(&mut site)
}

#[test]
fn droplet_joins_quietly_before_its_port_opens_and_again_at_its_child() -> Result<()> {
    let (mut site, _api) = Site::of_droplets(80)?;
    let peer = site.boot(1)?;
    site.hold(2, "port")?;
    let old = site.start(2)?;
    site.reports.until_whole([&peer, &old]);
    // The peer checks every 5 s.
    site.reports.stay_quiet(Duration::from_secs(6));
    site.resume(2, "port")?;
    old.until_printed("boot: the application runs");

    end(old, Signal::TERM);
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)?;
    site.reports.stay_quiet(Duration::ZERO);
    Ok(())
}

/// A refused token is not retried, so the source fails long before the far peer's dial.
#[test]
fn droplet_is_dialled_at_its_child_while_the_api_fails() -> Result<()> {
    let (mut site, api) = Site::of_droplets(80)?;
    let [peer, old] = site.pair()?;
    end(old, Signal::TERM);
    api.fault(Trouble::Status(401));
    site.lab.set_round_trip(2, Duration::from_millis(200))?;
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)?;
    site.has_dialled_without_a_test()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn wrong_port_of_a_health_check_is_in_status_and_doctor_before_the_log() -> Result<()> {
    const FAILS: &str = "fails its health check";
    let (mut site, _api) = Site::of_droplets(81)?;
    let nodes = [site.boot(1)?, site.boot(2)?];
    site.reports.until_shown(&nodes[0], FAILS);
    site.reports.stay_quiet(Duration::ZERO);
    let said = site.doctor()?;
    assert!(said.code == 1 && said.out.contains(FAILS), "{said:?}");
    nodes[0].until_printed(FAILS);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_whose_agent_starts_slowly_is_dialled_at_its_child() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let [peer, old] = site.pair()?;
    end(old, Signal::TERM);
    let agent = workspace::trunkline();
    site.wrap_agent(&format!(
        "case $* in *elixir-port*) sleep 6; esac; exec {agent:?}"
    ))?;
    // The default `await` has passed when the agent starts.
    site.variables.clear();
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_that_waits_for_a_peer_before_its_child_joins_when_its_time_is_up() -> Result<()> {
    let (mut site, _api) = Site::of_droplets(80)?;
    let [peer, old] = site.pair()?;
    end(old, Signal::TERM);
    site.first_step = "SingletonApp.Hold.until(fn -> Node.list() != [] end)";
    let new = site.start(2)?;
    site.reports.until_shown(&peer, "booting");
    assert_eq!(new.seen_at_start(), WITH_PEER);
    Ok(())
}

#[test]
fn boot_after_a_crash_is_no_partition_and_a_second_crash_ends_the_wait() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let [peer, old] = site.pair()?;
    end(old, Signal::KILL);
    let says_booting = |site: &Site| {
        let said = site.doctor().unwrap();
        assert!(
            said.code == 0 && said.out.contains(r#""booting""#),
            "{said:?}"
        );
        assert!(!said.out.contains("partitioned"), "{said:?}");
    };

    // By now the agent tries only every 5 s, so `doctor` mostly meets the new node first.
    std::thread::sleep(Duration::from_secs(8));
    let new = site.start_held(2)?;
    says_booting(&site);
    site.reports.until_shown(&peer, "booting");
    says_booting(&site);

    end(new, Signal::KILL);
    site.reports.until_shown(&peer, "not_registered");
    let _next = site.start_held(2)?;
    site.dials_at_once(&peer);
    Ok(())
}

#[test]
fn node_whose_child_would_not_wait_is_dialled_at_once() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let peer = site.boot(1)?;
    for flags in ["await 0", "agent false", "-hidden"] {
        site.reports.until_shown(&peer, "0 of 1 peers connected");
        site.variables = vec![("ERL_FLAGS", format!("{BY_CHILD} {flags}"))];
        let node = site.start_held(2)?;
        site.dials_at_once(&peer);
        end(node, Signal::KILL);
    }
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn nodes_with_await_0_that_restart_together_meet_before_the_second_child() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    site.variables = vec![("ERL_FLAGS", format!("{BY_CHILD} await 0"))];
    for node in site.pair()? {
        end(node, Signal::TERM);
    }
    let nodes = [site.start_held(1)?, site.start_held(2)?];
    site.resume(1, "boot")?;
    site.dials_at_once(&nodes[0]);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn nodes_with_agents_of_their_own_that_restart_together_meet_during_the_boot() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    site.has_child = false;
    let names = ["app@10.20.0.1", "app@10.20.0.2"];
    let mut agents = Vec::new();
    for (n, name) in (1..).zip(names) {
        let place = Place::new(site.host(n), name, COOKIE);
        place.list(&names)?;
        agents.push(place.run("agent.log")?);
        // A release's start replaces the file.
        let has_started = || place.say(&["status"]).is_ok_and(|it| it.out.contains(name));
        site.reports.until("the agent runs", has_started);
    }
    site.variables
        .push(("ERL_FLAGS", format!("{BY_CHILD} agent false")));
    for node in site.pair()? {
        end(node, Signal::TERM);
    }
    let nodes = [site.start_held(1)?, site.start_held(2)?];
    site.dials_at_once(&nodes[0]);
    Ok(())
}

fn restart(site: &mut Site) -> Result<()> {
    let [peer, old] = site.pair()?;
    end(old, Signal::TERM);
    let new = site.start_held(2)?;
    site.joins_at_its_child(&peer, &new)?;
    site.reports.stay_quiet(Duration::ZERO);
    Ok(())
}
