//! Which links to dead hosts the agents end before OTP's tick does. The ignored tests belong to the
//! long tier.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::process::read_lossy;
use trunkline_interop::reliability::{Fault, Player, Setup, Source, Transport, Trial, name};
use trunkline_interop::{wait, workspace};

use crate::drops::{Reason, Watched};
use crate::trials::{
    SOON, finish, known, links_ended_by_the_tick, links_ended_by_the_tick_with, trial,
};

/// Each agent gets one or two answers in this time.
const FLAP: Duration = Duration::from_secs(7);

/// TCP repeats a packet after 3 and 6 s. A host that returns right after its drop does so between
/// these times, at which `global` may be wrong afterwards.
const DEAD_AFTER: Duration = Duration::from_secs(4);

/// One poll, and twice the misses after which an unlisted node is dropped.
pub(crate) const UNLISTED_AND_DUE: Duration = Duration::from_secs(9);

#[test]
fn deleted_host_is_dropped_and_every_member_says_why() -> Result<()> {
    deleted_host_is_dropped(hosts(4))
}

#[test]
fn listed_host_is_dropped_after_dead_after_and_every_member_says_why() -> Result<()> {
    let mut fleet = Watched::start(with_dead_after(hosts(4), DEAD_AFTER))?;

    fleet.mesh.crash_host(4)?;
    let silence = fleet.until_dropped(4, Reason::DeadAfter, &[1, 2, 3]);
    assert!(silence >= DEAD_AFTER, "{silence:?}");
    fleet.until_warned(4, Reason::DeadAfter, &[1, 2, 3]);
    fleet.until_told_once(2, 4, Reason::DeadAfter, "not back");
    let file = format!(".local/state/trunkline/events-{}.jsonl", name(2));
    let keys = format!(
        r#""dropped":{{"node":"{}","listed":true,"silent_ms":"#,
        name(4)
    );
    wait::until("the keys of the drop", SOON, || {
        read_lossy(&fleet.mesh.host(2).dir().join(&file)).find(&keys)
    });

    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

#[test]
fn dropped_host_returns_and_costs_the_others_no_link() -> Result<()> {
    dropped_host_returns(hosts(4))
}

#[test]
fn frozen_unlisted_node_stays_also_behind_a_firewall() -> Result<()> {
    frozen_unlisted_nodes_stay(hosts(4))
}

/// Only the judge's list lacks the dead host, so no other member has a reason to drop it.
#[test]
fn rust_member_is_judge_and_witness_of_a_drop() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        rust_member: Some(1),
        ..hosts(4)
    })?;

    fleet.mesh.crash_host(4)?;
    fleet.mesh.omit(&[(1, 4)])?;
    fleet.until_dropped(4, Reason::Unlisted, &[1, 2, 3]);
    fleet.until_warned(4, Reason::Unlisted, &[2, 3]);

    // No drop happens without a witness, and the Rust member is the only one left.
    fleet.mesh.crash_host(3)?;
    fleet.mesh.omit(&[(1, 4), (2, 3)])?;
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    fleet.until_warned(3, Reason::Unlisted, &[1]);

    fleet.assert_no_link_lost_among(&[1, 2]);
    Ok(())
}

#[test]
fn dead_hosts_that_leave_the_list_are_dropped_before_the_tick() {
    assert_eq!(links_ended_by_the_tick(&trial("dead-hosts")), 0);
}

#[test]
fn last_survivor_drops_both_dead_hosts_before_the_tick() {
    let trial = Trial::new(&Fault {
        nodes: 3,
        ..known("dead-hosts")
    });
    assert_eq!(links_ended_by_the_tick(&trial), 0);
}

