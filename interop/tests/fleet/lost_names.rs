//! A late `init_connect_ack` makes OTP delete a peer's names on a new node. The package restores
//! them before the application starts. `far_boots.rs` has boots that meet this moment by chance.

use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::otp::Release;
use trunkline_interop::reliability::{Kind, Mesh, Setup, Transport, name};
use trunkline_interop::wait;

use crate::shield::{STEADY_REGISTRATIONS, until_idle_on};
use crate::trials::trial;

const PATIENCE: Duration = Duration::from_secs(60);

/// The host of the singleton. Its ack is late.
const OWNER: u8 = 1;
/// The host from which the new node gets its names.
const FIRST: u8 = 2;
const NEW: u8 = 9;

/// What the package runs at the end of a boot's wait.
const SYNC: &str = "'Elixir.Trunkline.Global':sync()";

/// Makes only this node lose the singleton's name.
const FORGET: &str = "gen_server:call(global_name_server, {unregister, singleton})";

const HAS_NAME: &str = "true = is_pid(global:whereis_name(singleton))";

#[test]
fn boot_after_a_late_ack_starts_no_second_singleton_and_keeps_the_resolvers() -> Result<()> {
    let mut mesh = Mesh::start(members(2))?;
    let resolver = "fun global:notify_all_name/3";
    let own = format!("yes = global:register_name(own, whereis(init), {resolver})");
    mesh.eval(OWNER, &own)?;
    join_with_late_ack(&mut mesh)?;
    boots_with_the_name(&mut mesh)?;

    for n in [OWNER, FIRST, NEW] {
        let found = mesh.eval(n, "ets:lookup_element(global_names, own, 3)")?;
        assert_eq!(found, resolver, "host {n}");
    }
    assert!(!mesh.log_of(NEW).contains("warning"), "{}", mesh.report());
    assert!(!mesh.log_of(FIRST).contains("restored"), "{}", mesh.log());

    // A restored name ends with its owner, as any other does.
    mesh.kill_node(OWNER);
    until(&mesh, NEW, "undefined = global:whereis_name(own)");
    Ok(())
}

#[test]
fn boot_waits_for_the_names_that_another_newcomer_has_yet_to_pass_on() -> Result<()> {
    const OTHER: u8 = 8;
    let mut mesh = Mesh::start(members(1))?;
    for n in [OTHER, NEW] {
        mesh.start_without_application(n, false)?;
    }
    let connect = |n| format!("true = net_kernel:connect_node('{}')", name(n));
    mesh.eval(NEW, &format!("{}, ok = global:sync()", connect(OTHER)))?;

    // Thousands of names keep the server busy for seconds after `resolved`. The owner sends that
    // only when it has the other side's, so it ends its own part of the exchange. The other side's
    // may arrive before or after the owner's `exchange_ops`.
    let pause = "sys:install(global_name_server, {fun
        (_, {in, {_, Cast}}, _) when element(1, Cast) =:= resolved -> receive go_on -> done end;
        (State, _, _) -> State end, none})";
    let late = "sys:install(global_name_server, {fun
        (_, {in, {_, Cast}}, _) when element(1, Cast) =:= resolved -> done;
        (_, {in, {_, Cast}}, _) when element(1, Cast) =:= exchange_ops ->
            receive {_, Other} = Message when element(1, Other) =:= resolved -> self() ! Message, done end;
        (State, _, _) -> State end, none})";
    mesh.eval(OWNER, late)?;
    mesh.eval(OTHER, pause)?;
    mesh.eval(OTHER, &connect(OWNER))?;
    until(
        &mesh,
        NEW,
        "[_, _] = gen_server:call(global_name_server, get_synced)",
    );
    mesh.eval(NEW, "undefined = global:whereis_name(singleton)")?;

    let boot = format!(
        "{{_, Boot}} = spawn_monitor(fun() -> {SYNC}, exit(is_pid(global:whereis_name(singleton))) end),
         timer:send_after(2000, {{global_name_server, '{}'}}, go_on),
         receive {{_, Boot, _, _, HasName}} -> HasName end",
        name(OTHER)
    );
    assert_eq!(mesh.eval(NEW, &boot)?, "true");
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn five_nodes_that_boot_beside_3000_names_find_them_or_warn() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        flags: &["-trunkline", "start", "child"],
        ..members(1)
    })?;
    let register = "[yes = global:register_name(N, spawn(timer, sleep, [infinity])) || N <- lists:seq(1, 3000)], ok";
    mesh.eval(OWNER, register)?;
    for n in 2..=6 {
        mesh.start_without_application(n, false)?;
    }
    // The newcomers meet each other too, and no member dials them first.
    mesh.omit(&Vec::from_iter((2..=6).map(|n| (OWNER, n))))?;
    for n in 2..=6 {
        mesh.set_listed(n, true)?;
    }
    for n in 2..=6 {
        mesh.eval(
            n,
            &format!(
                r#"spawn(fun() ->
                Child = {{'Elixir.Trunkline', [{{query, <<"list-{n}.internal">>}}]}},
                {{ok, _}} = 'Elixir.Supervisor':start_link([Child], [{{strategy, one_for_one}}]),
                persistent_term:put(found, length(global:registered_names())) end)"#
            ),
        )?;
    }

    for n in 2..=6 {
        wait::until(
            "all names at the child's return, or a warning",
            PATIENCE,
            || {
                let found = mesh.eval(n, "persistent_term:get(found)").ok()?;
                let has_warned = mesh.log_of(n).contains(" ms, the ");
                (found == "3001" || has_warned).then(|| println!("host {n}: {found} names"))
            },
        );
    }
    Ok(())
}

