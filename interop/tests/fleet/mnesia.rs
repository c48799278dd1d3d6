//! Mnesia loses no write at default settings, and nodes that share no database don't pay for that.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::Signal;
use trunkline::{Node, Topology};
use trunkline_interop::mnesia::Role::{self, Absent, Idle, Own, Shared};
use trunkline_interop::mnesia::{COOKIE, Fleet, PATIENCE, name};
use trunkline_interop::otp::epmd_on;
use trunkline_interop::quota::Quota;
use trunkline_interop::wait;

/// How long a path is broken. A first dial is overdue after 15 s.
const BROKEN: Duration = Duration::from_secs(18);

const HELD: &str = "the boot waits, because Mnesia";

/// The application logs this when its wait for the peers has ended.
const BOOTED: &str = "boot: ";

/// Longer than the 5 s of `await`.
const PAST_AWAIT: Duration = Duration::from_secs(7);

const OTHER_COOKIE: &str = "another-0123456789-abcdefghij";

fn fleet(hosts: u8, members: &[Role]) -> Result<Fleet> {
    let mut fleet = Fleet::new(hosts)?;
    fleet.boot_members(members)?;
    fleet.until_whole();
    Ok(fleet)
}

/// Starts these nodes, which can't reach `member` for a while.
fn join_beside_broken_path(fleet: &mut Fleet, newcomers: &[(u8, Role)], member: u8) -> Result<()> {
    for (n, role) in newcomers {
        fleet.cut(*n, member)?;
        fleet.start(*n, *role)?;
    }
    sleep(BROKEN);
    fleet.repair()?;
    fleet.audit()
}

#[test]
fn newcomers_with_and_without_mnesia_beside_a_broken_path_lose_no_write() -> Result<()> {
    let mut fleet = fleet(5, &[Shared, Shared, Absent])?;
    fleet.cut(4, 2)?;
    fleet.start(4, Shared)?;
    let warning = fleet.until_logged(4, HELD);
    println!("{warning}");
    assert!(
        warning.contains(&name(2)) && warning.contains("await: 0"),
        "{warning}"
    );

    let began = Instant::now();
    fleet.stop(4)?;
    println!("SIGTERM ended the held boot after {:?}", began.elapsed());
    assert!(!fleet.host(4).dir().join("acknowledged").exists());

    join_beside_broken_path(&mut fleet, &[(4, Shared), (5, Absent)], 2)?;
    fleet.kept_links(&[1, 2, 3])
}

