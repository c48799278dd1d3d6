//! A sample of the reliability laboratory, mostly with agents only and with fixed bounds.
//! `cargo xtask reliability` runs all faults, and compares the agents with plain dialling. The
//! ignored tests belong to the long tier.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Event, Fault, Kind, Mesh, Outcome, Player, Source, Trial};

use crate::trials::{SOON, finish, known, names_pair, saw_name_soon, status_until, trial};

/// Enough for a broken path and others that reach both its ends.
const NODES: u8 = 5;

/// What OTP alone loses when one end of a broken path notices it first: the others and the node
/// that they drop lose each other.
const ONE_NOTICES: usize = 2 * (NODES as usize - 2);

/// The same when both ends notice it in the same moment: the others drop both.
const BOTH_NOTICE: usize = 2 * ONE_NOTICES;

/// Polls and removals that fit into a test.
const ENGINE: &str = "removal_grace = \"2s\"";
const TOPOLOGY: &str = "polling_interval = \"500ms\"";

/// The lists of the first three hosts lack the fourth.
const DEPARTED: &[(u8, u8)] = &[(1, 4), (2, 4), (3, 4)];

#[test]
fn arrival_joins_and_costs_no_link() {
    let outcome = join("arrival");
    assert!(
        saw_name_soon(&outcome) && outcome.wrongful == 0,
        "{outcome:?}"
    );
}

#[test]
fn arrival_without_agent_is_taken_in() {
    let outcome = join("arrival-without-agent");
    assert!(
        saw_name_soon(&outcome) && outcome.wrongful == 0,
        "{outcome:?}"
    );
}

#[test]
fn dead_unlisted_host_does_not_delay_its_replacement() {
    let outcome = join("dead-host");
    assert!(
        saw_name_soon(&outcome) && outcome.wrongful == 0,
        "{outcome:?}"
    );
}

#[test]
fn node_joins_while_a_member_is_frozen() {
    let outcome = join("frozen-member");
    assert_eq!(
        (outcome.still_apart, outcome.wrongful),
        (0, 0),
        "{outcome:?}"
    );
}

