//! A sample of the scenarios that `cargo xtask sim` plays, and some that failed once.

use std::time::Duration;

use trunkline_reconcile::Config;
use trunkline_reconcile::healing::HealingEvent;
use trunkline_sim::otp::{Otp, OtpConfig};
use trunkline_sim::{Answers, Cluster as _, Fault, Line, Rule, Scenario, Source, World, check};

use crate::sample::sample;

/// Seeds of fixed faults that `cargo xtask sim` found. Add yours.
const FOUND: [u64; 23] = [
    57, 346, 441, 1392, 1873, 2047, 3356, 3573, 4532, 4603, 4679, 4869, 4891, 5288, 5578, 6242,
    7062, 7441, 9062, 9107, 9542, 9607, 9856,
];

const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Seeds take `"auto"` and `"tested"` in turn, which halves the time of a sample.
fn in_turn(scenario: Scenario) -> Scenario {
    let rule = Rule::JOINS[scenario.seed as usize % Rule::JOINS.len()];
    Scenario { rule, ..scenario }
}

#[track_caller]
fn holds(scenario: &Scenario) {
    let outcome = check(scenario);
    assert_eq!(outcome.wrong, [""; 0], "{scenario:#?}");
    let excess = outcome.excess(scenario);
    assert!(
        excess.is_none_or(|it| it.is_allowed()),
        "{excess:?}: {scenario:#?}"
    );
}

#[test]
fn one_fault_costs_no_more_links_than_without_agents() {
    for scenario in (0..sample(60)).map(Scenario::simple).map(in_turn) {
        // `"auto"` keeps at most one node out, so it dials across several broken paths.
        let is_several = matches!(&scenario.faults[0].fault, Fault::Broken(it) if it.len() > 1);
        if is_several && scenario.rule == Rule::Auto {
            holds(&scenario);
            continue;
        }
        let outcome = check(&scenario);
        assert_eq!(outcome.wrong, [""; 0], "{scenario:#?}");
        assert!(outcome.is_free(), "{scenario:#?}");
    }
}

#[test]
fn several_faults_at_once_heal() {
    (0..sample(60))
        .map(Scenario::random)
        .map(in_turn)
        .for_each(|scenario| holds(&scenario));
}

#[test]
fn found_seeds_cost_no_more_links_than_plain_dialling() {
    for scenario in FOUND.map(Scenario::random) {
        for rule in Rule::JOINS {
            holds(&Scenario {
                rule,
                ..scenario.clone()
            });
        }
    }
}

#[test]
fn redialling_agents_tear_a_mesh_with_one_broken_pair_again_and_again() {
    let fault = Fault::Broken(vec![(1, 2)]);
    let mut scenario = Scenario::of(8, fault, secs(300), 1);
    for rule in Rule::JOINS {
        scenario.rule = rule;
        assert!(check(&scenario).is_free(), "{rule:?}");
    }
    scenario.rule = Rule::Redial;
    let outcome = check(&scenario);
    assert!(outcome.losses > 3 * outcome.losses_alone);
}

/// At most one node is kept out, so the nodes dial across both paths again and again.
#[test]
fn two_lasting_broken_paths_are_reported_without_gaps() {
    let pairs = [(0, 1), (2, 3)];
    for seed in 0..4 {
        let mut otp = OtpConfig::new(6);
        otp.ticktime = secs(8);
        let mut world = World::new(otp, Config::default(), Rule::Auto, seed);
        world.run(world.now() + secs(40));
        world.begin(&Fault::Broken(pairs.into()));
        world.run(world.now() + secs(40));
        for _ in 0..480 {
            world.run(world.now() + Duration::from_millis(250));
            for (one, other) in pairs {
                let path = world.path(one, other);
                let silent = (0..6).filter(|node| !world.broken(*node).contains(&path));
                let (silent, at) = (Vec::from_iter(silent), world.now());
                assert_eq!(silent, [0; 0], "seed {seed}: {path} at {at:?}");
            }
        }
        for said in world.take_said() {
            let is_mended = matches!(said.line, Line::Healing(HealingEvent::Mended(_)));
            assert!(!is_mended, "seed {seed}: {said:?}");
        }
    }
}