#[test]
fn newcomer_whose_network_is_late_makes_no_second_database() -> Result<()> {
    join_with_late_network(Shared, &[]).map(drop)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn late_network_under_learn_makes_no_second_database() -> Result<()> {
    join_with_late_network(Shared, &[("BASENAME", "learn")]).map(drop)
}

/// Host 3 joins two members. They drop its packets until its `await` has run out.
pub(crate) fn join_with_late_network(
    role: Role,
    variables: &[(&'static str, &'static str)],
) -> Result<Fleet> {
    let mut fleet = Fleet::new(3)?;
    fleet.variables = variables.to_vec();
    fleet.boot_members(&[role; 2])?;
    fleet.until_whole();

    fleet.cut(3, 1)?;
    fleet.cut(3, 2)?;
    fleet.start(3, role)?;
    fleet.until_logged(3, "trunkline: attached");
    sleep(PAST_AWAIT);
    fleet.repair()?;
    fleet.audit()?;
    fleet.kept_links(&[1, 2, 3])?;
    Ok(fleet)
}

/// The last host boots, and can't reach host 2.
fn fleet_with_held_boot(members: &[Role]) -> Result<Fleet> {
    let newcomer = u8::try_from(members.len())? + 1;
    let mut fleet = fleet(newcomer, members)?;
    fleet.cut(newcomer, 2)?;
    fleet.start(newcomer, Shared)?;
    fleet.until_logged(newcomer, HELD);
    Ok(fleet)
}

#[test]
fn held_boot_outlasts_a_members_restart_and_a_killed_agent() -> Result<()> {
    let mut fleet = fleet_with_held_boot(&[Shared, Shared])?;
    fleet.stop(1)?;
    // The newcomer has time to dial the member before its child.
    fleet.variables = vec![("TO_CHILD", "6000")];
    fleet.start(1, Shared)?;
    wait::until("the member's boot", PATIENCE, || {
        fleet.line(3, BOOTED).or_else(|| fleet.line(1, BOOTED))
    });
    assert_eq!(fleet.line(3, BOOTED), None, "{}", fleet.log(3));
    fleet.until_booted(1);

    kill_agent_of_held_boot(&fleet)
}

/// The newcomer links to the last member while that one shuts down, and then loses its agent.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn held_boot_outlasts_members_that_stop_in_turn() -> Result<()> {
    const STOP_SLOWLY: &str = "{top, _} = :application_master.get_child(:application_controller.get_master(:mnesia_app))
        work = fn -> Process.flag(:trap_exit, true); receive(do: (_ -> Process.sleep(10_000))) end
        Supervisor.start_child(top, %{id: :slow, shutdown: 60_000, start: {Task, :start_link, [work]}})
        System.stop()";
    let mut fleet = fleet_with_held_boot(&[Shared, Shared])?;
    fleet.eval(1, &STOP_SLOWLY.replace('\n', ";"))?;
    fleet.stop(2)?;
    fleet.until_logged(3, &format!("connected · {}", name(1)));
    fleet.signal_agent(3, Signal::KILL)?;
    fleet.until_ended(1)?;
    fleet.never_logs(3, BOOTED, PAST_AWAIT);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn held_boot_outlasts_a_killed_agent() -> Result<()> {
    kill_agent_of_held_boot(&fleet_with_held_boot(&[Shared, Shared])?)
}

fn kill_agent_of_held_boot(fleet: &Fleet) -> Result<()> {
    fleet.signal_agent(3, Signal::KILL)?;
    fleet.never_logs(3, BOOTED, PAST_AWAIT);
    fleet.repair()?;
    fleet.audit()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn held_boot_goes_on_when_the_members_have_left_the_list() -> Result<()> {
    let mut fleet = fleet_with_held_boot(&[Shared, Shared, Absent])?;
    fleet.stop(1)?;
    fleet.stop(2)?;
    fleet.never_logs(4, BOOTED, PAST_AWAIT);

    fleet.set_listed(1, false)?;
    fleet.set_listed(2, false)?;
    // Half of `removal_grace`.
    fleet.never_logs(4, BOOTED, Duration::from_secs(15));
    fleet.until_booted(4);
    let warning = fleet.until_logged(4, "Mnesia are no longer listed");
    assert!(warning.contains("[warning]"), "{warning}");
    fleet.audit()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn frozen_agent_holds_no_boot_for_good_that_has_only_loaded_mnesia() -> Result<()> {
    let mut fleet = fleet(2, &[Idle])?;
    // The first round can't end before the agent is frozen.
    fleet.host(2).firewall(&["udp sport 53 drop"])?;
    fleet.start(2, Idle)?;
    fleet.until_logged(2, "trunkline: attached");
    fleet.signal_agent(2, Signal::STOP)?;
    fleet.repair()?;

    println!("{}", fleet.until_booted(2));
    fleet.until_logged(2, "the application starts anyway");
    assert_eq!(fleet.line(2, "must not start apart"), None);

    fleet.signal_agent(2, Signal::CONT)?;
    fleet.until_whole();
    Ok(())
}

#[test]
fn no_node_is_dropped_beside_a_shared_database() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared, Absent, Absent])?;
    cut_off_unlisted_pair(&mut fleet)?;
    fleet.audit()?;
    fleet.kept_links(&[1, 2, 3, 4])
}

/// For 7 s hosts 1 and 2 can't reach 3 and 4, and DNS omits them.
fn cut_off_unlisted_pair(fleet: &mut Fleet) -> Result<()> {
    // The watch rests for 5 s after a new link.
    sleep(Duration::from_secs(6));
    for n in [1, 2] {
        fleet.set_listed(n, false)?;
        fleet.cut(n, 3)?;
        fleet.cut(n, 4)?;
    }
    sleep(Duration::from_secs(7));
    fleet.repair()?;
    fleet.set_listed(1, true)?;
    fleet.set_listed(2, true)?;
    // TCP repeats the packets that it has lost, and those of a drop end links.
    sleep(Duration::from_secs(8));
    Ok(())
}

