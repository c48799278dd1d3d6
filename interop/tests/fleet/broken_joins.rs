//! What a join costs while a path is broken, with `joins = "auto"` and with `"tested"`. The ignored
//! tests belong to the long tier.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Fault, Kind, Mesh, Outcome, Player, Trial, name};
use trunkline_interop::wait;

use crate::trials::{finish, known, names_pair, saw_name_soon, status_until, trial};

/// Longer than evidence lasts, so that the agents must renew it.
const WHILE: Duration = Duration::from_secs(15);

/// The pause between two looks, each of which starts a process.
const LOOK: Duration = Duration::from_millis(500);

/// Several dials over a broken path time out within this time.
const PATIENCE: Duration = Duration::from_secs(60);

/// The broken paths between a member and two arrivals.
const TO_ARRIVALS: &[(u8, u8)] = &[(2, 4), (2, 5)];

#[test]
fn arrival_with_a_broken_path_costs_one_cut_and_is_then_held() {
    let (outcome, was_linked) = arrival_with_a_broken_path(Player::Agents);
    assert!(was_linked && outcome.wrongful <= cut(4), "{outcome:?}");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn tested_arrival_with_a_broken_path_costs_no_link() {
    let (outcome, was_linked) = arrival_with_a_broken_path(Player::Tested);
    assert!(!was_linked && outcome.wrongful == 0, "{outcome:?}");
}

#[test]
fn two_arrivals_that_are_in_first_keep_out_the_member_that_they_cannot_reach() {
    let trial = two_arrivals(|mesh| two_arrive(mesh, &["-kernel", "net_setuptime", "4"]));
    let (outcome, ()) = finish(&trial, |mesh| {
        until_one_is_held(mesh, TO_ARRIVALS);
        assert_eq!(first_out(mesh), Some(2));
        paths_stay_named(mesh, TO_ARRIVALS);
        Ok(())
    });
    assert_eq!(outcome.still_apart, 1, "{outcome:?}");
    assert!(outcome.wrongful <= 3 * cut(5), "{outcome:?}");
}

/// At most one node is kept out, so the agents dial the two again, and the cuts have no bound.
#[test]
fn two_arrivals_are_dialled_again_and_named_when_the_member_is_in_first() {
    let trial = two_arrivals(|mesh| two_arrive(mesh, &["-kernel", "net_setuptime", "12"]));
    finish(&trial, |mesh| {
        until("both are back, and named", mesh, || {
            let events = mesh.events();
            let links = |n| {
                events
                    .iter()
                    .filter(move |it| it.on == 1 && it.kind == Kind::Up(n))
            };
            links(4).count() > 1 && links(5).count() > 1 && are_named(mesh, TO_ARRIVALS)
        });
        assert_ne!(first_out(mesh), Some(2));
        paths_stay_named(mesh, TO_ARRIVALS);
        Ok(())
    });
}

/// No node can be the only one out, so the agents dial again and again.
#[test]
fn two_broken_paths_without_a_common_end_are_named_without_gaps() {
    const PATHS: &[(u8, u8)] = &[(2, 3), (4, 5)];
    let mut trial = trial("two-broken-paths");
    (trial.setup.nodes, trial.fault.lasts) = (5, Duration::ZERO);
    finish(&trial, |mesh| {
        until("both paths are named", mesh, || are_named(mesh, PATHS));
        paths_stay_named(mesh, PATHS);
        Ok(())
    });
}

/// As beside a `global` singleton, each lost link is back before a round can test a path.
#[test]
fn broken_path_is_named_while_the_application_undoes_each_cut() {
    const PATHS: &[(u8, u8)] = &[(2, 3)];
    let mut trial = Trial::new(&Fault {
        name: "broken-path-application-dials-at-once",
        lasts: Duration::ZERO,
        begin: |mesh| {
            mesh.applications_dial_every(100)?;
            mesh.cut(PATHS)?;
            mesh.notice(PATHS)
        },
        ..known("broken-path")
    });
    trial.setup.nodes = 3;
    finish(&trial, |mesh| {
        until("the path is named", mesh, || are_named(mesh, PATHS));
        Ok(())
    });
}

#[test]
fn wrong_cookie_is_named_when_global_has_cut_no_other_link() {
    let trial = Trial::new(&Fault {
        name: "cookie-of-the-only-missing-link",
        lasts: Duration::ZERO,
        begin: |mesh| {
            mesh.set_other_cookie(2, 4)?;
            mesh.unlink_quietly(2, 4)
        },
        end: |mesh| mesh.shut_down(4),
        ..known("cookie-of-one-pair")
    });
    finish(&trial, |mesh| {
        let names_cookie = |line: &str| line.contains("cookie") && names_pair(line, 2, 4);
        until("the cookie", mesh, || mesh.log().lines().any(names_cookie));
        Ok(())
    });
}

#[test]
fn tested_arrivals_join_the_largest_mesh_while_the_first_host_is_out() {
    let outcome = first_host_out(Player::Tested);
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
    assert!(saw_name_soon(&outcome), "{outcome:?}");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn arrivals_cost_at_most_one_cut_each_while_the_first_host_is_out() {
    let outcome = first_host_out(Player::Agents);
    let most = outcome.starts as usize * cut(5);
    assert!(outcome.wrongful <= most, "{outcome:?}");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn tested_start_with_a_broken_path_keeps_one_node_out_and_costs_no_link() {
    let outcome = start_with_a_broken_path(Player::Tested);
    assert_eq!(outcome.wrongful, 0, "{outcome:?}");
}

#[test]
#[ignore = "a slow fault: cargo xtask test --all repeats"]
fn start_with_a_broken_path_keeps_one_node_out_and_costs_one_cut() {
    let outcome = start_with_a_broken_path(Player::Agents);
    assert!(outcome.wrongful <= cut(6), "{outcome:?}");
}

/// The `nodedown`s when `global` throws both ends of a broken path out of a mesh of this size.
const fn cut(nodes: usize) -> usize {
    2 * 2 * (nodes - 2)
}

/// Also returns whether the new node had a link while its path was broken.
fn arrival_with_a_broken_path(player: Player) -> (Outcome, bool) {
    const PATHS: &[(u8, u8)] = &[(2, 4)];
    let mut trial = Trial::new(&Fault {
        name: "arrival-with-broken-path",
        begin: |mesh| {
            mesh.prepare(4)?;
            mesh.cut(PATHS)?;
            mesh.arrive(4)
        },
        end: Mesh::repair,
        ..known("arrival")
    });
    trial.setup.player = player;
    finish(&trial, |mesh| {
        until_one_is_held(mesh, PATHS);
        let events = mesh.events();
        wait::stays("the hold", WHILE, || match mesh.events() {
            now if now == events => Ok(()),
            now => Err(format!("{:?}\n{}", &now[events.len()..], mesh.report())),
        });
        let warnings = || mesh.log().matches("(kept_out): this node is alone").count();
        until("the lone node warns", mesh, || warnings() > 0);
        Ok(events.iter().any(|it| it.kind == Kind::Up(4)))
    })
}

fn two_arrivals(begin: fn(&mut Mesh) -> Result<()>) -> Trial {
    Trial::new(&Fault {
        name: "two-arrivals-with-broken-paths",
        begin,
        end: Mesh::repair,
        ..known("arrival")
    })
}

/// The end of a path whose dial times out first stays in, and `global` throws the other one out. The
/// member gives up after 7 s. With equal times both ends go, and a race decides which is back first.
fn two_arrive(mesh: &mut Mesh, setup_time: &'static [&'static str]) -> Result<()> {
    (4..=5).try_for_each(|n| mesh.prepare(n))?;
    mesh.cut(TO_ARRIVALS)?;
    (4..=5).try_for_each(|n| mesh.arrive_with(n, setup_time))
}

/// The first peer that host 1 has lost.
fn first_out(mesh: &Mesh) -> Option<u8> {
    mesh.events().into_iter().find_map(|it| match it.kind {
        Kind::Down(peer, _) if it.on == 1 => Some(peer),
        _ => None,
    })
}

fn first_host_out(player: Player) -> Outcome {
    let mut trial = trial("first-host-out");
    trial.setup.player = player;
    let (outcome, status) = finish(&trial, |mesh| {
        // The last restart is 6 s old, or less when a busy machine has let the timetable slip.
        until_one_is_held(mesh, &[(1, 2)]);
        status_until(mesh, 1, |it| names_pair(it, 1, 2))
    });
    assert_eq!(outcome.still_apart, 1, "{outcome:?}");
    assert!(names_pair(&status, 1, 2), "{status}");
    outcome
}

fn start_with_a_broken_path(player: Player) -> Outcome {
    let mut trial = trial("start-with-broken-path");
    trial.setup.player = player;
    let (outcome, ()) = finish(&trial, |mesh| {
        until_one_is_held(mesh, &[(2, 3)]);
        Ok(())
    });
    assert_eq!(outcome.still_apart, 1, "{outcome:?}");
    outcome
}

/// Waits until one node has no link, all others are one mesh, and host 1 names these paths.
fn until_one_is_held(mesh: &Mesh, paths: &[(u8, u8)]) {
    until("one node is held", mesh, || {
        are_named(mesh, paths) && mesh.apart() == 1 && has_lone_node(mesh)
    });
}

fn has_lone_node(mesh: &Mesh) -> bool {
    let mut links = BTreeMap::<u8, BTreeSet<u8>>::new();
    for event in mesh.events() {
        let own = links.entry(event.on).or_default();
        match event.kind {
            Kind::Start => own.clear(),
            Kind::Up(peer) => own.extend([peer]),
            Kind::Down(peer, _) => own.retain(|it| *it != peer),
            _ => {}
        }
    }
    let is_lone = |n| links[n].is_empty() && links.values().all(|peers| !peers.contains(n));
    links.keys().any(is_lone)
}

fn until(what: &str, mesh: &Mesh, is_so: impl Fn() -> bool) {
    let found = wait::within(PATIENCE, || {
        thread::sleep(LOOK);
        is_so().then_some(())
    });
    let status = || mesh.status(1);
    assert!(found.is_some(), "{what}: {:?}\n{}", status(), mesh.report());
}

fn are_named(mesh: &Mesh, paths: &[(u8, u8)]) -> bool {
    mesh.readiness(1)
        .is_ok_and(|text| paths.iter().all(|path| names(&text, *path)))
}

/// Every answer of `status`, `/readyz` and `doctor` on host 1 names each of these paths.
fn paths_stay_named(mesh: &Mesh, paths: &[(u8, u8)]) {
    let stay_named = |what: &str, ask: fn(&Mesh, u8) -> Result<String>| {
        wait::stays(what, WHILE, || {
            thread::sleep(LOOK);
            let text = ask(mesh, 1).map_err(|why| why.to_string())?;
            let names_all = paths.iter().all(|path| names(&text, *path));
            names_all.then_some(()).ok_or(text)
        });
    };
    // `doctor` waits for the hosts that it can't reach, and the others must not miss a gap
    // meanwhile.
    thread::scope(|scope| {
        scope.spawn(|| stay_named("the paths in status", Mesh::status));
        scope.spawn(|| stay_named("the paths in /readyz", Mesh::readiness));
        stay_named("the paths in doctor", Mesh::doctor);
    });
}

/// Whether the text has this pair. A list of members that contains both nodes doesn't count.
fn names(text: &str, (one, other): (u8, u8)) -> bool {
    let pair = |between| format!("{}{between}{}", name(one), name(other));
    text.contains(&pair(" and ")) || text.contains(&pair(" - "))
}
