//! Under DNS, peers wait for the `Trunkline` child of a node that boots.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::reliability::{Kind, Mesh, Setup};
use trunkline_interop::wait;

use crate::singleton::starts;
use crate::trials::trial;

/// Each node needs 2 s from the start of its application to its child.
fn releases(nodes: u8) -> Result<Mesh> {
    Mesh::start(Setup {
        nodes,
        as_release: true,
        flags: &["-trunkline", "start", "child"],
        ..trial("app-rolling-deploy").setup
    })
}

#[test]
fn restarted_node_gets_no_link_before_its_child() -> Result<()> {
    let mut mesh = releases(2)?;
    mesh.stop_node(2)?;
    let boot = boot(&mut mesh, 2)?;
    assert_eq!(boot, [Kind::Waits, Kind::Up(1), Kind::Booted]);

    let events = mesh.events().into_iter();
    let failed = events.filter(|it| matches!(it.kind, Kind::NoWorker(_)));
    assert_eq!(failed.count(), 0);
    Ok(())
}

#[test]
fn newcomer_whose_own_dns_is_behind_boots_with_its_peers() -> Result<()> {
    let mut mesh = releases(1)?;
    // Host 2 gets NXDOMAIN, and host 3 only its own address.
    for n in [2, 3] {
        mesh.omit(&[(n, 1), (n, 2)])?;
        let boot = boot(&mut mesh, n)?;
        let is_met = |peer| boot.contains(&Kind::Up(peer));
        assert!((1..n).all(is_met), "{n}: {boot:?}\n{}", mesh.report());
    }
    wait::stays("one copy", Duration::from_secs(2), || {
        match starts(&mesh)[..] {
            [1] => Ok(()),
            _ => Err(format!("{:?}", mesh.events())),
        }
    });
    Ok(())
}

/// Starts a listed node, and its application when the hosts before it have found it. Returns its links, and the
/// start and the end of its child's wait, in their order and up to that end.
fn boot(mesh: &mut Mesh, n: u8) -> Result<Vec<Kind>> {
    let earlier = mesh.events().iter().filter(|it| it.on == n).count();
    let boot = |mesh: &Mesh| {
        let own = mesh.events().into_iter().filter(|it| it.on == n);
        let kinds = own.skip(earlier).map(|it| it.kind);
        Vec::from_iter(kinds.filter(|it| matches!(it, Kind::Waits | Kind::Up(_) | Kind::Booted)))
    };

    mesh.start_without_application(n, true)?;
    for peer in 1..n {
        wait::until("a peer finds the node", PATIENCE, || {
            let is_asked = wait::seen(mesh.status(peer).ok()?).contains("booting");
            (is_asked || boot(mesh).contains(&Kind::Up(peer))).then_some(())
        });
    }
    mesh.start_application(n)?;
    Ok(wait::until("the end of the boot", PATIENCE, || {
        let kinds = boot(mesh);
        let end = kinds.iter().position(|it| *it == Kind::Booted)?;
        Some(kinds[..=end].to_vec())
    }))
}
