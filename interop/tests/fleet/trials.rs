//! How tests run a fault of the reliability laboratory, and read its result.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Event, Fault, Kind, Mesh, Outcome, Trial, Wait, fault, name};
use trunkline_interop::wait::{self, Took};

/// Far more than a join takes on a busy machine, and far less than OTP takes to notice a dead host.
pub(crate) const SOON: Duration = Duration::from_secs(20);

pub(crate) fn trial(name: &str) -> Trial {
    Trial::new(&known(name))
}

pub(crate) fn known(name: &str) -> Fault {
    *fault(name).expect("a fault of the table")
}

/// Runs a trial, and calls `look` just before its fault ends. The fleet must be whole in the end.
pub(crate) fn finish<T>(trial: &Trial, look: impl FnOnce(&Mesh) -> Result<T>) -> (Outcome, T) {
    let _took = Took::new(trial.fault.name);
    let (outcome, seen) = trial
        .run_and_look(look)
        .expect("a fleet that meets its fault");
    assert!(outcome.whole.is_some(), "{outcome:?}");
    (outcome, seen)
}

/// Runs a fault in which hosts die, and counts the links that OTP's tick ended. The survivors keep
/// their own links.
pub(crate) fn links_ended_by_the_tick(trial: &Trial) -> usize {
    links_ended_by_the_tick_with(trial, |_| {})
}

/// The same, and calls `check` when the survivors' mesh is whole.
pub(crate) fn links_ended_by_the_tick_with(trial: &Trial, check: impl FnOnce(&Mesh)) -> usize {
    let (outcome, events) = finish(trial, |mesh| {
        mesh.until_whole(trial.patience);
        // Shown if the test fails.
        println!("{:?}\n{}", mesh.events(), mesh.report());
        check(mesh);
        Ok(mesh.events())
    });
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
    let by_tick = |it: &&Event| matches!(&it.kind, Kind::Down(_, why) if why == "net_tick_timeout");
    events.iter().filter(by_tick).count()
}

pub(crate) fn saw_name_soon(outcome: &Outcome) -> bool {
    outcome.name.is_some_and(|wait| wait <= Wait::Seen(SOON))
}

/// The first `trunkline status` of this host that is `wanted`, or the last one after 10 s.
pub(crate) fn status_until(mesh: &Mesh, host: u8, wanted: impl Fn(&str) -> bool) -> Result<String> {
    let found = wait::within(Duration::from_secs(10), || {
        mesh.status(host).ok().filter(|it| wanted(it))
    });
    found.map_or_else(|| mesh.status(host), Ok)
}

/// Whether one line names both nodes, and none says "being connected".
pub(crate) fn names_pair(text: &str, one: u8, other: u8) -> bool {
    let both = |line: &str| line.contains(&name(one)) && line.contains(&name(other));
    text.lines().any(both) && !text.contains("being connected")
}
