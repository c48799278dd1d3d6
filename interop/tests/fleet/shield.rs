//! The shield takes `global`'s lock at a `nodedown`, so it must block no registration for good.
//! `resumption.rs` tests what it is for.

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

pub(crate) const STEADY_REGISTRATIONS: &str = "spawn(fun Again() ->
    global:register_name(busy, self()), global:unregister_name(busy), Again() end)";

const HOLDS: &str = "ets:match(global_locks, {global, whereis(trunkline_shield), '_'}) =/= []";

/// Ends the link to `Peer` about `Early` microseconds before a sleep of the registrar runs out.
/// The registrar sleeps because the lock is taken, and `rand` tells for how long.
const AIMED_LOSS: &str = "
    (fun Dial() -> net_adm:ping(Peer) =:= pong orelse Dial() end)(),
    Registrar = element(9, global:info()), Test = self(), Lock = {global, Test},
    global:set_lock(Lock, [node()]),
    {module, _} = code:ensure_loaded(rand),
    1 = erlang:trace_pattern({rand, uniform, 1}, [{'_', [], [{return_trace}]}]),
    erlang:trace(Registrar, true, [call, monotonic_timestamp]),
    spawn(fun() -> Test ! global:register_name(make_ref(), self()) end),
    End = receive {trace_ts, _, return_from, _, Sleep, Began} -> Began div 1000 + Sleep * 1000 - Early end,
    erlang:trace(Registrar, false, [all]),
    timer:sleep(max(0, Sleep - 5)),
    (fun Spin() -> erlang:monotonic_time(microsecond) >= End orelse Spin() end)(),
    disconnect_node(Peer),
    timer:sleep(10),
    global:del_lock(Lock, [node()]),
    receive yes -> registered after 40000 -> hangs end";

/// Since OTP 28 a process that is suspended in that moment never wakes.
#[test]
fn registration_goes_on_when_a_link_ends_in_the_last_millisecond_of_its_sleep() -> Result<()> {
    let mesh = start(nodes(2))?;
    for early in (-500..1500).step_by(50) {
        let aimed = format!("Peer = '{}', Early = {early}, {AIMED_LOSS}", name(2));
        assert_eq!(mesh.eval(1, &aimed)?, "registered", "{early} µs early");
    }
    Ok(())
}

