//! A far node stops in order during a registration, and its host goes silent. `global` then dials
//! that host for each further step, and the agent ends those dials.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use trunkline_interop::reliability::{Mesh, Setup, Trial, name};
use trunkline_interop::wait;

use crate::dead_hosts::hosts;
use crate::trials::known;

const PATIENCE: Duration = Duration::from_secs(60);

/// OTP ends no dial within [`PATIENCE`].
const ENDLESS_DIALS: &[&str] = &["-kernel", "net_setuptime", "120"];

#[test]
fn registration_outlasts_a_stopped_peer_whose_host_is_silent() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        flags: ENDLESS_DIALS,
        ..hosts(2)
    })?;

    // The registrar holds its lock on both nodes until the link ends, and then releases it.
    mesh.eval(
        1,
        "Test = self(),
         Work = fun(_) -> Test ! locked, net_kernel:monitor_nodes(true), receive {nodedown, _} -> ok end end,
         spawn(fun() -> gen_server:call(global_name_server, {registrar, Work}, infinity) end),
         receive locked -> ok end,
         spawn(fun() -> global:register_name(one, self()), timer:sleep(infinity) end)",
    )?;
    mesh.refuse_dials(1, 2)?;
    mesh.stop_node(2)?;

    wait::until("the registration", PATIENCE, || {
        mesh.eval(1, "true = is_pid(global:whereis_name(one))").ok()
    });
    Ok(())
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn far_node_that_restarts_in_place_is_reached_while_dials_are_ended() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        far: vec![(2, 400)],
        ..hosts(2)
    })?;
    mesh.stop_node(2)?;
    mesh.kill_agent(2);
    mesh.arrive_without_agent(2)?;

    let dial = format!("net_kernel:connect_node('{}')", name(2));
    assert_eq!(mesh.eval(1, &dial)?, "true");
    Ok(())
}

/// Prints the time without a singleton, and how much of it the last node has spent on dials.
#[test]
#[ignore = "a measurement: cargo xtask test --all repeats"]
fn two_of_three_stop_across_regions() -> Result<()> {
    let steps = |first: u64| {
        (first..6)
            .step_by(2)
            .map(|n| Duration::from_millis(300 * n))
    };
    thread::scope(|scope| {
        let runs =
            [0, 1, 0, 1].map(|first| scope.spawn(move || steps(first).try_for_each(two_stops)));
        runs.into_iter().try_for_each(|run| run.join().unwrap())
    })
}

/// The second node stops this much later than the singleton's.
fn two_stops(later: Duration) -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        far: vec![(2, 180), (3, 250)],
        ..Trial::new(&known("app-far-host-deleted")).setup
    })?;

    let begun = Instant::now();
    mesh.begin_stop(1)?;
    thread::sleep(later);
    mesh.begin_stop(3)?;
    let waits = "[Node || {Node, Info} <- element(2, net_kernel:nodes_info()), lists:member({state, pending}, Info)]";
    let (mut gone, mut dialled) = (Vec::new(), Duration::ZERO);
    let mut last = Instant::now();
    wait::until("the takeover", PATIENCE, || {
        for n in [1, 3] {
            if mesh.has_ended(n) && !gone.contains(&n) {
                gone.push(n);
                mesh.lose_host(n).unwrap();
            }
        }
        thread::sleep(Duration::from_millis(20));
        let before = std::mem::replace(&mut last, Instant::now());
        if mesh.eval(2, waits).ok()? != "[]" {
            dialled += last - before;
        }
        (mesh.singletons() == [2].into()).then_some(())
    });
    println!(
        "{later:?} apart: no singleton for {:.1?}, dials for {dialled:.1?}",
        begun.elapsed()
    );
    Ok(())
}
