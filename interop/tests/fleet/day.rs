//! Days of ordinary events, with the package as a child.
//!
//! A day fails at once on what must never happen: a duplicate singleton or a missing link that
//! outlasts its step by 30 s, or a slow source's drop or backoff by 10 s. It prints each other
//! surprise with its timeline, and fails only above a ceiling. When a day fails, first compare its
//! timelines with the known kinds in `interop/RESULTS.md`.
//!
//! The rates below include runs on OTP 25. At these rates all days stay within their ceilings on
//! about 9 nights of 10, if the events are independent.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::reliability::day::{Day, Event, Network};
use trunkline_interop::reliability::{Kind, Mesh, Player, Source, Trial};
use trunkline_interop::terms::Random;
use trunkline_interop::wait;

use crate::trials::known;

/// The most surprises in 100 events, with the package or Rust services. The rate is 6 in 700.
const LAN_CEILING: usize = 4;

/// The same across regions, where the rate is 18 in 500.
const REGIONS_CEILING: usize = 8;

/// The same for 60 events under another source than DNS.
const fn ceiling(source: Source) -> usize {
    match source {
        // The rate is 9 in 240.
        Source::Gossip | Source::Fixed => 8,
        // The rate is 7 in 360, so this ceiling is the likeliest to be exceeded.
        _ => 3,
    }
}

#[test]
fn ten_events_in_a_lan_leave_one_singleton_and_a_whole_cluster() -> Result<()> {
    let day = Day {
        judges_times: false,
        ..Day::new(37, 10, Network::Lan)
    };
    let tally = day.run()?;
    assert_eq!((tally.events, tally.surprises), (10, vec![]));
    assert!(tally.warnings > 0, "a killed node is worth a warning");
    Ok(())
}

#[test]
fn deploy_in_place_on_droplets_costs_no_call_and_no_duplicate() -> Result<()> {
    deploy_in_place(Source::Api)
}

#[test]
fn deploy_in_place_under_gossip_costs_no_call_and_no_duplicate() -> Result<()> {
    deploy_in_place(Source::Gossip)
}

fn deploy_in_place(source: Source) -> Result<()> {
    let day = Day {
        source,
        only: &[Event::DeployInPlace],
        judges_times: false,
        ..Day::new(1, 1, Network::Lan)
    };
    let tally = day.run()?;
    assert_eq!((tally.events, tally.surprises), (1, vec![]));
    Ok(())
}

/// The manual's way to prevent OTP's fault 4 without `Trunkline.Singleton`. The wait is shorter than
/// OTP's own for a dead host.
#[test]
fn restart_beside_a_dead_host_leaves_one_singleton_with_await_above_dead_after() -> Result<()> {
    let mut setup = Trial::new(&known("app-power-loss")).setup;
    setup.claim_loop = true;
    setup.player = Player::DeadAfter;
    setup.flags = &["-trunkline", "start", "child", "await", "30000"];
    let mut mesh = Mesh::start(setup)?;

    mesh.crash_host(2)?;
    mesh.stop_node(1)?;
    mesh.reboot(1)?;
    wait::until("the second boot", Duration::from_secs(120), || {
        let events = mesh.events().into_iter();
        events
            .filter(|it| it.on == 1 && it.kind == Kind::Name)
            .nth(1)
    });
    mesh.until_whole(Duration::from_secs(90))
        .context("the drop")?;
    assert_eq!(mesh.singletons().len(), 1, "{:?}", mesh.events());
    assert!(!mesh.log().contains(" ms, the "), "{}", mesh.report());
    Ok(())
}

#[test]
fn boot_that_outlasts_its_wait_names_the_slow_line() -> Result<()> {
    let mut setup = Trial::new(&known("app-far-host-deleted")).setup;
    (setup.nodes, setup.far) = (1, vec![(1, 250)]);
    setup.flags = &["-trunkline", "await", "25000"];
    let mut mesh = Mesh::start(setup)?;

    // The exchange of names takes longer than any boot needs for its link.
    mesh.eval(1, "sys:suspend(global_name_server)")?;
    mesh.start_unready(2)?;
    let warning = wait::until("the warning", Duration::from_secs(120), || {
        let log = mesh.log_of(2);
        log.lines()
            .find(|it| it.contains(" ms, the "))
            .map(str::to_owned)
    });
    assert!(
        warning.contains("the line to app@10.20.0.1 is slow"),
        "{warning}"
    );
    Ok(())
}

