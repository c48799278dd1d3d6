//! Which links to dead hosts the agents end before OTP's tick does. The ignored tests belong to the
//! long tier.

use std::thread;
use std::time::Duration;

use trunkline_interop::otp::Release::Otp25;
use trunkline_interop::reliability::{Fault, Source, Trial, name};
use trunkline_interop::wait;

use crate::trials::{
    SOON, finish, known, links_ended_by_the_tick, links_ended_by_the_tick_with, trial,
};

/// Each agent gets one or two answers in this time. A departure takes three.
const FLAP: Duration = Duration::from_secs(7);

#[test]
fn dead_hosts_that_leave_the_list_are_dropped_before_the_tick() {
    assert_eq!(links_ended_by_the_tick(&trial("dead-hosts", Otp25)), 0);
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
    assert_eq!(links_ended_by_the_tick(&trial("dead-zone", Otp25)), 0);
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn dead_host_that_is_listed_is_left_to_the_tick() {
    let trial = trial("dead-and-listed-tick-10", Otp25);
    assert_eq!(links_ended_by_the_tick(&trial), 3);
}

/// Its agent can't tell this from the death of all others, so it drops them too, as libcluster
/// would.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn host_that_is_cut_off_and_lists_only_itself_loses_only_its_own_links() {
    let trial = trial("cut-off-and-unlisted", Otp25);
    let (outcome, log) = finish(&trial, |mesh| Ok(mesh.log()));
    let drops = |n| log.matches(&format!(" disconnected {}", name(n))).count();
    assert_eq!([1, 2, 3, 4].map(drops), [1, 1, 1, 3], "{log}");
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
    assert!(outcome.apart <= trial.fault.lasts + SOON, "{outcome:?}");
}