#[test]
fn dead_host_is_dropped_before_the_tick_after_a_readiness_flap_under_dns() {
    let trial = Trial::new(&Fault {
        name: "flap-and-dead-host",
        nodes: 4,
        source: Source::Dns,
        begin: |mesh| {
            mesh.list_only(|n| n != 2)?;
            thread::sleep(FLAP);
            mesh.list_only(|_| true)?;
            thread::sleep(FLAP);
            mesh.lose_host(4)
        },
        ..known("dead-hosts")
    });

    let dead = name(4);
    let warning =
        format!("WARN connection lost: disconnect · {dead} · dropped: it has left the list");
    let by_tick = links_ended_by_the_tick_with(&trial, |mesh| {
        let found = wait::within(SOON, || mesh.log().find(&warning));
        assert!(found.is_some(), "{}", mesh.log());
    });
    assert_eq!(by_tick, 0);
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dead_zone_with_the_agent_that_asks_is_dropped_before_the_tick() {
    assert_eq!(links_ended_by_the_tick(&trial("dead-zone")), 0);
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dead_host_that_is_listed_is_left_to_the_tick() {
    let trial = trial("dead-and-listed-tick-10");
    assert_eq!(links_ended_by_the_tick(&trial), 3);
}

#[test]
#[ignore = "a repeat: cargo xtask test --all repeats"]
fn watch_keeps_its_rules_over_tcp() -> Result<()> {
    watch_keeps_its_rules(Transport::Tcp)
}

/// The way from a TLS link to its socket depends on the release.
#[test]
#[ignore = "a repeat: cargo xtask test --all repeats"]
fn watch_keeps_its_rules_over_tls() -> Result<()> {
    watch_keeps_its_rules(Transport::Tls)
}

#[test]
#[ignore = "a repeat: cargo xtask test --all repeats"]
fn watch_keeps_its_rules_over_ipv6() -> Result<()> {
    watch_keeps_its_rules(Transport::Ipv6)
}

#[test]
#[ignore = "a repeat: cargo xtask test --all repeats"]
fn watch_keeps_its_rules_without_epmd() -> Result<()> {
    watch_keeps_its_rules(Transport::NoEpmd)
}

/// Hosts 2 and 4 have the old agent. Each kind judges once, with the Rust member as a witness.
#[test]
#[ignore = "builds an old agent: cargo xtask test --all repeats"]
fn fleet_with_agents_of_the_last_release_drops_a_host_and_takes_it_back() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        other_agent: Some(workspace::old_trunkline(trunkline_released::RELEASE)?),
        rust_member: Some(3),
        ..hosts(5)
    })?;

    fleet.cut_off(4)?;
    fleet.mesh.omit(&[(1, 4)])?;
    fleet.until_dropped(4, Reason::Unlisted, &[1, 2, 3, 5]);
    fleet.mesh.omit(&[])?;
    fleet.take_back(4)?;
    for on in [1, 2] {
        fleet.until_told_once(on, 4, Reason::Unlisted, "back after");
    }
    fleet.assert_no_link_lost_among(&[1, 2, 3, 5]);

    fleet.mesh.shut_down(1)?;
    fleet.mesh.shut_down(4)?;
    fleet.mesh.crash_host(5)?;
    fleet.mesh.omit(&[(2, 5)])?;
    fleet.until_dropped(5, Reason::Unlisted, &[2, 3]);
    fleet.assert_no_link_lost_among(&[2, 3]);
    Ok(())
}

/// Twenty agents run `knock.erl` 1,800 times a second here, which fills two cores. A late knock
/// is no miss. So this fails with debug agents, or when that program gets more expensive.
#[test]
#[ignore = "a large fleet: cargo xtask test --all repeats"]
fn ten_of_thirty_nodes_stay_while_they_drain_and_are_dropped_when_they_vanish() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        agent: Some(workspace::optimized()),
        ..hosts(30)
    })?;
    let all = Vec::from_iter(1..=30);
    let (staying, draining) = all.split_at(20);

    fleet.mesh.list_only(|n| staying.contains(&n))?;
    fleet.keeps_all_links(UNLISTED_AND_DUE * 2);

    for n in draining {
        fleet.mesh.crash_host(*n)?;
    }
    for n in draining {
        fleet.until_dropped(*n, Reason::Unlisted, staying);
    }
    fleet.assert_no_link_lost_among(staying);
    Ok(())
}

#[test]
#[ignore = "a large fleet: cargo xtask test --all repeats"]
fn cold_starts_of_64_lose_no_link_with_and_without_dead_after() -> Result<()> {
    let mut trial = trial("cold-start-64");
    trial.setup.agent = Some(workspace::optimized());
    for player in [Player::Agents, Player::DeadAfter].repeat(5) {
        trial.setup.player = player;
        let outcome = trial.run()?;
        println!("{trial}: {outcome:?}");
        assert!(outcome.wrongful == 0 && outcome.whole.is_some());
    }
    Ok(())
}

/// Its own list keeps the dead host, so only the others' request can end its link.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn frozen_member_carries_out_a_drop_when_it_wakes() -> Result<()> {
    let mut fleet = drop_beside_a_frozen_member()?;

    fleet.mesh.thaw(3);
    fleet.until_dropped(4, Reason::Unlisted, &[3]);
    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