#[test]
fn child_returns_and_warns_while_the_name_server_is_busy() -> Result<()> {
    let mut mesh = Mesh::start(members(1))?;
    mesh.start_without_application(NEW, false)?;
    let busy = "ok = application:load(trunkline), application:set_env([{trunkline, [{start, child}, {await, 2000}]}]),
        sys:suspend(global_name_server)";
    mesh.eval(NEW, busy)?;
    mesh.start_application(NEW)?;
    wait::until("the child's return", PATIENCE, || {
        mesh.events()
            .into_iter()
            .find(|it| it.on == NEW && it.kind == Kind::Booted)
    });
    wait::until("the warning", PATIENCE, || {
        mesh.log_of(NEW).find(" ms, the ")
    });
    Ok(())
}

#[test]
fn package_knows_the_newest_otp_of_the_lab() -> Result<()> {
    let mut source = include_str!("../../../elixir/lib/trunkline/lost_names.ex").lines();
    let last = source.find_map(|line| line.trim().strip_prefix("@last_otp "));
    let last: u8 = last.context("no @last_otp")?.parse()?;

    let newest = Release::newest().number();
    assert!(
        newest <= last,
        "the package restores no names on OTP {newest}: read its global.erl, and see ADR 18"
    );
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn name_is_restored_over_tls() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        transport: Transport::Tls,
        ..members(2)
    })?;
    join_with_late_ack(&mut mesh)?;
    boots_with_the_name(&mut mesh)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn name_is_restored_beside_a_rust_member() -> Result<()> {
    let mut mesh = Mesh::start(Setup {
        rust_member: Some(3),
        ..members(2)
    })?;
    mesh.arrive_without_agent(3)?;
    mesh.until_whole(PATIENCE).context("the Rust member")?;
    join_with_late_ack(&mut mesh)?;
    boots_with_the_name(&mut mesh)?;

    assert_eq!(mesh.eval(NEW, "length(nodes())")?, "3");
    assert!(!mesh.log_of(3).contains("WARN"), "{}", mesh.log_of(3));
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn name_is_restored_beside_a_frozen_peer() -> Result<()> {
    let mut mesh = Mesh::start(members(2))?;
    join_with_late_ack(&mut mesh)?;
    mesh.freeze(FIRST);
    mesh.start_application(NEW)?;
    until(&mesh, NEW, HAS_NAME);
    assert_eq!(mesh.eval(NEW, "length(nodes())")?, "2");

    mesh.thaw(FIRST);
    has_booted_with_the_name(&mesh)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn steady_registrations_go_on_and_leave_no_stale_name() -> Result<()> {
    let mut mesh = Mesh::start(members(2))?;
    join_with_late_ack(&mut mesh)?;
    // The owners outlive their names, so a name that is restored after its removal would stay.
    let load = "register(load, spawn(fun Again() ->
        Name = make_ref(), yes = global:register_name(Name, whereis(init)), global:unregister_name(Name),
        receive stop -> ok after 1 -> Again() end end))";
    mesh.eval(OWNER, load)?;
    boots_with_the_name(&mut mesh)?;
    for _ in 0..200 {
        mesh.eval(NEW, &format!("{FORGET}, {SYNC}, {HAS_NAME}"))?;
    }

    mesh.eval(OWNER, "load ! stop")?;
    until(&mesh, OWNER, "undefined = whereis(load)");
    let names = |n| mesh.eval(n, "lists:sort(global:registered_names())");
    assert_eq!(names(NEW)?, names(OWNER)?);

    mesh.eval(OWNER, STEADY_REGISTRATIONS)?;
    mesh.eval(NEW, &format!("{FORGET}, {SYNC}, {HAS_NAME}"))?;
    Ok(())
}

