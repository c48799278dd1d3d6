//! What a boot has cost the application, and when one outcome is worse than another.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Times that differ by at most this many seconds are equal.
const NOISE: f64 = 1.5;

/// A case that looks worse is played this many times with both versions. Some boots race with
/// `await`, and three runs let one such case through in a whole comparison.
pub(crate) const RUNS: usize = 6;

/// Of [`RUNS`] runs, this many must show a harm that the release never shows.
const HARMED_RUNS: usize = 2;

/// A measure's name, its value in one of a case's runs, and how that is judged. Lower is better.
type Measure = (&'static str, fn(&Outcome, &Runs) -> f64, Kind);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Worse if each run is, by more than [`NOISE`].
    Time,
    /// Worse if each run is.
    Count,
    /// The application loses a node, its singleton's uniqueness or its data. The cause is often a race,
    /// so [`HARMED_RUNS`] runs are enough.
    Harm,
}

#[rustfmt::skip]
pub(crate) const MEASURES: &[Measure] = &[
    ("exits", |outcome, _| outcome.exits.into(), Kind::Harm),
    ("boot", |outcome, _| outcome.boot.as_secs_f64(), Kind::Time),
    ("missing-at-child", |outcome, _| outcome.missing_at_child as f64, Kind::Count),
    ("missing-at-end", |outcome, _| outcome.missing_at_end as f64, Kind::Count),
    ("copies", |outcome, _| outcome.copies.max(1) as f64, Kind::Harm),
    ("two-copies", |outcome, _| outcome.two_copies.as_secs_f64(), Kind::Time),
    ("no-copy", |outcome, _| outcome.no_copy.as_secs_f64(), Kind::Time),
    ("second-database", |outcome, _| outcome.second_database.into(), Kind::Harm),
    ("warnings", |outcome, runs| runs.new_warnings(outcome).len() as f64, Kind::Count),
];

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// Whether any node has ended by itself.
    pub(crate) exits: bool,
    /// The whole time of the case, if the application has not started.
    pub(crate) boot: Duration,
    /// The running peers that the child after `Trunkline` has no link to.
    pub(crate) missing_at_child: usize,
    pub(crate) missing_at_end: usize,
    /// The most copies of the singleton that have run at once.
    pub(crate) copies: usize,
    pub(crate) two_copies: Duration,
    pub(crate) no_copy: Duration,
    pub(crate) second_database: bool,
    pub(crate) warnings: Vec<String>,
}

/// The runs of one case.
#[derive(Debug, Default)]
pub(crate) struct Runs {
    pub(crate) tree: Vec<Outcome>,
    pub(crate) release: Vec<Outcome>,
}

/// A measure in which enough runs of the tree are worse than each run of the release.
#[derive(Debug, PartialEq)]
pub(crate) struct Difference {
    pub(crate) measure: &'static str,
    /// The release's worst value.
    pub(crate) release: f64,
    /// The median of the tree's worse runs, so that one run on a busy machine exceeds no price.
    pub(crate) tree: f64,
}

impl Runs {
    /// Before the last run, one harmed run counts as a difference, so that the case is played again.
    pub(crate) fn differences(&self) -> Vec<Difference> {
        let difference = |(measure, value, kind): &Measure| {
            let value = |outcome| value(outcome, self);
            let release = self.release.iter().map(value).reduce(f64::max)?;
            let (noise, needed) = match kind {
                Kind::Time => (NOISE, self.tree.len()),
                Kind::Count => (0.0, self.tree.len()),
                Kind::Harm if self.tree.len() < RUNS => (0.0, 1),
                Kind::Harm => (0.0, HARMED_RUNS),
            };
            let values = self.tree.iter().map(value);
            let mut worse = Vec::from_iter(values.filter(|tree| *tree > release + noise));
            worse.sort_by(f64::total_cmp);
            let tree = *worse.get(worse.len() / 2)?;
            (worse.len() >= needed).then_some(Difference {
                measure,
                release,
                tree,
            })
        };
        MEASURES.iter().filter_map(difference).collect()
    }

    /// One line for each kind of warning that no run of the release has.
    pub(crate) fn new_warnings<'a>(&self, outcome: &'a Outcome) -> Vec<&'a String> {
        let mut kinds = BTreeMap::from_iter(outcome.warnings.iter().map(|line| (kind(line), line)));
        for line in self.release.iter().flat_map(|run| &run.warnings) {
            kinds.remove(&kind(line));
        }
        kinds.into_values().collect()
    }

    /// What is wrong in each run of both versions.
    pub(crate) fn common_fault(&self) -> Option<&'static str> {
        let always = |holds: fn(&Outcome) -> bool| self.tree.iter().chain(&self.release).all(holds);
        if always(|outcome| outcome.exits) {
            return Some("a node exits");
        }
        if always(|outcome| outcome.second_database) {
            return Some("two databases");
        }
        always(|outcome| outcome.copies > 1).then_some("two singletons")
    }
}

/// The first four words without a digit, so that another peer's name or another time doesn't count.
fn kind(warning: &str) -> String {
    let words = warning
        .split(' ')
        .filter(|word| !word.contains(char::is_numeric));
    words.take(4).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn worse(tree: &[u64], release: &[u64]) -> bool {
        let boot = |seconds: &u64| Outcome {
            boot: Duration::from_secs(*seconds),
            ..Outcome::default()
        };
        let [tree, release] = [tree, release].map(|runs| runs.iter().map(boot).collect());
        !Runs { tree, release }.differences().is_empty()
    }

    #[test]
    fn tree_is_worse_only_beyond_the_noise_and_in_each_run() {
        assert!(worse(&[5, 4], &[1, 2]));
        assert!(!worse(&[2], &[1]));
        assert!(!worse(&[1], &[5]));
        assert!(!worse(&[5, 1], &[1, 1]));
        assert!(!worse(&[5, 5], &[1, 5]));
    }

    #[test]
    fn one_new_exit_keeps_a_case_open_and_two_of_six_fail_it() {
        // Each `x` is a run in which a node exits.
        let differs = |tree: &str, release: &str| {
            let outcome = |run| Outcome {
                exits: run == 'x',
                ..Outcome::default()
            };
            let [tree, release] = [tree, release].map(|runs| runs.chars().map(outcome).collect());
            !Runs { tree, release }.differences().is_empty()
        };
        assert!(differs("x....", "....."));
        assert!(!differs("x.....", "......"));
        assert!(differs("x....x", "......"));
        assert!(!differs("xxxxxx", ".....x"));
    }

    #[test]
    fn difference_has_the_median_and_not_the_worst_run() {
        let boot = |seconds| Outcome {
            boot: Duration::from_secs(seconds),
            ..Outcome::default()
        };
        let (tree, release) = ([18, 15, 16].map(boot).into(), [5, 5, 5].map(boot).into());
        assert_eq!(Runs { tree, release }.differences()[0].tree, 16.0);
    }

    #[test]
    fn new_kind_of_warning_is_worse_even_if_another_has_gone() {
        let is_worse = |tree: &str, release: &str| {
            let [tree, release] = [tree, release].map(|line| {
                vec![Outcome {
                    warnings: vec![line.to_owned()],
                    ..Outcome::default()
                }]
            });
            !Runs { tree, release }.differences().is_empty()
        };
        assert!(is_worse("the boot waits", "a source has failed"));
        assert!(!is_worse(
            "cannot connect to a@10.0.0.4",
            "cannot connect to a@10.0.0.5"
        ));
    }
}
