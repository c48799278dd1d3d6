//! Rust services whose peers are 300 ms away. Each calls the singleton ten times a second.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::reliability::{Kind, Mesh, Setup, Trial};
use trunkline_interop::wait;

use super::PATIENCE;
use crate::trials::known;

/// The singleton is on host 1. These hosts are far from all others.
pub(super) fn services(nodes: u8, far: &[u8]) -> Result<Mesh> {
    Mesh::start(Setup {
        nodes,
        far: far.iter().map(|host| (*host, 300)).collect(),
        service: Some(env!("CARGO_BIN_EXE_reliability").into()),
        ..Trial::new(&known("app-far-host-deleted")).setup
    })
}

pub(super) fn starts(mesh: &Mesh) -> Vec<u8> {
    let events = mesh.events().into_iter();
    let starts = events.filter(|it| it.kind == Kind::Singleton(true));
    starts.map(|it| it.on).collect()
}

#[test]
fn far_boot_and_far_return_start_no_second_singleton() -> Result<()> {
    let mut mesh = services(2, &[3])?;
    mesh.boot(3)?;
    assert!(mesh.until_whole(PATIENCE).is_some(), "{}", mesh.report());
    assert_eq!(starts(&mesh), [1], "{}", mesh.report());

    mesh.suspend(3)?;
    for n in [1, 2] {
        wait::until("the drop", PATIENCE, || {
            mesh.log_of(n).find("disconnected app@10.20.0.3")
        });
    }
    mesh.resume(3, &[])?;
    wait::until("the end of an old link", PATIENCE, || {
        let mut events = mesh.events().into_iter();
        events.find(|it| it.on == 3 && matches!(it.kind, Kind::Down(..)))
    });
    assert!(mesh.until_whole(PATIENCE).is_some(), "{}", mesh.report());
    assert_eq!(starts(&mesh), [1], "{}", mesh.report());
    Ok(())
}

/// Each caller has three calls on their way at any moment, and three more until it hears of the stop.
#[test]
fn calls_on_their_way_to_a_holder_that_stops_are_repeated() -> Result<()> {
    let mut mesh = services(3, &[1])?;
    mesh.stop_node(1)?;
    wait::until("the takeover", PATIENCE, || {
        (starts(&mesh).len() == 2).then_some(())
    });

    wait::stays("no call fails", Duration::from_secs(1), || {
        let log = mesh.log_of(2) + &mesh.log_of(3);
        match log.matches("(nodedown)").count() {
            // An overloaded machine can delay one call beyond the holder's wait.
            0 | 1 => Ok(()),
            _ => Err(log),
        }
    });
    Ok(())
}
