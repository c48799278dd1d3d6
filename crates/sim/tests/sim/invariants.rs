//! Each check of the invariants can fire. The joiners get false inputs, and so break one rule.

use std::collections::BTreeSet;
use std::time::Duration;

use trunkline_reconcile::healing::joiner::{Input, Mode, Outcome};
use trunkline_reconcile::{Config, OnRemoved};
use trunkline_sim::otp::{Otp, OtpConfig};
use trunkline_sim::{Answers, Cluster as _, Fault, Rule, Source, World};

/// Six connected nodes that notice a silent link after `ticktime` seconds.
fn six(ticktime: u64, config: Config, rule: Rule, source: Source) -> World {
    let mut otp = OtpConfig::new(6);
    otp.ticktime = Duration::from_secs(ticktime);
    World::beside(Otp::new(otp, 1), config, rule, source, 1)
}

/// Plays the faults with true inputs, which breaks no rule, and with false ones, which breaks this
/// one.
#[track_caller]
fn fires(world: &World, faults: &[Fault], lie: fn(Input) -> Input, breach: &str) {
    let play = |mut world: World| {
        world.run(world.now() + Duration::from_secs(40));
        for fault in faults {
            world.begin(fault);
        }
        world.run(world.now() + Duration::from_secs(90));
        world.breaches().to_vec()
    };
    assert_eq!(play(world.clone()), [""; 0]);
    let mut world = world.clone();
    world.falsify_inputs(lie);
    let breaches = play(world);
    assert!(
        breaches.iter().any(|it| it.contains(breach)),
        "{breaches:#?}"
    );
}

fn unlisted(node: usize) -> Fault {
    Fault::Source(Answers::Without(vec![node]))
}

/// Tests that pass are reported as failed.
#[test]
fn dial_withheld_without_evidence_is_a_breach() {
    let lie = |input| match input {
        Input::Done(job, Outcome::Reached(Some(_))) => {
            Input::Done(job, Outcome::Reached(Some(BTreeSet::new())))
        }
        other => other,
    };
    let world = six(8, Config::default(), Rule::Tested, Source::Api);
    fires(&world, &[], lie, "without evidence");
}

#[test]
fn two_peers_kept_out_under_auto_are_a_breach() {
    let lie = |input| match input {
        Input::Mode(_) => Input::Mode(Mode::Tested),
        other => other,
    };
    let world = six(8, Config::default(), Rule::Auto, Source::Api);
    let broken = Fault::Broken(vec![(0, 1), (2, 3)]);
    fires(&world, &[broken], lie, "keeps 2 peers out");
}

/// The joiner never learns that a dial has failed, and so starts no other.
#[test]
fn queue_that_stands_still_is_a_breach() {
    let lie = |input| match input {
        Input::Ended(_) => Input::Timeout,
        other => other,
    };
    let mut world = six(8, Config::default(), Rule::Auto, Source::Api);
    (1..6).for_each(|node| world.begin(&Fault::Handshake(0, node)));
    fires(&world, &[], lie, "no queued dial");
}

/// Every node that the last answer lacks has departed.
fn departs_at_once(input: Input) -> Input {
    let Input::Listed(mut listing) = input else {
        return input;
    };
    listing.departed.extend(listing.missing.clone());
    Input::Listed(listing)
}

#[test]
fn drop_with_on_removed_keep_is_a_breach() {
    let config = Config {
        on_removed: OnRemoved::KeepAll,
        ..Config::default()
    };
    let world = six(60, config, Rule::Auto, Source::Api);
    fires(
        &world,
        &[Fault::PowerLoss(5)],
        departs_at_once,
        "should keep",
    );
}

/// Node 4 is missing from DNS for a while and returns. Then the host of node 5 dies.
#[test]
fn drop_while_dns_is_distrusted_is_a_breach() {
    let mut world = six(60, Config::default(), Rule::Auto, Source::Dns);
    world.run(world.now() + Duration::from_secs(10));
    world.begin(&unlisted(4));
    world.run(world.now() + Duration::from_secs(20));
    world.end(&unlisted(4));
    let faults = [Fault::PowerLoss(5)];
    fires(&world, &faults, departs_at_once, "has not just departed");
}

/// Only the path from node 0 is broken.
#[test]
fn drop_of_a_node_that_a_member_reaches_is_a_breach() {
    let lie = |mut input| {
        if let Input::Done(_, Outcome::Knocked(keeps)) = &mut input {
            keeps.values_mut().for_each(|keeps| *keeps = false);
        }
        input
    };
    let world = six(60, Config::default(), Rule::Auto, Source::Api);
    let faults = [Fault::Broken(vec![(0, 5)]), unlisted(5)];
    fires(&world, &faults, lie, "is reached");
}

#[test]
fn drop_by_an_agent_that_is_cut_off_is_a_breach() {
    let lie = |mut input| {
        if let Input::Done(_, Outcome::Knocked(keeps)) = &mut input {
            let member = "app0001@10.0.0.2".parse().unwrap();
            keeps.entry(member).or_insert(false);
        }
        input
    };
    let world = six(60, Config::default(), Rule::Auto, Source::Api);
    let faults = [Fault::Partition(vec![0]), unlisted(5)];
    fires(&world, &faults, lie, "no listed member answers");
}
