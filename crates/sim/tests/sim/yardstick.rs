//! A sample of the cases in which `cargo xtask sim` compares agents with plain dialling.

use std::time::Duration;

use trunkline_sim::{Case, Comparison, Rule, Trouble};

/// How many cases of each trouble are played.
const SAMPLE: usize = 6;

fn cases(trouble: Trouble) -> impl Iterator<Item = Case> {
    let cases = (0..).map(Case::random);
    cases
        .filter(move |case| case.trouble == trouble)
        .take(SAMPLE)
}

fn sum(trouble: Trouble) -> Comparison {
    let mut sum = Comparison::default();
    for case in cases(trouble) {
        let (comparison, wrong) = case.compare(Rule::Lead);
        assert_eq!(wrong, [""; 0], "case {}", case.seed);
        sum += comparison;
    }
    sum
}

#[test]
fn agents_are_no_worse_than_plain_dialling() {
    for trouble in Trouble::ALL {
        let sum = sum(trouble);
        assert_eq!(sum.misses(), [""; 0], "{trouble:?}: {sum:#?}");
    }
}

/// Cases that failed once in `cargo xtask sim`. Add yours.
#[test]
fn found_cases_keep_healthy_nodes_in_the_largest_mesh() {
    for seed in [17, 4307, 7981] {
        let played = Case::of(Trouble::ALL[seed as usize % 11], seed).play(Rule::Lead, false);
        assert_eq!(played.wrong, [""; 0], "case {seed}");
    }
}

#[test]
fn one_broken_path_costs_far_fewer_links_than_with_plain_dialling() {
    let sum = sum(Trouble::BrokenPath);
    assert!(4 * sum.agents.nodedowns < sum.plain.nodedowns, "{sum:#?}");
}

/// As on real nodes: it disconnects the dead host, which ends the wait of `global`.
#[test]
fn plain_dialling_gives_a_replacement_its_names_within_a_polling_interval() {
    for case in cases(Trouble::DeadHost) {
        let figures = case.play(Rule::Plain, false).figures;
        assert_eq!(figures.nodedowns, 0);
        assert!(figures.names < Duration::from_secs(6), "{figures:?}");
    }
}

/// As on real nodes: `global` waits for every member.
#[test]
fn arrival_beside_a_busy_member_has_links_and_no_names() {
    for case in cases(Trouble::Busy) {
        let figures = case.play(Rule::Plain, false).figures;
        assert!(figures.apart < Duration::from_secs(1), "{figures:?}");
        assert!(figures.names > Duration::from_secs(60), "{figures:?}");
    }
}
