//! A node with the package boots far from some or all members.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::member::PATIENCE;
use trunkline_interop::reliability::{Kind, Mesh};
use trunkline_interop::wait;

use crate::trials::trial;

#[test]
fn boot_between_two_regions_keeps_the_name_of_the_farther_one() -> Result<()> {
    keeps_the_name(180, 250)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn boots_at_other_distances_keep_the_name() -> Result<()> {
    for (nearer, holder) in [(0, 20), (70, 110), (180, 250)] {
        keeps_the_name(nearer, holder)?;
    }
    Ok(())
}

/// At these round trips an undelayed dial reaches the singleton's holder just before the exchange of
/// names with the nearer member ends.
fn keeps_the_name(nearer: u64, holder: u64) -> Result<()> {
    let mut setup = trial("app-far-host-deleted").setup;
    setup.claim_loop = true;
    (setup.nodes, setup.far) = (2, vec![(1, holder)]);
    setup.far.extend((nearer > 0).then_some((3, nearer)));
    setup.flags = &["-trunkline", "await", "30000"];
    let mut mesh = Mesh::start(setup)?;

    // The holder's own dial could meet that moment too, so the node is not listed.
    mesh.start_unready(3)?;
    wait::until("the application's start", PATIENCE, || {
        let mut events = mesh.events().into_iter();
        events.find(|it| it.on == 3 && it.kind == Kind::Name)
    });

    // The delay of the dial relies on this private request.
    mesh.eval(
        3,
        "[_ | _] = gen_server:call(global_name_server, get_synced)",
    )?;
    let owner = mesh.eval(3, "node(global:whereis_name(singleton))")?;
    let case = format!("{nearer} and {holder} ms: {:?}", mesh.events());
    assert_eq!(owner.trim_matches('\''), mesh.name(1), "{case}");
    assert_eq!(mesh.singletons(), [1].into(), "{case}");
    Ok(())
}

/// Each of three members has a singleton, and dials the new node as soon as that listens.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn hundred_boots_of_listed_nodes_leave_no_duplicate() -> Result<()> {
    let regions = [
        [0, 0, 0],
        [20, 0, 40],
        [110, 70, 0],
        [0, 80, 150],
        [250, 180, 70],
    ];
    let fleets = thread::scope(|scope| {
        let fleets = regions.map(|far| scope.spawn(move || twenty_boots(far)));
        fleets.map(|fleet| fleet.join().unwrap())
    });
    let logs = Result::<Vec<_>>::from_iter(fleets)?.concat();
    let count = |text| logs.iter().filter(|log| log.contains(text)).count();
    let (restored, late) = (count("restored"), count(" ms, the "));
    println!("names were restored in {restored} boots, and the wait ran out in {late}");
    Ok(())
}

/// The members are this far away. Returns the log of each new node.
fn twenty_boots(far: [u64; 3]) -> Result<Vec<String>> {
    let mut setup = trial("app-far-host-deleted").setup;
    setup.claim_loop = true;
    setup.far = (1..).zip(far).collect();
    // Of two copies that meet, `global` keeps that on the lower name, which is a member's.
    let hosts = 40..60;
    let distances = hosts.clone().map(|n| (n, u64::from(n) * 37 % 120));
    setup.far.extend(distances);
    let mut mesh = Mesh::start(setup)?;
    // `small_app.erl` has the first singleton. It joins this group when the boot's wait has ended.
    let claim = |names: &str| {
        format!(
            "[register(Name, spawn(fun Claim() -> case pg:get_local_members(broadcasts) of
                 [] -> timer:sleep(10), Claim();
                 _ -> global:register_name(Name, self()) =:= yes andalso timer:sleep(infinity) end end))
              || Name <- [{names}]]"
        )
    };
    mesh.eval(2, &claim("second"))?;
    mesh.eval(3, &claim("third"))?;
    until_three_singletons(&mesh, &[1, 2, 3])?;

    let boot = |n| {
        mesh.start_without_application(n, true)?;
        mesh.eval(n, &claim("second, third"))?;
        // Other applications start before the package.
        thread::sleep(Duration::from_millis(u64::from(n) * 700 % 3000));
        mesh.start_application(n)?;
        mesh.await_application(n)?;
        until_three_singletons(&mesh, &[1, 2, 3, n])?;

        let log = mesh.log_of(n);
        mesh.stop_node(n)?;
        mesh.set_listed(n, false)?;
        Ok(log)
    };
    hosts.map(boot).collect()
}

/// Waits until only the first three hosts run a singleton, and these hosts have their names.
fn until_three_singletons(mesh: &Mesh, hosts: &[u8]) -> Result<()> {
    let look = format!(
        "Names = [singleton, second, third], ['{}', '{}', '{}'] = [node(global:whereis_name(It)) || It <- Names],
         [Pid = global:whereis_name(It) || It <- Names, Pid <- [whereis(It)], is_pid(Pid)]",
        mesh.name(1),
        mesh.name(2),
        mesh.name(3)
    );
    let is_right = wait::within(PATIENCE, || {
        let have_names = hosts.iter().all(|n| mesh.eval(*n, &look).is_ok());
        (have_names && mesh.singletons() == [1].into()).then_some(())
    });
    is_right.with_context(|| format!("a duplicate among {hosts:?}:\n{}", mesh.report()))
}

/// Prints how long the application of a machine waits that is alone in its region.
#[test]
#[ignore = "a measurement: cargo xtask test --all repeats"]
fn far_boot_meets_all_members() -> Result<()> {
    for members in [3, 6] {
        let mut setup = trial("app-far-host-deleted").setup;
        (setup.nodes, setup.far) = (members, vec![(members + 1, 300)]);
        setup.flags = &["-trunkline", "await", "30000"];
        let mut mesh = Mesh::start(setup)?;
        mesh.boot(members + 1)?;

        let mut events = mesh.events();
        events.retain(|it| it.on == members + 1);
        let time = |kind| events.iter().find(|it| it.kind == kind).unwrap().at;
        let (began, booted) = (time(Kind::Waits), time(Kind::Booted));
        println!("{members} members: it waited {} ms", booted - began);
        assert!((1..=members).all(|n| time(Kind::Up(n)) <= booted));
    }
    Ok(())
}
