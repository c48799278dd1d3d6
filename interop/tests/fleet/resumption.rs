//! A machine that the others have dropped comes back with its old links. It must leave one
//! singleton. `shield.rs` tests that the shield harms nothing else.
//!
//! The long tests fail only above a ceiling of wrong endings. The rates beside the ceilings include
//! runs on OTP 25. At these rates all tests pass on more than 19 nights of 20, if the cases are
//! independent.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use trunkline_interop::reliability::{Event, Kind, Mesh, Setup, Trial, name, wrongful};
use trunkline_interop::wait;

use crate::dead_hosts::with_dead_after;
use crate::shield::until_idle_on;
use crate::trials::known;

const PATIENCE: Duration = Duration::from_secs(90);

/// Longer than the shield's hold and the longest pause of `global` between two attempts.
const SETTLES: Duration = Duration::from_secs(15);

const SEVERAL_SCHEDULERS: &[&str] = &["+S", "2:2"];

/// The reason with which the first old link of the resumed node ends.
#[derive(Clone, Copy, Debug, PartialEq)]
enum FirstEnd {
    /// Whichever comes first. It is mostly a reset.
    Any,
    Reset,
    /// A peer dials before an old link has been reset.
    Replaced,
    /// The agent leaves before an old link has been reset.
    Left,
}

#[derive(Debug, Default)]
struct Endings {
    wrong: usize,
    /// How often nodes that had stayed lost each other.
    tears: usize,
}

/// Rarely the near link returns during the exchange of names with the far node, and OTP loses the
/// name (ADR 18, fault 3). So one wrong ending gets a second fleet. Without the shield nine of ten
/// end wrong.
#[test]
fn resumed_machine_leaves_one_singleton_beside_a_far_node() -> Result<()> {
    let ends_right = || resume(&nodes(3, 80), 2, FirstEnd::Any, 1).map(|it| it.wrong == 0);
    ensure!(ends_right()? || ends_right()?, "two wrong endings");
    Ok(())
}

/// A registration first locks the node with the highest name. On that node it can get the lock
/// before the shield does.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn at_most_six_of_sixty_resumptions_of_each_host_in_turn_end_wrong() -> Result<()> {
    let setups = [&[][..], SEVERAL_SCHEDULERS].map(|flags| Setup {
        flags,
        ..nodes(3, 80)
    });
    let mut wrong = 0;
    for host in 1..=3 {
        let fleets = setups.iter().cycle().take(4);
        let endings = side_by_side(fleets, |setup| resume(setup, host, FirstEnd::Any, 5))?;
        println!("20 resumptions of host {host}: {endings:?}");
        wrong += endings.wrong;
    }
    // The rate is 0 in 120.
    ensure!(wrong <= 6, "{wrong} wrong endings");
    Ok(())
}

/// Two and three nodes, near and far. Only several schedulers may cost wrong endings.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn each_kind_of_resumption() -> Result<()> {
    // With several schedulers the rate is 1 in 30.
    for (flags, allowed) in [(&[][..], 0), (SEVERAL_SCHEDULERS, 2)] {
        let fleets = [(2, 0), (2, 80), (3, 0), (3, 80)].map(|(size, far)| Setup {
            flags,
            ..nodes(size, far)
        });
        let mut wrong = 0;
        for end in [FirstEnd::Reset, FirstEnd::Replaced, FirstEnd::Left] {
            // Of two nodes, neither learns that it was dropped.
            let fleets = fleets
                .iter()
                .filter(|it| end != FirstEnd::Left || it.nodes > 2);
            wrong += side_by_side(fleets, |setup| resume(setup, 2, end, 1))?.wrong;
        }
        println!("10 resumptions with {flags:?}: {wrong} wrong");
        ensure!(wrong <= allowed, "{wrong} wrong endings with {flags:?}");
    }
    Ok(())
}

