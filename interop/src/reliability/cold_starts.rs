//! The table of cold starts: many nodes start together on one host.

use std::time::Duration;

use anyhow::{Context, Result};

use super::faults::Fault;
use super::joins::JOIN;
use super::mesh::Mesh;
use super::record::{Kind, wrongful};
use super::trial::{Outcome, Trial};

/// After this time a fleet counts as never whole.
const PATIENCE: Duration = Duration::from_secs(120);

/// Cold starts. Each needs all cores.
pub const COLD_STARTS: &[Fault] = &[
    Fault {
        name: "cold-start-64",
        what: "64 nodes start together.",
        nodes: 64,
        cold_start: true,
        runs: 1,
        ..JOIN
    },
    Fault {
        name: "cold-start-100",
        what: "100 nodes start together.",
        nodes: 100,
        cold_start: true,
        runs: 1,
        ..JOIN
    },
];

/// Boots all nodes, and measures from the start of their players. Node-seconds apart are left out:
/// the search for the largest full mesh takes too long among so many nodes.
pub(super) fn run(trial: &Trial) -> Result<(Outcome, Mesh)> {
    let mut mesh = Mesh::new(trial.setup.clone())?;
    mesh.power_on()?;
    let whole = mesh.until_whole(PATIENCE);
    let events = mesh.events();
    let first = events.iter().find(|it| it.kind == Kind::Responds(true));
    let begun = first.context("a cold start needs a node")?.at;
    let outcome = Outcome {
        wrongful: wrongful(&events, &[]).len(),
        starts: mesh.size().into(),
        whole: whole.map(|at| Duration::from_millis(at.saturating_sub(begun))),
        lines: mesh.log().lines().count(),
        ..Outcome::default()
    };
    Ok((outcome, mesh))
}