/// The host has booted again meanwhile, so it resets the old link.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn frozen_member_that_wakes_does_not_drop_a_host_that_is_back() -> Result<()> {
    let mut fleet = drop_beside_a_frozen_member()?;

    fleet.mesh.omit(&[])?;
    fleet.mesh.reboot(4)?;
    fleet.mesh.thaw(3);

    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    let log = fleet.mesh.log_of(3);
    assert!(!log.contains(" disconnected "), "{log}");
    Ok(())
}

/// The host is back after 8 s, and TCP repeats its packets only after 12 s. Until then only a new
/// connection shows that it lives.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn host_that_is_back_before_the_next_retransmission_stays() -> Result<()> {
    let (blip, dead_after) = (Duration::from_secs(8), Duration::from_secs(11));
    let mut fleet = Watched::start(with_dead_after(hosts(4), dead_after))?;

    fleet.mesh.blip(4)?;
    thread::sleep(blip);
    fleet.mesh.repair()?;
    fleet.keeps_all_links(dead_after);
    Ok(())
}

/// Its agent can't tell this from the death of all others, so it drops them too, as libcluster
/// would.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn host_that_is_cut_off_and_lists_only_itself_loses_only_its_own_links() {
    let trial = trial("cut-off-and-unlisted");
    let (outcome, log) = finish(&trial, |mesh| Ok(mesh.log()));
    let drops = |n| log.matches(&format!(" disconnected {}", name(n))).count();
    assert_eq!([1, 2, 3, 4].map(drops), [1, 1, 1, 3], "{log}");
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
    assert!(outcome.apart <= trial.fault.lasts + SOON, "{outcome:?}");
}

fn watch_keeps_its_rules(transport: Transport) -> Result<()> {
    let setup = Setup {
        transport,
        ..hosts(4)
    };
    deleted_host_is_dropped(setup.clone())?;
    dropped_host_returns(setup.clone())?;
    frozen_unlisted_nodes_stay(setup)
}

fn deleted_host_is_dropped(setup: Setup) -> Result<()> {
    let mut fleet = Watched::start(setup)?;

    fleet.mesh.lose_host(4)?;
    fleet.until_dropped(4, Reason::Unlisted, &[1, 2, 3]);
    fleet.until_told_once(1, 4, Reason::Unlisted, "not back");

    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

fn dropped_host_returns(setup: Setup) -> Result<()> {
    let mut fleet = Watched::start(with_dead_after(setup, DEAD_AFTER))?;

    fleet.cut_off(4)?;
    fleet.until_dropped(4, Reason::DeadAfter, &[1, 2, 3]);
    fleet.take_back(4)?;

    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    for on in [1, 4] {
        fleet.until_told_once(on, 4, Reason::DeadAfter, "back after");
    }
    Ok(())
}

/// Host 4 admits no new connection, so only the acknowledgements on its links show that it lives.
pub(crate) fn frozen_unlisted_nodes_stay(setup: Setup) -> Result<()> {
    let mut fleet = Watched::start(setup)?;

    (1..=3).try_for_each(|from| fleet.mesh.refuse_dials(from, 4))?;
    fleet.mesh.freeze(3);
    fleet.mesh.freeze(4);
    fleet.mesh.omit(&[(1, 3), (1, 4), (2, 3), (2, 4)])?;
    fleet.keeps_all_links(UNLISTED_AND_DUE);

    // An agent that was paused suspects a drop, and must find none.
    fleet.mesh.thaw(3);
    fleet.mesh.thaw(4);
    fleet.assert_no_link_lost_among(&[1, 2, 3, 4]);
    Ok(())
}

/// Hosts 1 and 2 have dropped host 4, while host 3 is frozen.
fn drop_beside_a_frozen_member() -> Result<Watched> {
    let mut fleet = Watched::start(hosts(4))?;
    fleet.mesh.freeze(3);
    fleet.mesh.crash_host(4)?;
    fleet.mesh.omit(&[(1, 4), (2, 4)])?;
    fleet.until_dropped(4, Reason::Unlisted, &[1, 2]);
    Ok(fleet)
}

/// Agents with their defaults, at OTP's default tick time, with a file as their source.
pub(crate) fn hosts(nodes: u8) -> Setup {
    Setup {
        nodes,
        ..trial("dead-hosts").setup
    }
}

pub(crate) fn with_dead_after(setup: Setup, dead_after: Duration) -> Setup {
    Setup {
        player: Player::DeadAfter,
        dead_after,
        ..setup
    }
}