#[test]
fn node_joins_while_a_member_is_busy() {
    let outcome = join("busy-member");
    assert_eq!(
        (outcome.still_apart, outcome.wrongful),
        (0, 0),
        "{outcome:?}"
    );
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn node_joins_while_all_members_are_overloaded() {
    joins_before_the_fault_ends("overloaded-members");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn halves_meet_while_a_member_is_frozen() {
    joins_before_the_fault_ends("halves-with-frozen-member");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn arrival_whose_source_lists_no_node_is_taken_in() {
    let outcome = join("arrival-with-empty-list");
    assert!(
        saw_name_soon(&outcome) && outcome.wrongful == 0,
        "{outcome:?}"
    );
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn arrival_that_sets_its_cookie_at_run_time_joins() {
    let outcome = join("arrival-with-late-cookie");
    assert!(
        saw_name_soon(&outcome) && outcome.wrongful == 0,
        "{outcome:?}"
    );
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn cold_start_on_one_host_costs_no_link() {
    for player in [Player::Agents, Player::Tested, Player::Direct] {
        let mut trial = trial("cold-start-64");
        // The rule for a crowd needs 16 unread peers beside a read one. More nodes would starve the
        // other tests.
        trial.setup.nodes = 18;
        trial.setup.player = player;
        let outcome = trial.run().expect("a fleet that starts");
        assert!(
            outcome.whole.is_some() && outcome.wrongful == 0,
            "{player:?}: {outcome:?}"
        );
    }
}

/// A race decides which nodes `global` throws out, so the test counts no `nodedown`s.
#[test]
fn visitor_that_cannot_reach_an_arrival_is_not_disconnected() {
    no_agent_disconnects("visitor");
}

#[test]
fn laptop_that_redials_makes_no_agent_disconnect() {
    no_agent_disconnects("laptop");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn runner_with_a_late_path_is_not_disconnected() {
    no_agent_disconnects("late-path-to-runner");
}

#[test]
fn blip_of_an_unlisted_node_with_keep_does_not_partition_mnesia() {
    let outcome = join("blip-with-mnesia");
    assert_eq!(
        (outcome.partitioned, outcome.wrongful),
        (Some(false), 0),
        "{outcome:?}"
    );
}

#[test]
fn blip_of_a_departed_node_does_not_partition_mnesia() {
    let outcome = departure_costs_no_link(None, |mesh| {
        // The agent of host 3 learns of the database from the members.
        mesh.start_mnesia(&[1, 2, 4])?;
        mesh.blip(4)?;
        mesh.omit(DEPARTED)
    });
    assert_eq!(outcome.partitioned, Some(false), "{outcome:?}");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn departed_node_stays_when_the_own_database_cannot_be_asked() {
    departure_costs_no_link(None, |mesh| {
        (1..=3).try_for_each(|n| mesh.hide_database(n))?;
        mesh.blip(4)?;
        mesh.omit(DEPARTED)
    });
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn departed_node_that_answers_only_over_its_links_stays() {
    // A member that can't reach it relies on the one that can: a BEAM node, or a Rust node.
    for rust_member in [None, Some(1)] {
        departure_costs_no_link(rust_member, |mesh| {
            mesh.refuse_dials(1, 4)?;
            mesh.cut(&[(2, 4), (3, 4)])?;
            mesh.omit(DEPARTED)
        });
    }
}

#[test]
fn host_that_is_cut_off_does_not_drop_a_node_that_drains() {
    departure_costs_no_link(None, |mesh| {
        mesh.blip(1)?;
        mesh.omit(DEPARTED)
    });
}

#[test]
fn blip_of_a_runner_costs_no_link() {
    blip_costs_no_link("blip-of-runner");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn blip_of_another_tier_costs_no_link() {
    blip_costs_no_link("blip-of-other-tier");
}

/// To host 2 the member looks like a deleted host, so it may be dropped.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn blip_of_a_member_that_dns_lacks_costs_no_link_among_the_others() {
    let mut trial = trial("blip-of-member-not-in-dns");
    trial.fault.end = |mesh| {
        mesh.repair()?;
        mesh.until_whole(SOON);
        let is_lost = |it: &Event| it.on != 4 && matches!(it.kind, Kind::Down(1..=3, _));
        let lost = mesh.events().into_iter().filter(is_lost).count();
        assert_eq!(lost, 0, "{:?}\n{}", mesh.events(), mesh.report());
        Ok(())
    };
    finish(&trial, |_| Ok(()));
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn link_that_is_reset_returns_about_as_soon_as_with_plain_dialling() {
    let [agents, plain] = [Player::Agents, Player::DnsCluster].map(|player| {
        let mut trial = trial("link-resets");
        trial.setup.player = player;
        finish(&trial, |_| Ok(())).0
    });
    assert!(agents.apart <= plain.apart * 3 / 2, "{agents:?} {plain:?}");
}

#[test]
fn cookie_of_one_pair_is_named_and_stops_tearing_the_mesh() {
    let trial = trial("cookie-of-one-pair");
    let (outcome, (status, log)) = finish(&trial, |mesh| {
        let status = status_until(mesh, 5, |it| names_pair(it, 2, 5))?;
        // Shown if the test fails.
        println!("{:?}\n{}", mesh.events(), mesh.report());
        Ok((status, mesh.log()))
    });

    // The first dial and the first tested join each tear it, and may throw out both nodes of the
    // pair. A slow answer is no evidence, so it can cost a third tear. Plain dialling costs seven.
    assert!(outcome.wrongful <= 3 * BOTH_NOTICE, "{outcome:?}");
    assert!(names_pair(&status, 2, 5), "{status}");
    let names_cookie = |line: &str| line.contains("cookie") && names_pair(line, 2, 5);
    assert!(log.lines().any(names_cookie), "{log}");
}

#[test]
fn address_that_the_api_freed_does_not_merge_two_clusters() {
    let outcome = join("address-reused");
    assert_eq!(
        (outcome.merged, outcome.wrongful),
        (Some(false), 0),
        "{outcome:?}"
    );
}

#[test]
fn address_that_dns_freed_does_not_merge_two_clusters() {
    let outcome = join("address-reused-dns");
    assert_eq!(
        (outcome.merged, outcome.wrongful),
        (Some(false), 0),
        "{outcome:?}"
    );
}

#[test]
fn rust_member_with_a_broken_path_does_not_flap() {
    let outcome = join("rust-member");
    // OTP throws it out once, which costs 4. Each further attempt would cost as many.
    assert!(outcome.wrongful <= 8, "{outcome:?}");
}

#[test]
fn broken_path_costs_what_otp_alone_loses() {
    let outcome = run(known("broken-path"));
    assert!(outcome.wrongful <= ONE_NOTICES, "{outcome:?}");
}

#[test]
#[ignore = "repeats a scenario: cargo xtask test --all repeats"]
fn broken_path_noticed_by_both_ends_costs_what_otp_alone_loses() {
    let outcome = run(known("broken-path-noticed-together"));
    assert!(outcome.wrongful <= BOTH_NOTICE, "{outcome:?}");
}

#[test]
fn source_that_lists_half_of_the_fleet_costs_no_link() {
    costs_nothing("half-listed");
}

#[test]
fn unlisted_node_with_mnesia_keeps_its_links() {
    costs_nothing("unlisted-with-mnesia");
}

#[test]
fn on_removed_keep_keeps_an_unlisted_node() {
    costs_nothing("unlisted-and-kept");
}

/// The new host is found only by a later request to the API.
#[test]
fn replaced_host_joins_after_a_burst_limit() {
    costs_nothing("burst-limit");
}

/// Runs a fault of a small fleet at OTP's default tick time.
fn join(name: &str) -> Outcome {
    finish(&trial(name), |_| Ok(())).0
}

fn joins_before_the_fault_ends(name: &str) {
    let outcome = join(name);
    assert_eq!(
        (outcome.still_apart, outcome.wrongful),
        (0, 0),
        "{outcome:?}"
    );
}

fn no_agent_disconnects(name: &str) {
    let (outcome, disconnects) = finish(&trial(name), Mesh::disconnects);
    assert_eq!(disconnects, 0, "{outcome:?}");
}

fn blip_costs_no_link(name: &str) {
    let outcome = join(name);
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
}

/// Runs a fault of four hosts that outlasts the misses after which a draining node is dropped.
fn departure_costs_no_link(rust_member: Option<u8>, begin: fn(&mut Mesh) -> Result<()>) -> Outcome {
    let mut trial = trial("cut-off-and-unlisted");
    trial.setup.rust_member = rust_member;
    trial.fault.name = "departure";
    trial.fault.begin = begin;
    let (outcome, log) = finish(&trial, |mesh| Ok(mesh.log()));
    assert!(!log.contains(" disconnected "), "{log}");
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
    outcome
}

/// Runs a fault of the source. It costs no link.
fn costs_nothing(name: &str) {
    let mut fault = known(name);
    fault.lasts = Duration::from_secs(15);
    let outcome = run(fault);
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
}

/// Runs a fault in a small fleet.
fn run(fault: Fault) -> Outcome {
    let mut trial = Trial::new(&fault);
    trial.setup.nodes = NODES;
    if fault.source == Source::Api {
        // No path breaks, so that a busy machine must not look like one.
        trial.setup.tick = 60;
        trial.setup.topology = TOPOLOGY.to_owned();
        trial.setup.engine = format!("{ENGINE}\n{}", fault.engine);
    }
    finish(&trial, |_| Ok(())).0
}