#[test]
fn unshared_mnesia_holds_no_boot_and_delays_no_drop() -> Result<()> {
    let mut fleet = fleet(4, &[Own, Idle, Own])?;
    fleet.cut(4, 2)?;
    fleet.start(4, Idle)?;
    println!("{}", fleet.until_booted(4));
    fleet.repair()?;
    fleet.until_whole();
    for n in 1..=4 {
        assert_eq!(fleet.line(n, "Mnesia"), None);
    }

    fleet.crash(3)?;
    fleet.set_listed(3, false)?;
    fleet.until_logged(1, &format!("disconnected {}: ", name(3)));
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn unshared_mnesia_scales_up_whole_and_returns_without_a_cut() -> Result<()> {
    let mut fleet = fleet(5, &[Own, Idle])?;
    for (n, role) in [(3, Own), (4, Idle), (5, Own)] {
        fleet.start(n, role)?;
    }
    for n in 3..=5 {
        println!("{}", fleet.until_booted(n));
    }
    fleet.until_whole();
    fleet.kept_links(&[1, 2, 3, 4, 5])?;

    for n in 1..=4 {
        fleet.cut(n, 5)?;
    }
    fleet.set_listed(5, false)?;
    for n in 1..=4 {
        fleet.until_logged(n, &format!("link: lost {}", name(5)));
    }
    fleet.repair()?;
    fleet.set_listed(5, true)?;
    fleet.until_whole();
    fleet.kept_links(&[1, 2, 3, 4])
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn stale_record_empty_host_wrong_cookie_and_dead_member_hold_no_boot() -> Result<()> {
    let mut fleet = fleet(7, &[Shared, Shared, Shared])?;
    fleet.set_listed(9, true)?;
    fleet.set_listed(7, true)?;
    fleet.variables = vec![("RELEASE_COOKIE", OTHER_COOKIE)];
    fleet.start(6, Shared)?;
    println!("with a wrong cookie: {}", fleet.until_booted(6));
    fleet.variables.clear();
    fleet.start(4, Shared)?;
    println!("beside it: {}", fleet.until_booted(4));
    fleet.stop(6)?;

    fleet.crash(3)?;
    fleet.start(5, Shared)?;
    println!("beside a dead member: {}", fleet.until_logged(5, "boot: "));
    fleet.audit()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn two_newcomers_beside_a_broken_path_make_no_database_of_their_own() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared])?;
    join_beside_broken_path(&mut fleet, &[(3, Shared), (4, Shared)], 2)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomer_that_reaches_only_a_member_without_mnesia_waits() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared, Absent])?;
    fleet.cut(4, 1)?;
    join_beside_broken_path(&mut fleet, &[(4, Shared)], 2)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn far_newcomer_joins_the_database() -> Result<()> {
    let mut fleet = fleet(3, &[Shared, Shared])?;
    fleet.lab.set_round_trip(3, Duration::from_millis(400))?;
    fleet.start(3, Shared)?;
    println!("{}", fleet.until_booted(3));
    fleet.audit()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomers_beside_overloaded_members_lose_no_write() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared])?;
    for n in [1, 2] {
        fleet.host(n).limit_cpu(Quota::POD)?;
        let spin = "fn spin -> if System.os_time(:second) < until, do: spin.(spin) end";
        fleet.eval(n, &format!("until = System.os_time(:second) + 25; spin = {spin}; for _ <- 1..300, do: spawn(fn -> spin.(spin) end)"))?;
    }
    join_beside_broken_path(&mut fleet, &[(3, Shared), (4, Absent)], 2)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomer_beside_paused_members_joins_their_database() -> Result<()> {
    let mut fleet = fleet(3, &[Shared, Shared])?;
    let pause = |fleet: &Fleet, is_paused| [1, 2].map(|n| fleet.host(n).stand_still(is_paused));
    pause(&fleet, true);
    fleet.start(3, Shared)?;
    fleet.until_logged(3, "waiting for the child");
    // Less than the 5 s of `await`.
    sleep(Duration::from_secs(3));
    pause(&fleet, false);
    println!("{}", fleet.until_booted(3));
    fleet.audit()
}

