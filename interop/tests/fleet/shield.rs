//! The shield runs at each `nodedown`, so it must delay no ordinary takeover, and block no
//! registration for good. `resumption.rs` tests what it is for.
//!
//! A trace of its requests to `global` shows what it did: `get_known` begins a round of calls, and
//! `get_synced` is the wait for the merge.

use std::time::Duration;

use anyhow::{Result, ensure};
use trunkline_interop::reliability::{Mesh, Player, Setup, name};
use trunkline_interop::wait;

use crate::dead_hosts::hosts;

const PATIENCE: Duration = Duration::from_secs(60);

const SHIELD: &str = include_str!("../../../crates/cluster/src/joining/programs/shield.erl");

/// Runs the singleton, or waits for its end.
const SINGLETON: &str = "spawn(fun Claim() -> case global:register_name(singleton, self()) of
    yes -> timer:sleep(infinity);
    no -> M = monitor(process, global:whereis_name(singleton)), receive {_, M, _, _, _} -> Claim() end end end)";

const STEADY_REGISTRATIONS: &str = "spawn(fun Again() ->
    global:register_name(busy, self()), global:unregister_name(busy), Again() end)";

const IS_SUSPENDED: &str =
    "process_info(element(9, global:info()), status) =:= {status, suspended}";

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_from_a_killed_holder_of_two_waits_for_no_merge() -> Result<()> {
    for load in ["ok", STEADY_REGISTRATIONS] {
        takeover(hosts(2), load, |mesh| {
            mesh.kill_node(2);
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_after_two_of_three_are_killed_waits_for_no_merge() -> Result<()> {
    takeover(hosts(3), "ok", |mesh| {
        mesh.kill_node(3);
        mesh.kill_node(2);
        Ok(())
    })
    .map(drop)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_after_an_orderly_stop_waits_for_no_merge_and_the_stop_logs_nothing() -> Result<()> {
    takeover(hosts(2), STEADY_REGISTRATIONS, |mesh| mesh.stop_node(2))?;

    let mut mesh = start(hosts(3))?;
    mesh.begin_stop(1)?;
    mesh.stop_node(2)?;
    until("the stop", || mesh.has_ended(1));
    assert!(
        !mesh.node_output(1).contains("REPORT"),
        "{}",
        mesh.node_output(1)
    );
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_beside_a_rust_peer_waits_for_no_merge() -> Result<()> {
    let setup = Setup {
        rust_member: Some(2),
        ..hosts(3)
    };
    // The peer still listens, so only the Rust node's answer says that this node isn't alone.
    let mesh = start(setup)?;
    mesh.eval(1, STEADY_REGISTRATIONS)?;
    mesh.eval(3, "global:disconnect()")?;
    until("a round", || requests(&mesh, "get_known") > 0);
    registers(&mesh)?;
    assert_eq!(requests(&mesh, "get_synced"), 0);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn nodes_that_stop_at_once_cost_one_round_of_calls() -> Result<()> {
    let mesh = takeover(hosts(7), "ok", |mesh| {
        // The links end while the first round waits for them.
        (4..=7).for_each(|n| mesh.freeze(n));
        mesh.kill_node(3);
        until_true(mesh, IS_SUSPENDED);
        (4..=7).for_each(|n| mesh.kill_node(n));
        Ok(())
    })?;
    assert_eq!(requests(&mesh, "get_known"), 1);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_beside_mnesia_leaves_it_writable() -> Result<()> {
    let mesh = takeover(hosts(3), "ok", |mesh| {
        mesh.start_mnesia(&[1, 2, 3])?;
        mesh.eval(
            1,
            "{atomic, ok} = mnesia:create_table(t, [{ram_copies, [node() | nodes()]}])",
        )?;
        mesh.kill_node(3);
        Ok(())
    })?;
    let write = "{atomic, ok} = mnesia:transaction(fun() -> mnesia:write({t, 1, 1}) end)";
    mesh.eval(1, write).map(drop)
}

/// The registration has locked this node and waits for a frozen one, when a third link ends.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn registration_that_holds_the_lock_ends_when_the_frozen_peer_wakes() -> Result<()> {
    let mut mesh = start(hosts(4))?;
    mesh.freeze(2);
    mesh.eval(1, SINGLETON)?;
    until_true(&mesh, "ets:member(global_locks, global)");
    mesh.kill_node(3);
    until_true(&mesh, IS_SUSPENDED);

    mesh.thaw(2);
    until_true(&mesh, "is_pid(global:whereis_name(singleton))");
    mesh.eval(2, "yes = global:register_name(other, self())")?;
    assert_eq!(requests(&mesh, "get_synced"), 0);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn registrations_go_on_after_the_shield_the_watcher_or_the_agent_is_killed() -> Result<()> {
    let mut mesh = start(hosts(5))?;
    for (lost, victim) in [(5, "trunkline_shield"), (4, "trunkline_agent"), (3, "")] {
        let shield = until_shield(&mesh);
        mesh.freeze(2);
        mesh.kill_node(lost);
        until_true(&mesh, IS_SUSPENDED);
        match victim {
            "" => mesh.kill_agent(1),
            name => drop(mesh.eval(1, &format!("exit(whereis({name}), kill)"))?),
        }
        if victim == "trunkline_shield" {
            until_true(&mesh, &format!("not ({IS_SUSPENDED})"));
        }

        // The new agent starts while the old shield still has the name.
        mesh.restart_agent(1)?;
        mesh.thaw(2);
        registers(&mesh)?;
        if victim != "trunkline_agent" {
            until("a new shield", || until_shield(&mesh) != shield);
        }
    }

    mesh.kill_agent(1);
    until_true(&mesh, "whereis(trunkline_shield) =:= undefined");
    registers(&mesh)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn no_shield_runs_and_nothing_warns_where_the_watch_is_off() -> Result<()> {
    let mut setups = [hosts(2), hosts(2), hosts(2)];
    setups[0].connect_all = false;
    setups[1].player = Player::Direct;
    setups[2].engine = "on_removed = 'keep'".to_owned();
    for setup in setups {
        let mesh = Mesh::start(setup)?;
        assert_eq!(mesh.eval(1, "whereis(trunkline_shield)")?, "undefined");
        assert!(!mesh.log().contains("WARN"), "{}", mesh.log());
    }
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn no_shield_starts_with_another_record_in_global() -> Result<()> {
    let mesh = Mesh::start(Setup {
        player: Player::Direct,
        ..hosts(2)
    })?;
    let program = program().replace("global_name_server", "Server");
    let starts = |record| {
        let server = format!(
            "spawn(fun() -> receive {{_, From, info}} -> gen_server:reply(From, {record}) end end)"
        );
        let pid = mesh.eval(1, &format!("Agent = self(), Server = {server}, {program}"));
        pid.map(|pid| pid != "false")
    };

    assert!(!starts("erlang:append_element(global:info(), new)")?);
    assert!(!starts("setelement(9, global:info(), new)")?);
    assert!(starts("global:info()")?);
    assert!(
        !mesh.node_output(1).contains("REPORT"),
        "{}",
        mesh.node_output(1)
    );
    Ok(())
}

/// This shield still sees a link that has ended, as when `global` cuts it right after the look.
#[test]
fn shield_does_not_dial_a_peer_whose_link_has_just_ended() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        player: Player::Direct,
        ..hosts(2)
    })?;
    (1..=2).for_each(|n| mesh.kill_agent(n));
    let stale = program().replace("nodes()", "Stale");
    let stale = stale.replace("Global(get_known)", "Stale");
    mesh.eval(
        1,
        &format!("Agent = whereis(init), Stale = nodes(), {stale}"),
    )?;
    until_shield(&mesh);
    until_true(
        &mesh,
        "process_info(whereis(trunkline_shield), status) =:= {status, waiting}",
    );

    mesh.eval(1, "global:disconnect()")?;
    registers(&mesh)?;
    assert_eq!(mesh.eval(1, "nodes()")?, "[]");
    Ok(())
}

/// The shield's program on one line.
fn program() -> String {
    let lines = SHIELD.lines().map(str::trim_start);
    Vec::from_iter(lines.filter(|it| !it.starts_with('%'))).join(" ")
}

/// The last host has the singleton, and host 1 takes it over after `fault`. It runs `load` meanwhile.
fn takeover(setup: Setup, load: &str, fault: impl Fn(&mut Mesh) -> Result<()>) -> Result<Mesh> {
    let mut mesh = start(setup)?;
    let holds = |n| {
        format!(
            "(catch node(global:whereis_name(singleton))) =:= '{}'",
            name(n)
        )
    };
    mesh.eval(mesh.size(), SINGLETON)?;
    until_true(&mesh, &holds(mesh.size()));
    mesh.eval(1, SINGLETON)?;
    mesh.eval(1, load)?;

    fault(&mut mesh)?;
    until_true(&mesh, &holds(1));
    until("a round", || requests(&mesh, "get_known") > 0);
    registers(&mesh)?;
    ensure!(requests(&mesh, "get_synced") == 0, "it waited for a merge");
    Ok(mesh)
}

/// A mesh whose first shield is traced.
fn start(setup: Setup) -> Result<Mesh> {
    let mesh = Mesh::start(setup)?;
    until_shield(&mesh);
    mesh.eval(
        1,
        "register(tracer, spawn(timer, sleep, [infinity])),
         erlang:trace(whereis(trunkline_shield), true, [send, {tracer, whereis(tracer)}])",
    )?;
    Ok(mesh)
}

/// How often the traced shield has sent this request to `global`.
fn requests(mesh: &Mesh, request: &str) -> usize {
    let count = format!(
        "{{_, All}} = process_info(whereis(tracer), messages),
         length([1 || {{trace, _, send, {{_, _, {request}}}, _}} <- All])"
    );
    mesh.eval(1, &count).unwrap().parse().unwrap()
}

fn registers(mesh: &Mesh) -> Result<()> {
    let register = "yes = global:register_name(make_ref(), spawn(timer, sleep, [1000]))";
    mesh.eval(1, register).map(drop)
}

fn until_shield(mesh: &Mesh) -> String {
    wait::until("the shield", PATIENCE, || {
        mesh.eval(1, "pid_to_list(whereis(trunkline_shield))").ok()
    })
}

fn until_true(mesh: &Mesh, expression: &str) {
    until(expression, || {
        mesh.eval(1, expression).is_ok_and(|it| it == "true")
    });
}

fn until(what: &str, holds: impl Fn() -> bool) {
    wait::until(what, PATIENCE, || holds().then_some(()));
}
