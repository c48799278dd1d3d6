//! Fleets that share Mnesia keep their rules, and the checks notice an agent that lacks one.

use trunkline_reconcile::healing::joiner::{Input, Outcome};
use trunkline_sim::{Database, KNOWN, Rule, Subject, Verdict};

use crate::sample::sample;

#[test]
fn fleets_with_a_database_break_no_rule() {
    for seed in 0..sample(200) {
        let wrong = Database::random(seed).check(Rule::Auto);
        let verdicts = Subject::Database(seed).judge(Rule::Auto, &wrong, KNOWN);
        assert!(!verdicts.iter().any(Verdict::fails), "{seed}: {verdicts:?}");
    }
}

#[track_caller]
fn is_noticed(falsify: fn(Input) -> Input, miss: &str) {
    let mut wrong = (0..200).flat_map(|seed| Database::random(seed).check_falsified(falsify));
    assert!(wrong.any(|it| it.contains(miss)), "{miss}");
}

/// The joiner doesn't learn what nodes say about a database.
fn deaf(mut input: Input) -> Input {
    match &mut input {
        Input::Database(..) => return Input::Timeout,
        Input::Done(_, Outcome::Looked(Ok(Some(view)))) => view.databases.clear(),
        _ => {}
    }
    input
}

#[test]
fn untested_join_and_early_boot_are_noticed() {
    is_noticed(deaf, "a newcomer costs a link");
    is_noticed(deaf, "starts Mnesia without a link");
}

#[test]
fn drop_beside_a_database_is_noticed() {
    let all_stopped = |mut input| {
        if let Input::Listed(listing) = &mut input {
            listing.stopped = listing.departed.clone();
        }
        input
    };
    is_noticed(all_stopped, "a database is shared");
}

#[test]
fn stopped_machine_that_stays_is_noticed() {
    let none_stopped = |mut input| {
        if let Input::Listed(listing) = &mut input {
            listing.stopped.clear();
        }
        input
    };
    is_noticed(none_stopped, "keeps its link");
}

#[test]
fn boot_outlasts_a_late_network_and_restarts_of_its_agent_or_of_a_member() {
    for seed in 0..sample(300) {
        let database = Database::with_mishap(seed);
        let wrong = database.check(Rule::Auto);
        assert!(wrong.is_empty(), "{seed}: {wrong:?}\n{database:?}");
    }
}
