//! `Trunkline.Singleton` at a boot whose wait for the peers runs out. `kept_out.rs` and the package's
//! own tests have its other rules.

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::member::PATIENCE;
use trunkline_interop::mnesia::Role;
use trunkline_interop::reliability::{Kind, Mesh};
use trunkline_interop::wait;

use crate::mnesia::join_with_late_network;
use crate::trials::trial;

/// Longer than a singleton waits for the first round.
const CLAIM: Duration = Duration::from_secs(13);

#[test]
fn boots_beside_a_dead_host_end_and_start_no_second_copy() -> Result<()> {
    let mut setup = trial("app-boot-beside-dead").setup;
    // Only the test ends the dead host's link.
    (setup.nodes, setup.tick) = (2, 600);
    let mut mesh = Mesh::start(setup)?;
    mesh.crash_host(2)?;

    for n in [3, 4] {
        mesh.start_without_application(n, true)?;
    }
    for n in [3, 4] {
        mesh.start_application(n)?;
    }
    for n in [3, 4] {
        mesh.await_application(n)?;
    }
    until_wait_has_run_out(&mesh, 3..=4);
    wait::stays("one copy", CLAIM, || match starts(&mesh)[..] {
        [1] => Ok(()),
        _ => Err(format!("{:?}", mesh.events())),
    });

    mesh.notice(&[(1, 2)])?;
    mesh.until_whole(PATIENCE).context("the end of the link")?;
    takes_over(&mut mesh, 3)
}

#[test]
fn boot_that_ends_before_a_far_peer_is_met_starts_no_second_copy() -> Result<()> {
    let mut setup = trial("app-far-host-deleted").setup;
    (setup.nodes, setup.far) = (1, vec![(1, 250)]);
    setup.flags = &["-trunkline", "await", "100"];
    let mut mesh = Mesh::start(setup)?;

    mesh.start_unready(2)?;
    mesh.await_application(2)?;
    until_wait_has_run_out(&mesh, 2..=2);
    takes_over(&mut mesh, 2)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomer_whose_network_is_late_starts_no_second_copy() -> Result<()> {
    starts_no_copy_while_network_is_late(&[("SINGLETON", "1")])
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn late_network_under_learn_starts_no_second_copy() -> Result<()> {
    starts_no_copy_while_network_is_late(&[("SINGLETON", "1"), ("BASENAME", "learn")])
}

fn starts_no_copy_while_network_is_late(variables: &[(&'static str, &'static str)]) -> Result<()> {
    let fleet = join_with_late_network(Role::Absent, variables)?;
    fleet.never_logs(3, "singleton: runs", CLAIM);
    let starts = [1, 2].map(|n| fleet.log(n).matches("singleton: runs").count());
    assert_eq!(starts, [1, 0]);

    let warning =
        "no listed peer has answered after 5000 ms, the boot goes on unless a singleton holds it";
    fleet.until_logged(3, warning);
    Ok(())
}

/// The wait has run out on one of these hosts.
fn until_wait_has_run_out(mesh: &Mesh, hosts: RangeInclusive<u8>) {
    wait::until("the boot's warning", PATIENCE, || {
        let logs = String::from_iter(hosts.clone().map(|n| mesh.log_of(n)));
        wait::seen(logs).find(" ms, the ")
    });
}

/// Stops host 1 when `host` knows its singleton. Only then does another copy start.
fn takes_over(mesh: &mut Mesh, host: u8) -> Result<()> {
    wait::until("the singleton's name", PATIENCE, || {
        let known = mesh.eval(host, "true = is_pid(global:whereis_name(singleton))");
        known.ok()
    });
    assert_eq!(starts(mesh), [1], "{:?}", mesh.events());

    mesh.stop_node(1)?;
    wait::until("the takeover", PATIENCE, || {
        (starts(mesh).len() == 2).then_some(())
    });
    assert_eq!(mesh.singletons().len(), 1, "{:?}", mesh.events());
    Ok(())
}

/// The host of each start of the singleton.
pub(crate) fn starts(mesh: &Mesh) -> Vec<u8> {
    let events = mesh.events().into_iter();
    let starts = events.filter(|it| it.kind == Kind::Singleton(true));
    starts.map(|it| it.on).collect()
}