#[test]
fn request_without_an_answer_frees_the_lock_and_no_name_is_overwritten() -> Result<()> {
    let mesh = Mesh::start(members(2))?;
    mesh.eval(FIRST, FORGET)?;
    intercept_register(&mesh, "ok")?;
    mesh.eval(FIRST, SYNC)?;
    until(&mesh, FIRST, "false = ets:member(global_locks, global)");
    wait::until("the warning", PATIENCE, || {
        mesh.log_of(FIRST).find("could not restore")
    });

    let other = "Pid = whereis(init), Row = {register, singleton, Pid, fun global:random_exit_name/3},
        global:trans({global, self()}, fun() -> gen_server:call(global_name_server, Row) end, [node()])";
    let stays = format!("{other}, {SYNC}, Pid = global:whereis_name(singleton)");
    mesh.eval(FIRST, &stays)?;
    mesh.eval(OWNER, "yes = global:register_name(next, self())")?;
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn owner_that_freezes_before_the_second_question_costs_a_warning_and_no_lock() -> Result<()> {
    let mut mesh = Mesh::start(members(2))?;
    let block = format!(
        "{FORGET}, erlang:trace_pattern({{global, trans, 4}}, true, [call_count]),
         register(blocker, spawn(fun() ->
             global:set_lock({{global, self()}}, [node()]), spawn(fun() -> {SYNC} end), receive stop -> ok end end))"
    );
    mesh.eval(FIRST, &block)?;
    let waits = "{_, Tries} = erlang:trace_info({global, trans, 4}, call_count), true = Tries > 0";
    until(&mesh, FIRST, waits);

    mesh.freeze(OWNER);
    mesh.eval(FIRST, "blocker ! stop")?;
    wait::until("the warning", PATIENCE, || {
        mesh.log_of(FIRST).find("could not restore")
    });
    until(&mesh, FIRST, "false = ets:member(global_locks, global)");
    Ok(())
}

/// A full link suspends its senders in the same way, and no timeout of a call ends that.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn holder_that_is_suspended_or_killed_frees_the_lock() -> Result<()> {
    let mesh = Mesh::start(members(2))?;
    mesh.eval(FIRST, FORGET)?;
    for fault in [
        "erlang:suspend_process(Holder), timer:sleep(infinity)",
        "exit(Holder, kill)",
    ] {
        intercept_register(&mesh, fault)?;
        mesh.eval(FIRST, SYNC)?;
        mesh.eval(OWNER, "yes = global:register_name(make_ref(), self())")?;
        mesh.eval(FIRST, "undefined = global:whereis_name(singleton)")?;
    }
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn name_is_restored_when_a_link_ends_before_or_after_it_takes_the_lock() -> Result<()> {
    let mut mesh = Mesh::start(members(4))?;
    let lose = |n| {
        let (peer, down) = (name(n), "receive {nodedown, _} -> ok end");
        format!("net_kernel:monitor_nodes(true), rpc:cast('{peer}', erlang, halt, []), {down}")
    };

    until_idle_on(&mesh, FIRST);
    let meanwhile = format!("{}, timer:sleep(100), Server ! Request", lose(4));
    intercept_register(&mesh, &meanwhile)?;
    mesh.eval(FIRST, &format!("{FORGET}, {SYNC}, {HAS_NAME}"))?;
    mesh.kill_node(4);

    // The owner doesn't answer the shield, so that holds the lock until its limit.
    until_idle_on(&mesh, FIRST);
    mesh.eval(OWNER, "sys:suspend(net_kernel)")?;
    let held = "timer:sleep(100), Shield = whereis(trunkline_shield), [{_, Shield, _}] = ets:lookup(global_locks, global)";
    let before = format!("{FORGET}, {}, {held}, {SYNC}, {HAS_NAME}", lose(3));
    mesh.eval(FIRST, &before)?;
    mesh.eval(OWNER, "sys:resume(net_kernel)")?;
    mesh.eval(OWNER, "yes = global:register_name(next, self())")?;
    Ok(())
}

/// Nodes with the package, in a LAN. A busy machine must not end the wait at their boot.
fn members(nodes: u8) -> Setup {
    Setup {
        nodes,
        flags: &["-trunkline", "await", "30000"],
        // `Trunkline.Singleton` would ask the peers for a name that this node lacks.
        claim_loop: true,
        // Earlier releases lose no name at a late ack.
        release: Release::within(27..),
        ..trial("app-rolling-deploy").setup
    }
}

/// The node on [`NEW`] joins before its application starts, as when its peers dial it. Its link to
/// [`OWNER`] comes up during its exchange of names with [`FIRST`]. The resolver of `gate` finds
/// that moment, and the suspension stands for the owner's latency.
fn join_with_late_ack(mesh: &mut Mesh) -> Result<()> {
    mesh.start_without_application(NEW, false)?;
    let [owner, first, new] = [OWNER, FIRST, NEW].map(name);
    let gate = format!(
        "yes = global:register_name(gate, spawn(timer, sleep, [infinity]), fun(_, Pid, _) ->
             erpc:call('{first}', sys, suspend, [{{global_name_server, '{owner}'}}]),
             true = erpc:call('{new}', net_kernel, connect_node, ['{owner}']),
             timer:sleep(100), Pid end)"
    );
    mesh.eval(FIRST, &gate)?;
    mesh.eval(NEW, &gate)?;
    mesh.eval(NEW, &format!("true = net_kernel:connect_node('{first}')"))?;
    until(mesh, NEW, HAS_NAME);

    mesh.eval(OWNER, "sys:resume(global_name_server)")?;
    until(mesh, NEW, "undefined = global:whereis_name(singleton)");
    mesh.eval(NEW, "ok = global:sync()").map(drop)
}