/// The host runs on while it is cut off, and its application sends to all nodes.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn host_of_five_returns_from_dead_after() -> Result<()> {
    let fleets = [0, 250].map(|far| with_dead_after(nodes(5, far), Duration::from_secs(5)));
    let mut wrong = 0;
    for setup in &fleets {
        let endings = side_by_side([setup; 3], |setup| {
            repeat(setup, 4, |mesh, round| {
                if round == 0 {
                    mesh.applications_dial_every(200)?;
                }
                until_no_registration_runs(mesh, 5);
                until_idle_on(mesh, 5);
                mesh.cut(&Vec::from_iter((1..5).map(|other| (other, 5))))?;
                until_dropped(mesh, 5);
                // TCP's pauses grow, so each return meets another moment.
                thread::sleep(Duration::from_millis(2000 + 3100 * round as u64));
                mesh.repair().map(|()| 5)
            })
        })?;
        println!("12 returns of {:?}: {endings:?}", setup.far);
        wrong += endings.wrong;
    }
    // The rate is 4 in 96.
    ensure!(wrong <= 3, "{wrong} wrong endings");
    Ok(())
}

/// The package and a singleton on host 1. The last host is this many milliseconds away.
fn nodes(size: u8, far: u64) -> Setup {
    Setup {
        nodes: size,
        far: Vec::from_iter((far > 0).then_some((size, far))),
        // `Trunkline.Singleton` would end a duplicate that the shield has let through.
        claim_loop: true,
        ..Trial::new(&known("app-machine-resumes")).setup
    }
}

/// Suspends and resumes `host` in each of `times` rounds.
fn resume(setup: &Setup, host: u8, end: FirstEnd, times: usize) -> Result<Endings> {
    let mut setup = setup.clone();
    // The far node is the third party: it neither resumes nor has the singleton.
    if host == 3 {
        setup.far.iter_mut().for_each(|far| far.0 = 2);
    }
    repeat(&setup, times, |mesh, _| {
        // The agent's leave can come before a reset.
        for _ in 0..3 {
            if resume_once(mesh, host, end)? {
                return Ok(host);
            }
            mesh.until_whole(PATIENCE);
        }
        bail!("the first link does not end as {end:?}:\n{}", mesh.report())
    })
}

/// A node that resumes with the singleton claims no name, so it would test nothing.
fn move_singleton(mesh: &Mesh, to: u8) -> Result<()> {
    if mesh.singletons() != [to].into() {
        // Only the registrar of this node can share the lock, so it wins the race.
        let kill = "global:trans({global, element(9, global:info())}, fun() ->
            exit(global:whereis_name(singleton), kill), timer:sleep(1000) end)";
        mesh.eval(to, kill)?;
    }
    wait::until("the singleton's move", PATIENCE, || {
        (is_right(mesh) && mesh.singletons() == [to].into()).then_some(())
    });
    (1..=mesh.size()).for_each(|n| until_no_registration_runs(mesh, n));
    Ok(())
}

/// Returns whether the first old link has ended as wanted.
fn resume_once(mesh: &mut Mesh, host: u8, end: FirstEnd) -> Result<bool> {
    let owner = if host == 1 { 2 } else { 1 };
    move_singleton(mesh, owner)?;
    until_idle_on(mesh, host);
    mesh.suspend(host)?;
    until_dropped(mesh, host);
    let before = losses(mesh, host).len();

    let no_reset = ["iifname eth0 tcp flags & (rst|fin) != 0 drop"];
    let no_dial = ["iifname eth0 tcp flags & (syn|ack) == syn drop"];
    let (rules, reason) = match end {
        FirstEnd::Any => (Vec::new(), None),
        FirstEnd::Reset => (no_dial.to_vec(), Some("connection_closed")),
        FirstEnd::Replaced => (no_reset.to_vec(), Some("wait_pending")),
        FirstEnd::Left => ([no_reset, no_dial].concat(), Some("disconnect")),
    };
    if end == FirstEnd::Replaced {
        let dial = format!("net_kernel:connect_node('{}')", name(host));
        mesh.host(host).open_firewall()?;
        mesh.host(host).firewall(&rules)?;
        mesh.host(owner).open_firewall()?;
        mesh.eval(owner, &format!("spawn(fun() -> {dial} end)"))?;
    }
    mesh.resume(host, &rules)?;

    let first = wait::until("the first old link ends", PATIENCE, || {
        losses(mesh, host).into_iter().nth(before)
    });
    mesh.host(host).open_firewall()?;
    let is_staged = |why: &str| reason.is_none_or(|it| it == why);
    Ok(matches!(&first.kind, Kind::Down(_, why) if is_staged(why)))
}

