//! No fault costs more `nodedown`s between living nodes than the same nodes lose without agents. `cargo xtask reliability` runs all faults
//! on larger fleets.

use std::time::Duration;

use trunkline_interop::reliability::{Fault, Outcome, Source, Trial, fault};
use trunkline_interop::wait::Took;

/// Enough for a broken path and others that reach both its ends.
const NODES: u8 = 5;

/// What OTP alone loses when one end of a broken path notices it first: the others and the node that they drop lose each other.
const ONE_NOTICES: usize = 2 * (NODES as usize - 2);

/// The same when both ends notice it in the same moment: the others drop both.
const BOTH_NOTICE: usize = 2 * ONE_NOTICES;

/// Polls and removals that fit into a test.
const ENGINE: &str = "removal_grace = \"2s\"";
const TOPOLOGY: &str = "polling_interval = \"500ms\"";

#[test]
fn broken_path_costs_what_otp_alone_loses() {
    let outcome = run(known("broken-path"));
    assert!(outcome.wrongful <= ONE_NOTICES, "{outcome:?}");
}

#[test]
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

/// The new host is found only when somebody asks the API again.
#[test]
fn replaced_host_joins_after_a_burst_limit() {
    costs_nothing("burst-limit");
}

/// Runs a fault of the source. It costs no link.
fn costs_nothing(name: &str) {
    let mut fault = known(name);
    fault.lasts = Duration::from_secs(15);
    let outcome = run(fault);
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
}

/// Runs a fault in a small fleet, which must be whole in the end.
fn run(fault: Fault) -> Outcome {
    let _took = Took::new(fault.name);
    let mut trial = Trial::new(&fault);
    trial.setup.nodes = NODES;
    trial.patience = Duration::from_secs(45);
    if fault.source == Source::Api {
        // No path breaks, so that a busy machine must not look like one.
        trial.setup.tick = 60;
        trial.setup.topology = TOPOLOGY.to_owned();
        trial.setup.engine = format!("{ENGINE}\n{}", fault.engine);
    }
    let outcome = trial.run().expect("a fleet that meets its fault");
    assert!(outcome.whole.is_some(), "{outcome:?}");
    outcome
}

fn known(name: &str) -> Fault {
    *fault(name).expect("a fault of the table")
}