#[test]
fn deleted_host_is_dropped_without_waiting_for_the_next_poll() -> Result<()> {
    let mut setup = Trial::new(&known("dead-host-dns")).setup;
    setup.topology = "polling_interval = \"10m\"".to_owned();
    let mut mesh = Mesh::start(setup)?;

    // No agent can know of this before its next question.
    mesh.list_only(|host| host != 2)?;
    mesh.crash_host(2)?;
    wait::until("the drop", Duration::from_secs(90), || {
        mesh.log()
            .find("disconnected app@10.20.0.2: it has left the list")
    });
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn drained_hosts_that_vanish_are_not_called_alive() -> Result<()> {
    let mut setup = Trial::new(&known("dead-host-dns")).setup;
    (setup.nodes, setup.source) = (5, Source::File);
    let mut mesh = Mesh::start(setup)?;

    // The alarm is due 20 to 25 s after this, and the drop 10 s after the crash.
    mesh.list_only(|host| host <= 3)?;
    thread::sleep(Duration::from_secs(15));
    mesh.crash_host(4)?;
    mesh.crash_host(5)?;
    mesh.until_whole(Duration::from_secs(90))
        .context("the drop")?;
    wait::stays("no alarm about the source", Duration::from_secs(10), || {
        let log = mesh.log();
        if log.contains("which are alive") {
            Err(log)
        } else {
            Ok(())
        }
    });
    Ok(())
}

#[test]
#[ignore = "the long tier: 40 minutes"]
fn hundred_events_in_a_lan_stay_below_the_ceiling() -> Result<()> {
    hundred_events(Network::Lan, LAN_CEILING)
}

#[test]
#[ignore = "the long tier: 50 minutes"]
fn hundred_events_across_regions_stay_below_the_ceiling() -> Result<()> {
    hundred_events(Network::Regions, REGIONS_CEILING)
}

#[test]
#[ignore = "the long tier: 45 minutes"]
fn hundreds_of_events_under_the_other_sources_stay_below_the_ceiling() -> Result<()> {
    let seed = Random::from_environment().number();
    let others = Source::OF_DAYS.into_iter().filter(|it| *it != Source::Dns);
    let days = others.map(|source| Day {
        source,
        ..Day::new(seed, 60, Network::Lan)
    });
    thread::scope(|scope| {
        let play = |day: Day| day.run()?.judge(ceiling(day.source)).context(day);
        let days = Vec::from_iter(days.map(|day| scope.spawn(move || play(day))));
        days.into_iter().try_for_each(|day| day.join().unwrap())
    })
}

fn hundred_events(network: Network, ceiling: usize) -> Result<()> {
    let seed = Random::from_environment().number();
    Day::new(seed, 100, network).run()?.judge(ceiling)
}

#[test]
#[ignore = "the long tier: 40 minutes"]
fn hundred_events_of_rust_services_stay_below_the_ceiling() -> Result<()> {
    let day = Day {
        service: Some(env!("CARGO_BIN_EXE_reliability").into()),
        ..Day::new(Random::from_environment().number(), 100, Network::Lan)
    };
    day.run()?.judge(LAN_CEILING)
}

#[test]
#[ignore = "the long tier: 40 minutes"]
fn hundred_events_of_rust_services_on_droplets_stay_below_the_ceiling() -> Result<()> {
    let day = Day {
        source: Source::Api,
        service: Some(env!("CARGO_BIN_EXE_reliability").into()),
        ..Day::new(Random::from_environment().number(), 100, Network::Lan)
    };
    day.run()?.judge(LAN_CEILING)
}
