//! A whole mesh whose `global` tables differ: the alarm, `doctor`, and the repair that it advises.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use trunkline_interop::reliability::{Mesh, Setup, name};

use crate::dead_hosts::{hosts, with_dead_after};
use crate::drops::Watched;

const ALARM: &str = "WARN alarm (global_disagrees): the nodes disagree about global names: ";
const TOKEN: &str = "hush-token";
const OWNER: &str = "case global:whereis_name(singleton) of undefined -> none; P -> {node(P), erpc:call(node(P), erlang, pid_to_list, [P])} end";

#[test]
fn disagreement_after_a_lost_link_is_named_everywhere_and_the_advice_repairs_it() -> Result<()> {
    let mut fleet = Watched::start(Setup {
        rust_member: Some(2),
        ..hosts(4)
    })?;
    let process = "P = spawn(timer, sleep, [infinity]), register(singleton, P)";
    fleet.mesh.eval(
        1,
        &format!("{process}, yes = global:register_name(singleton, P)"),
    )?;
    fleet.mesh.kill_node(4);
    fleet.mesh.restart_node(4)?;
    let mesh = &fleet.mesh;
    let agrees = || (mesh.eval(4, OWNER).ok()? == mesh.eval(1, OWNER).ok()?).then_some(());
    fleet.until("the name", agrees);
    mesh.eval(4, "global:sync()")?;
    assert!(!has_compared(mesh, 1));

    // These are the requests that `global` sends to each node under its lock.
    let forget = "gen_server:call(global_name_server, {unregister, singleton})";
    let take = "gen_server:call(global_name_server, {register, singleton, P, fun global:random_exit_name/3})";
    mesh.eval(3, forget)?;
    let session = take.replace("singleton, P", &format!("{{session, <<{TOKEN:?}>>}}, P"));
    mesh.eval(4, &format!("{forget}, {process}, {take}, {session}"))?;
    for n in [1, 3] {
        fleet.until("the alarm", || mesh.log_of(n).find(ALARM));
    }
    assert!(has_compared(mesh, 1));
    let status = mesh.status(1)?;
    let headline = "3 of 3 peers connected, but the nodes disagree about global names\n";
    assert!(status.contains(headline), "{status}");

    // Hooks and telemetry get the text of the log.
    let events = || Some(mesh.say(1, &["events", "--json"]).ok()?.out);
    let events = fleet.until("the event", || {
        events().filter(|it| it.contains(":session"))
    });
    for shown in [status, mesh.log_of(1), events] {
        let is_redacted = shown.contains("{:session, _}") && !shown.contains(TOKEN);
        assert!(is_redacted, "{shown}");
    }

    let finding = mesh.first_finding(1)?;
    let [one, two, three, four] = [1, 2, 3, 4].map(name);
    for part in [
        "✗ global the nodes disagree about global names: :singleton is <0.".to_owned(),
        format!("> on {one} for {one}, {two}, but <0."),
        format!("> on {four} for {four}, but unknown to {three};"),
        "{:session, _} is <0.".to_owned(),
    ] {
        assert!(finding.contains(&part), "{part}: {finding}");
    }
    // These dials would undo a `leave`.
    for n in [1, 3, 4] {
        mesh.eval(
            n,
            &format!("recorder:dial(['{one}', '{three}', '{four}'], 200)"),
        )?;
    }
    assert_eq!(follow_advice(&mut fleet)?, [3, 4]);

    let mesh = &fleet.mesh;
    let lives = |n| mesh.eval(n, "is_pid(whereis(singleton))");
    assert_eq!([lives(1)?, lives(4)?], ["true", "false"]);
    assert_eq!(mesh.eval(4, OWNER)?, mesh.eval(1, OWNER)?);
    fleet.until("the end of the alarm", || {
        mesh.log_of(1).find("alarm over (global_disagrees)")
    });
    assert_eq!(mesh.eval(1, "recorder:disconnects()")?, "0");
    fleet.assert_no_link_lost_among(&[1, 2]);
    Ok(())
}

/// Whether the tables differ depends on the moment of the return, so each run takes another one.
#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn return_of_a_far_host_ends_in_agreement_or_in_an_alarm_whose_advice_helps() -> Result<()> {
    let setup = Setup {
        far: vec![(5, 250)],
        ..hosts(5)
    };
    let mut fleet = Watched::start(with_dead_after(setup, Duration::from_secs(5)))?;
    let singleton = "spawn(fun Run() -> {_, M} = spawn_monitor(fun() -> case global:register_name(singleton, self()) of
        yes -> timer:sleep(infinity);
        no -> monitor(process, global:whereis_name(singleton)), receive _ -> ok end end end),
        receive {_, M, _, _, _} -> Run() end end)";
    for n in (1..=5).rev() {
        fleet.mesh.eval(n, singleton)?;
        fleet.until("the singleton", || {
            fleet.mesh.eval(n, OWNER).ok()?.find('@')
        });
    }
    fleet.mesh.applications_dial_every(200)?;

    fleet.cut_off(5)?;
    fleet.until_lost(5, &[1, 2, 3, 4]);
    fleet.until("a second singleton", || {
        fleet.mesh.eval(1, OWNER).ok()?.find('@')
    });
    // TCP's pauses grow, so the old links outlast the first new one.
    let away = Duration::from_millis(2000 + u64::from(std::process::id()) * 997 % 16_000);
    println!("the host stays away for another {away:?}");
    std::thread::sleep(away);
    fleet.mesh.repair()?;
    fleet.until_whole();
    let mesh = &fleet.mesh;
    let agree = |mesh: &Mesh| (2..=5).all(|n| mesh.eval(n, OWNER).ok() == mesh.eval(1, OWNER).ok());
    fleet.until("the comparisons", || {
        (1..=5).all(|n| has_compared(mesh, n)).then_some(())
    });

    if agree(mesh) {
        assert!(!mesh.log().contains(ALARM), "{}", mesh.log());
    } else {
        fleet.until("the alarm", || mesh.log().find(ALARM));
        println!("these nodes restarted: {:?}", follow_advice(&mut fleet)?);
        assert!(agree(&fleet.mesh));
    }
    Ok(())
}

/// Restarts the nodes that `doctor` names, and waits until it passes. Returns their hosts.
fn follow_advice(fleet: &mut Watched) -> Result<Vec<u8>> {
    let doctor = |mesh: &Mesh| mesh.say(1, &["doctor", "--json", "--timeout=10s"]);
    let report: serde_json::Value = doctor(&fleet.mesh)?.out.parse()?;
    let checks = report["checks"].as_array().into_iter().flatten();
    let found = Vec::from_iter(checks.filter(|it| it["code"] == "global_disagrees"));
    ensure!(found.len() == 1 && report["ok"] == false, "{report}");
    println!("{}", found[0]);

    let is_named = |n: &u8| found[0]["cure"].to_string().contains(&name(*n));
    let hosts = Vec::from_iter((1..=fleet.mesh.size()).filter(is_named));
    hosts.iter().try_for_each(|n| fleet.mesh.stop_node(*n))?;
    hosts.iter().try_for_each(|n| fleet.mesh.restart_node(*n))?;

    fleet.until_whole();
    fleet.until("doctor passes", || {
        doctor(&fleet.mesh).ok().filter(|it| it.code == 0)
    });
    Ok(hosts)
}

/// The agent says so only at `debug`.
fn has_compared(mesh: &Mesh, n: u8) -> bool {
    let log = fs::read_to_string(mesh.host(n).dir().join(format!("node-{n}/agent.log")));
    log.unwrap().contains("compared the global names")
}