fn boots_with_the_name(mesh: &mut Mesh) -> Result<()> {
    mesh.start_application(NEW)?;
    has_booted_with_the_name(mesh)
}

fn has_booted_with_the_name(mesh: &Mesh) -> Result<()> {
    mesh.await_application(NEW)?;
    let owner = mesh.eval(NEW, "node(global:whereis_name(singleton))")?;
    assert_eq!(owner.trim_matches('\''), name(OWNER), "{}", mesh.report());
    assert_eq!(mesh.singletons(), [OWNER].into());
    wait::until("the log line", PATIENCE, || {
        mesh.log_of(NEW).find("trunkline: restored")
    });
    Ok(())
}

/// On [`FIRST`], `global`'s `Server` doesn't get the next `Request` to register a name, which
/// `Holder` sends. `instead` runs.
fn intercept_register(mesh: &Mesh, instead: &str) -> Result<()> {
    let proxy = format!(
        "Server = whereis(global_name_server),
         Rename = fun(Pid) -> unregister(global_name_server), register(global_name_server, Pid) end,
         Rename(spawn(fun Pass() -> receive
             {{_, {{Holder, _}}, {{register, _, _, _}}}} = Request -> Rename(Server), {instead};
             Other -> Server ! Other, Pass() end end))"
    );
    mesh.eval(FIRST, &proxy).map(drop)
}

/// Waits until the expression raises nothing.
fn until(mesh: &Mesh, host: u8, expression: &str) {
    wait::until(expression, PATIENCE, || mesh.eval(host, expression).ok());
}
