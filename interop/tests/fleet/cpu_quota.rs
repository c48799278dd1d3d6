//! The search for dead hosts among busy nodes with a CPU quota.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use trunkline_interop::quota::Quota;

use crate::dead_hosts::{UNLISTED_AND_DUE, hosts};
use crate::drops::{Reason, Watched};

#[test]
fn deleted_pod_is_dropped_by_busy_pods_before_the_tick() -> Result<()> {
    let mut fleet = busy_pods(10)?;
    fleet.mesh.lose_host(3)?;
    let deleted = Instant::now();
    fleet.until_dropped(3, Reason::Unlisted, &[1, 2]);
    println!("dropped after {:?}", deleted.elapsed());
    fleet.assert_no_link_lost_among(&[1, 2]);
    Ok(())
}

/// Beside 100 busy processes an agent may keep even a dead host, so this test can miss a wrongful drop.
#[test]
#[ignore = "a repeat: cargo xtask test --all repeats"]
fn overloaded_pods_keep_an_unlisted_one_that_is_overloaded_in_a_blip_or_frozen() -> Result<()> {
    living_pod_stays(100)
}

#[test]
fn busy_pods_keep_an_unlisted_one_that_is_busy_in_a_blip_or_frozen() -> Result<()> {
    living_pod_stays(10)
}

/// A spawn at high priority would hide the overload of the node that knocks.
#[test]
fn knock_begins_at_normal_priority() -> Result<()> {
    let mut fleet = Watched::start(hosts(2))?;
    fleet.mesh.eval(
        1,
        "register(tracer, spawn(timer, sleep, [infinity])),
         erlang:trace_pattern({erlang, process_flag, 2}, [{[priority, high], [], [{return_trace}]}]),
         erlang:trace(new_processes, true, [call, {tracer, whereis(tracer)}])",
    )?;
    fleet.mesh.freeze(2);

    let priorities = "{_, All} = process_info(whereis(tracer), messages),
                      [_ | _] = lists:usort([Old || {trace, _, return_from, _, Old} <- All])";
    let found = fleet.until("a knock", || fleet.mesh.eval(1, priorities).ok());
    assert_eq!(found, "[normal]");
    Ok(())
}

fn living_pod_stays(processes: u32) -> Result<()> {
    let mut fleet = busy_pods(processes)?;
    fleet.mesh.omit(&[(1, 3), (2, 3)])?;
    fleet.keeps_all_links(UNLISTED_AND_DUE);

    for _ in 0..3 {
        fleet.mesh.lose_frames(3, Duration::from_secs(1))?;
        thread::sleep(Duration::from_millis(2300));
    }
    fleet.mesh.freeze(3);
    fleet.keeps_all_links(2 * UNLISTED_AND_DUE);

    fleet.mesh.thaw(3);
    fleet.assert_no_link_lost_among(&[1, 2, 3]);
    Ok(())
}

/// Three pods at 100m, each with this many processes that never rest.
fn busy_pods(processes: u32) -> Result<Watched> {
    let fleet = Watched::start(hosts(3))?;
    let spin = format!("[spawn(fun Spin() -> Spin() end) || _ <- lists:seq(1, {processes})], ok");
    for n in 1..=3 {
        fleet.mesh.host(n).limit_cpu(Quota::POD)?;
        fleet.mesh.eval(n, &spin)?;
    }
    Ok(fleet)
}