#[test]
fn log_lines_grow_with_changes_and_not_with_time() {
    let answers = [
        Answers::Error,
        Answers::Empty,
        Answers::WithDead,
        Answers::Without(vec![3]),
    ];
    let faults = [
        Fault::Partition(vec![0, 1, 2]),
        Fault::Broken(vec![(1, 2)]),
        Fault::Loss(1, 2),
        Fault::Guard(1, 2),
        Fault::Restart(4),
        Fault::Freeze(4),
    ];
    for fault in faults.into_iter().chain(answers.map(Fault::Source)) {
        let mut world = World::new(OtpConfig::new(6), Config::default(), Rule::Auto, 1);
        world.run(world.now() + secs(120));
        world.begin(&fault);
        world.run(world.now() + secs(600));
        assert!(!world.take_said().is_empty(), "{fault:?} is logged");
        world.run(world.now() + secs(3600));
        let said = world.take_said();
        assert!(said.is_empty(), "{fault:?}: {}", said[0].line);
    }
}

#[test]
fn two_nodes_find_each_other() {
    holds(&Scenario::of(2, Fault::Restart(1), secs(20), 1));
}

/// Two nodes that can't connect must not take in the third one at the same time.
#[test]
fn three_nodes_with_a_lossy_path_settle() {
    for seed in 0..20 {
        holds(&Scenario::of(3, Fault::Loss(0, 1), secs(200), seed));
    }
}

/// Some nodes have lost each other, others haven't noticed yet. What agents join meanwhile may be
/// torn again.
#[test]
fn partition_that_ends_while_nodes_notice_it_heals() {
    for seed in 0..sample(20) {
        let side = Fault::Partition(vec![0, 3, 4, 5, 7]);
        let outcome = check(&Scenario::of(8, side, secs(50), seed));
        assert!(outcome.whole_after.is_some(), "seed {seed}");
    }
}

/// Two nodes keep their link but couldn't make it again. The first node sees that, and the next one
/// acts.
#[test]
fn firewall_that_spares_old_links_keeps_no_other_node_out() {
    let mut world = World::new(OtpConfig::new(8), Config::default(), Rule::Auto, 1);
    world.run(world.now() + secs(60));
    world.begin(&Fault::Guard(0, 1));
    world.begin(&Fault::Guard(1, 0));
    world.begin(&Fault::Restart(5));
    world.run(world.now() + secs(5));
    world.end(&Fault::Restart(5));
    let whole_after = world.run_until_whole(secs(60));
    assert!(
        whole_after.is_some_and(|after| after < secs(15)),
        "{whole_after:?}"
    );
}

#[test]
fn fleet_of_two_keeps_its_link_whatever_the_source_lists() {
    let without = Fault::Source(Answers::Without(vec![1]));
    holds(&Scenario::of(2, without, secs(120), 1));
}

#[test]
fn source_that_lists_half_of_the_fleet_costs_no_link() {
    let half = Fault::Source(Answers::Without(vec![4, 5, 6, 7]));
    holds(&Scenario::of(8, half, secs(120), 1));
}

/// A cold start of 300 nodes, and agents that start beside 1,000 connected ones.
#[test]
#[ignore = "takes seconds with --release, and minutes without: cargo xtask sim runs it"]
fn large_fleets_take_a_restarted_node_back() {
    let start = |otp| {
        let mut world = World::beside(otp, Config::default(), Rule::Auto, Source::Api, 1);
        world.ask_every(secs(60));
        world
    };
    let cold = start(Otp::new(OtpConfig::new(300), 1));
    let meshed = start(Otp::new(OtpConfig::new(1000), 1).meshed());
    for mut world in [cold, meshed] {
        assert!(world.run_until_whole(secs(60)).is_some());
        world.run(world.now() + secs(10));
        world.begin(&Fault::Restart(4));
        world.run(world.now() + secs(5));
        world.end(&Fault::Restart(4));
        assert!(world.run_until_whole(secs(60)).is_some());
    }
}
