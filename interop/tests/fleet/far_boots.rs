//! A node with the package boots far from some or all members.

use anyhow::Result;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::Release::{self, Otp25, Otp27, Otp29};
use trunkline_interop::reliability::{Kind, Mesh};
use trunkline_interop::wait;

use crate::trials::trial;

#[test]
fn boot_between_two_regions_keeps_the_name_of_the_farther_one() -> Result<()> {
    keeps_the_name(Otp27, 180, 250)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn boots_at_other_distances_keep_the_name() -> Result<()> {
    for release in [Otp27, Otp29] {
        for (nearer, holder) in [(0, 20), (70, 110), (180, 250)] {
            keeps_the_name(release, nearer, holder)?;
        }
    }
    Ok(())
}

/// At these round trips an undelayed dial reaches the singleton's holder just before the exchange of
/// names with the nearer member ends.
fn keeps_the_name(release: Release, nearer: u64, holder: u64) -> Result<()> {
    let mut setup = trial("app-far-host-deleted", release).setup;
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

    let owner = mesh.eval(3, "node(global:whereis_name(singleton))")?;
    let case = format!("{release:?}, {nearer} and {holder} ms: {:?}", mesh.events());
    assert_eq!(owner.trim_matches('\''), mesh.name(1), "{case}");
    assert_eq!(mesh.singletons(), [1].into(), "{case}");
    Ok(())
}

/// Prints how long the application of a machine waits that is alone in its region.
#[test]
#[ignore = "a measurement: cargo xtask test --all repeats"]
fn far_boot_meets_all_members() -> Result<()> {
    for members in [3, 6] {
        let mut setup = trial("app-far-host-deleted", Otp25).setup;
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
