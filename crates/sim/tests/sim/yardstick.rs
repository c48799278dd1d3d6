//! A sample of the cases in which `cargo xtask sim` compares agents with plain dialling.

use std::time::Duration;

use trunkline_sim::{Case, Comparison, Rule, Source, Trouble};

use crate::sample::sample;

/// The first cases of a trouble with this source.
fn cases(trouble: Trouble, source: Source, count: usize) -> impl Iterator<Item = Case> {
    let cases = (0..).map(Case::random);
    cases
        .filter(move |case| (case.trouble, case.source) == (trouble, source))
        .take(count)
}

fn sum(cases: impl Iterator<Item = Case>, rule: Rule) -> Comparison {
    let mut sum = Comparison::default();
    for case in cases {
        let (comparison, wrong) = case.compare(rule);
        assert_eq!(wrong, [""; 0], "case {} with {rule:?}", case.seed);
        sum += comparison;
    }
    sum
}

#[test]
fn agents_are_no_worse_than_plain_dialling() {
    for trouble in Trouble::ALL {
        // The first rule is the default.
        for rule in Rule::JOINS.into_iter().take(sample(Rule::JOINS.len())) {
            let play = |count| {
                let sources = Source::ALL.into_iter();
                sum(sources.flat_map(|it| cases(trouble, it, count)), rule)
            };
            // Whom `global` throws out is a race, so a miss is judged on a larger sample.
            let small = Some(play(2)).filter(|sum| sum.misses().is_empty());
            let sum = small.unwrap_or_else(|| play(20));
            assert_eq!(sum.misses(), [""; 0], "{trouble:?} with {rule:?}: {sum:#?}");
        }
    }
}

/// Cases that failed once in `cargo xtask sim`. Add yours.
#[test]
fn found_cases_keep_healthy_nodes_in_the_largest_mesh() {
    for seed in [17, 4307, 7981] {
        let case = Case::of(Trouble::ALL[seed as usize % 11], Source::Api, seed);
        for rule in Rule::JOINS {
            assert_eq!(
                case.play(rule, false).wrong,
                [""; 0],
                "case {seed} with {rule:?}"
            );
        }
    }
}

#[test]
fn one_broken_path_costs_far_fewer_links_than_with_plain_dialling() {
    let sum = sum(cases(Trouble::BrokenPath, Source::Api, 6), Rule::Auto);
    assert!(4 * sum.agents.nodedowns < sum.plain.nodedowns, "{sum:#?}");
}

/// As on real nodes: it disconnects the dead host, which ends the wait of `global`.
#[test]
fn plain_dialling_gives_a_replacement_its_names_within_a_polling_interval() {
    for case in cases(Trouble::DeadHost, Source::Api, 6) {
        let figures = case.play(Rule::Plain, false).figures;
        assert_eq!(figures.nodedowns, 0);
        assert!(figures.names < Duration::from_secs(6), "{figures:?}");
    }
}

/// As on real nodes: `global` waits for every member.
#[test]
fn arrival_beside_a_busy_member_has_links_and_no_names() {
    for case in cases(Trouble::Busy, Source::Api, 6) {
        let figures = case.play(Rule::Plain, false).figures;
        assert!(figures.apart < Duration::from_secs(1), "{figures:?}");
        assert!(figures.names > Duration::from_secs(60), "{figures:?}");
    }
}