/// A greeting keeps at most 8 connections.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomer_without_mnesia_among_ten_peers_loses_no_write() -> Result<()> {
    let mut fleet = fleet(11, &[[Absent; 8].as_slice(), &[Shared; 2]].concat())?;
    join_beside_broken_path(&mut fleet, &[(11, Absent)], 10)?;
    fleet.kept_links(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
}

#[test]
fn newcomers_with_a_new_cookie_lose_no_write() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared])?;
    fleet.variables = vec![("RELEASE_COOKIE", OTHER_COOKIE), ("OLD_COOKIE", COOKIE)];
    join_beside_broken_path(&mut fleet, &[(3, Absent), (4, Shared)], 2)?;
    fleet.kept_links(&[1, 2])
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn members_that_restart_together_beside_a_broken_path_lose_no_write() -> Result<()> {
    let mut fleet = fleet(3, &[Shared; 3])?;
    // Mnesia alone may load the copy of the node that stopped first, if the others start at once.
    for n in 1..=3 {
        fleet.eval(n, ":sys.suspend(MnesiaApp.Writer)")?;
    }
    for n in 1..=3 {
        fleet.stop(n)?;
    }
    fleet.cut(1, 2)?;
    for n in 1..=3 {
        fleet.start(n, Shared)?;
    }
    sleep(BROKEN);
    fleet.repair()?;
    fleet.audit()
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomers_under_exec_lose_no_write() -> Result<()> {
    let mut fleet = Fleet::new(4)?;
    fleet.under_exec = true;
    fleet.boot_members(&[Shared, Shared])?;
    join_beside_broken_path(&mut fleet, &[(3, Absent), (4, Shared)], 2)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn newcomer_under_exec_does_not_start_while_its_path_stays_broken() -> Result<()> {
    let mut fleet = Fleet::new(3)?;
    fleet.under_exec = true;
    fleet.boot_members(&[Shared, Shared])?;
    fleet.cut(3, 2)?;
    fleet.start(3, Shared)?;

    wait::until("the end of the wait", PATIENCE, || {
        fleet
            .line(3, BOOTED)
            .or_else(|| fleet.line(3, ":kept_out_of_mnesia"))
    });
    assert_eq!(fleet.line(3, BOOTED), None, "{}", fleet.log(3));
    assert!(!fleet.until_ended(3)?.success(), "{}", fleet.log(3));
    fleet.stop(3)?;
    fleet.audit()?;
    fleet.kept_links(&[1, 2])
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn rust_node_as_newcomer_and_as_member_loses_no_write() -> Result<()> {
    let mut fleet = fleet(4, &[Shared, Shared])?;
    let list = fleet.lab.dir().join("nodes");
    fs::write(&list, [1, 2, 3, 4].map(name).join("\n"))?;
    fleet.cut(3, 2)?;
    epmd_on(fleet.host(3))?;

    // The threads of a runtime inherit the network of the thread that builds it.
    let runtime = fleet.host(3).inside(tokio::runtime::Runtime::new)??;
    let node = runtime.block_on(runtime.spawn(async move {
        let node = Node::builder(name(3)).cookie(COOKIE).start().await?;
        node.join(Topology::new("file").option("path", &*list))
            .await?;
        anyhow::Ok(node)
    }))??;
    fleet.set_listed(3, true)?;
    sleep(BROKEN);
    fleet.repair()?;
    wait::until("the Rust node's links", PATIENCE, || {
        (node.list().len() == 2).then_some(())
    });
    fleet.audit()?;

    fleet.cut(4, 1)?;
    join_beside_broken_path(&mut fleet, &[(4, Shared)], 2)?;
    fleet.kept_links(&[1, 2])
}

#[test]
#[ignore = "a measurement: cargo xtask test --all repeats"]
fn far_boots_meet_all_members() -> Result<()> {
    for role in [Shared, Absent] {
        let mut fleet = fleet(4, &[role; 3])?;
        fleet.lab.set_round_trip(4, Duration::from_millis(300))?;
        for _ in 0..3 {
            fleet.start(4, role)?;
            let line = fleet.until_logged(4, "boot: ");
            println!("{role:?}: {line}");
            assert!(line.contains("3 peers"), "{line}");
            fleet.audit()?;
            fleet.stop(4)?;
        }
    }
    Ok(())
}