#[test]
fn hold_ends_beside_a_frozen_peer_and_losses_in_its_rest_start_no_other() -> Result<()> {
    let mut mesh = start(nodes(4))?;
    mesh.freeze(2);
    mesh.kill_node(4);
    until("the end of the hold", || calls(&mesh, "del_lock") == 1);
    mesh.kill_node(3);
    assert_eq!(mesh.eval(1, HOLDS)?, "false");
    until_true(&mesh, &format!("nodes() =:= ['{}']", name(2)));

    mesh.thaw(2);
    registers(&mesh)?;
    until_idle(&mesh);
    assert_eq!(calls(&mesh, "set_lock"), 1);

    mesh.kill_node(2);
    until("the next hold", || calls(&mesh, "del_lock") == 2);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_follows_a_kill_also_under_steady_registrations() -> Result<()> {
    for (size, load) in [(2, "ok"), (2, STEADY_REGISTRATIONS), (3, "ok")] {
        takeover(nodes(size), load, |mesh| {
            (2..=size).rev().for_each(|n| mesh.kill_node(n));
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn takeover_follows_an_orderly_stop_and_the_stop_logs_nothing() -> Result<()> {
    takeover(nodes(2), STEADY_REGISTRATIONS, |mesh| mesh.stop_node(2))?;

    let mut mesh = start(nodes(3))?;
    mesh.begin_stop(1)?;
    mesh.stop_node(2)?;
    until("the stop", || mesh.has_ended(1));
    let output = mesh.node_output(1);
    assert!(!output.contains("REPORT"), "{output}");
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn answers_of_a_rust_peer_and_a_beam_end_the_hold_before_its_limit() -> Result<()> {
    let mut mesh = start(Setup {
        rust_member: Some(2),
        ..nodes(4)
    })?;
    mesh.kill_node(4);
    until("the end of the hold", || calls(&mesh, "del_lock") == 1);
    assert_eq!(calls(&mesh, "exit"), 0);
    registers(&mesh)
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
    let mut mesh = start(nodes(4))?;
    mesh.freeze(2);
    mesh.eval(1, SINGLETON)?;
    until_true(&mesh, "ets:member(global_locks, global)");
    mesh.kill_node(3);
    until("the shield's try", || calls(&mesh, "set_lock") == 1);
    until_idle(&mesh);

    mesh.thaw(2);
    until_true(&mesh, "is_pid(global:whereis_name(singleton))");
    mesh.eval(2, "yes = global:register_name(other, self())")?;
    assert_eq!(calls(&mesh, "del_lock"), 0);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn lock_is_freed_when_the_shield_the_watcher_or_the_agent_is_killed() -> Result<()> {
    let mut mesh = start(nodes(5))?;
    for (lost, victim) in [(5, "trunkline_shield"), (4, "trunkline_agent"), (3, "")] {
        until_idle(&mesh);
        let shield = until_shield(&mesh);
        mesh.freeze(2);
        mesh.kill_node(lost);
        until_true(&mesh, HOLDS);
        match victim {
            "" => mesh.kill_agent(1),
            name => drop(mesh.eval(1, &format!("exit(whereis({name}), kill)"))?),
        }
        until_true(&mesh, "not ets:member(global_locks, global)");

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
    let mut setups = [nodes(2), nodes(2), nodes(2), hosts(2)];
    setups[0].connect_all = false;
    setups[1].player = Player::Direct;
    setups[2].engine = "on_removed = 'keep'".to_owned();
    // OTP 25.0 has only this flag, and no such parameter.
    setups[3].flags = &[
        "-connect_all",
        "false",
        "-eval",
        "application:unset_env(kernel, connect_all)",
    ];
    for setup in setups {
        let mesh = Mesh::start(setup)?;
        assert_eq!(mesh.eval(1, "whereis(trunkline_shield)")?, "undefined");
        assert!(!mesh.log().contains("WARN"), "{}", mesh.log());
    }
    Ok(())
}

/// This shield still sees a link that has ended, as when `global` cuts it right after the look.
#[test]
fn shield_does_not_dial_a_peer_whose_link_has_just_ended() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        player: Player::Direct,
        ..nodes(2)
    })?;
    (1..=2).for_each(|n| mesh.kill_agent(n));
    let stale = program().replace("nodes()", "Stale");
    mesh.eval(
        1,
        &format!("Agent = whereis(init), Stale = nodes(), {stale}"),
    )?;
    trace(&mesh)?;

    mesh.eval(1, "global:disconnect()")?;
    until("the end of the hold", || calls(&mesh, "del_lock") == 1);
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
    until("the shield's try", || calls(&mesh, "set_lock") > 0);
    registers(&mesh)?;
    ensure!(calls(&mesh, "exit") == 0, "a hold has reached its limit");
    Ok(mesh)
}

fn nodes(size: u8) -> Setup {
    Setup { ..hosts(size) }
}

fn start(setup: Setup) -> Result<Mesh> {
    let mesh = Mesh::start(setup)?;
    trace(&mesh)?;
    Ok(mesh)
}

/// Traces the shield of host 1.
fn trace(mesh: &Mesh) -> Result<()> {
    // The shield does nothing while a merge has the lock.
    mesh.eval(1, "rpc:multicall(global, sync, [])")?;
    until_true(mesh, "not ets:member(global_locks, global)");
    until_idle(mesh);
    let trace = "register(tracer, spawn(timer, sleep, [infinity])),
        [erlang:trace_pattern(It, [{'_', [], [{return_trace}]}])
         || It <- [{global, set_lock, 3}, {global, del_lock, 2}, {erlang, exit, 2}]],
        erlang:trace(whereis(trunkline_shield), true, [call, {tracer, whereis(tracer)}])";
    mesh.eval(1, trace).map(drop)
}

/// How many calls of the traced shield have returned. `set_lock` is a try, `del_lock` the end of a
/// hold, and `exit` a link that has not answered within the limit.
fn calls(mesh: &Mesh, function: &str) -> usize {
    let count = format!(
        "{{_, All}} = process_info(whereis(tracer), messages),
         length([1 || {{trace, _, return_from, {{_, {function}, _}}, _}} <- All])"
    );
    mesh.eval(1, &count).unwrap().parse().unwrap()
}

fn registers(mesh: &Mesh) -> Result<()> {
    let register = "yes = global:register_name(make_ref(), spawn(timer, sleep, [1000]))";
    mesh.eval(1, register).map(drop)
}

/// Waits until the shield on this host is ready for a `nodedown`: it neither holds nor rests.
pub(crate) fn until_idle_on(mesh: &Mesh, host: u8) {
    let look = format!(
        "false = {HOLDS}, [{{_, waiting}}, {{_, {{prim_eval, _, _}}}}] =
         process_info(whereis(trunkline_shield), [status, current_function])"
    );
    until("an idle shield", || mesh.eval(host, &look).is_ok());
}

fn until_idle(mesh: &Mesh) {
    until_idle_on(mesh, 1);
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