/// Plays `fault` so many times. It returns the host that has come back. A fleet that ends wrong is
/// replaced.
fn repeat(
    setup: &Setup,
    times: usize,
    fault: impl Fn(&mut Mesh, usize) -> Result<u8>,
) -> Result<Endings> {
    let mut endings = Endings::default();
    let mut left = times;
    while left > 0 {
        let mut mesh = Mesh::start(setup.clone())?;
        let rounds = 0..left;
        for round in rounds {
            left -= 1;
            let begun = mesh.events().last().map_or(0, |it| it.at);
            let back = fault(&mut mesh, round)?;
            let whole = mesh.until_whole(PATIENCE);
            whole.with_context(|| format!("no whole mesh:\n{}", mesh.report()))?;

            let stayed =
                |it: &Event| !matches!(it.kind, Kind::Down(n, _) if n == back || it.on == back);
            let events = mesh.events();
            let mut lost = wrongful(&events, &[]).into_iter();
            endings.tears += usize::from(lost.any(|it| it.at > begun && stayed(&it)));
            if wait::within(SETTLES, || is_right(&mesh).then_some(())).is_none() {
                let events = mesh.events().into_iter().filter(|it| it.at > begun);
                println!(
                    "wrong, with {:?}: {:?}",
                    setup.flags,
                    Vec::from_iter(events)
                );
                endings.wrong += 1;
                break;
            }
        }
    }
    Ok(endings)
}

/// Whether one singleton runs, and each node has its name.
fn is_right(mesh: &Mesh) -> bool {
    let [host] = Vec::from_iter(mesh.singletons())[..] else {
        return false;
    };
    (1..=mesh.size()).all(|n| {
        let owner = mesh.eval(n, "node(global:whereis_name(singleton))");
        owner.is_ok_and(|owner| owner.trim_matches('\'') == name(host))
    })
}

/// A far node may still register after its last return, and the shield can't undo that.
fn until_no_registration_runs(mesh: &Mesh, host: u8) {
    let function = "process_info(element(9, global:info()), current_function)";
    wait::until("an idle registrar", PATIENCE, || {
        mesh.eval(host, function).ok()?.find("loop_the_registrar")
    });
}

/// Waits until no other node has a link to this one.
fn until_dropped(mesh: &Mesh, host: u8) {
    let has_lost = |n| {
        mesh.eval(n, "nodes()")
            .is_ok_and(|it| !it.contains(&name(host)))
    };
    wait::until("the drop", PATIENCE, || {
        thread::sleep(Duration::from_millis(200));
        (1..=mesh.size())
            .all(|n| n == host || has_lost(n))
            .then_some(())
    });
    // The agents end the dials to a dropped host for a second.
    thread::sleep(Duration::from_millis(1500));
}

fn losses(mesh: &Mesh, on: u8) -> Vec<Event> {
    let mut events = mesh.events();
    events.retain(|it| it.on == on && matches!(it.kind, Kind::Down(..)));
    events
}

fn side_by_side<'a>(
    setups: impl IntoIterator<Item = &'a Setup>,
    play: impl Fn(&Setup) -> Result<Endings> + Sync,
) -> Result<Endings> {
    thread::scope(|scope| {
        let play = &play;
        let fleets = setups.into_iter().map(|it| scope.spawn(move || play(it)));
        let mut all = Endings::default();
        for fleet in Vec::from_iter(fleets) {
            let Endings { wrong, tears } = fleet.join().unwrap()?;
            (all.wrong, all.tears) = (all.wrong + wrong, all.tears + tears);
        }
        Ok(all)
    })
}
