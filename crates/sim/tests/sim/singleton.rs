//! A node that a broken path keeps out runs no second singleton.

use std::time::Duration;

use trunkline_sim::{Rule, beside_broken_path};

use crate::sample::sample;

/// The node that is kept out reads the other mesh after a pause of up to 2 s.
const TWO: Duration = Duration::from_secs(2);

#[test]
fn one_copy_runs_beside_a_broken_path_and_one_node_is_unready() {
    for seed in 0..sample(50) {
        for rule in Rule::JOINS {
            let copies = beside_broken_path(seed, rule, true);
            assert!(
                copies.two + copies.none <= TWO,
                "{seed}, {rule:?}: {copies:?}"
            );
            assert_eq!((copies.unready, copies.left), (1, 1), "{seed}, {rule:?}");
        }
    }
}

#[test]
fn singleton_that_ignores_its_standing_is_noticed() {
    assert!(beside_broken_path(0, Rule::Auto, false).two > 10 * TWO);
}
