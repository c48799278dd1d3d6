//! The meshes that the node has no link to.
//!
//! On a node that is kept out each `global` name looks free, but its agent still reads the meshes of
//! the peers that it reaches. The best mesh never stands by, and a reading expires. So a dead agent,
//! or a mesh without that singleton, leaves a copy.

use alloc::collections::{BTreeMap, BTreeSet};
use core::cmp::Reverse;
use core::time::Duration;

use trunkline_proto::{Instant, NodeName, Reason};

use super::{Lease, Owner, Scene, Singleton, later};
use crate::healing::{View, scaled};

/// How long a reading holds in a small fleet. The rounds read a mesh every 2 to 5 s.
const FRESH: Duration = Duration::from_secs(10);

/// The last reading through each peer.
#[derive(Clone, Debug, Default)]
pub(super) struct Meshes(BTreeMap<NodeName, Mesh>);

#[derive(Clone, Debug)]
struct Mesh {
    read: Instant,
    /// The members that answer.
    nodes: BTreeSet<NodeName>,
    singletons: BTreeMap<Singleton, Owner>,
}

/// How the node's own mesh compares with the others.
#[derive(Default)]
pub(super) struct Outside {
    pub(super) is_outranked: bool,
    pub(super) is_smaller: bool,
    pub(super) taken: BTreeMap<Singleton, Owner>,
    pub(super) lease: Option<Lease>,
    pub(super) due: Option<Instant>,
}

impl Meshes {
    pub(super) fn looked(
        &mut self,
        now: Instant,
        via: &NodeName,
        seen: Result<Option<View>, Reason>,
    ) {
        match seen {
            Ok(Some(view)) => {
                let nodes: BTreeSet<_> = view.nodes.difference(&view.silent).cloned().collect();
                self.0.retain(|other, _| !nodes.contains(other));
                let mesh = Mesh {
                    read: now,
                    nodes,
                    singletons: view.singletons,
                };
                self.0.insert(via.clone(), mesh);
            }
            // An overloaded peer still has its singletons.
            Err(Reason::Timeout { .. }) => {}
            Ok(None) | Err(_) => {
                self.0.remove(via);
            }
        }
    }

    pub(super) fn update(&mut self, scene: Scene<'_>) -> Outside {
        let engine = scene.engine;
        let lasts = scaled(FRESH, engine.peers.len());
        // Between linked nodes `global` decides.
        self.0.retain(|via, mesh| {
            !engine.links.contains_key(via) && scene.now < later(mesh.read, lasts)
        });

        let mut outside = Outside::default();
        for mesh in self.0.values() {
            // A link over the broken path lasts until OTP's tick, so its other end isn't one of ours.
            let ours = scene.links().filter(|it| !mesh.nodes.contains(*it));
            let ours = rank(ours.chain([&engine.me]));
            let theirs = rank(mesh.nodes.iter().filter(|it| **it != engine.me));
            if ours < theirs {
                continue;
            }

            outside.is_outranked = true;
            outside.is_smaller |= theirs.0 < ours.0;
            let expiry = later(mesh.read, lasts);
            outside.due = Some(outside.due.map_or(expiry, |due| due.min(expiry)));
            for (name, owner) in &mesh.singletons {
                let known = outside.taken.entry(name.clone()).or_insert(*owner);
                *known = (*owner).max(*known);
                let since = outside
                    .lease
                    .map_or(mesh.read, |it| it.since.max(mesh.read));
                outside.lease = Some(Lease { since, lasts });
            }
        }
        outside
    }
}

/// The best mesh has the lowest rank: the larger one, and then that with the lowest name, as in a
/// conflict that `global` resolves.
fn rank<'a>(nodes: impl Iterator<Item = &'a NodeName>) -> (Reverse<usize>, Option<&'a NodeName>) {
    let nodes = BTreeSet::from_iter(nodes);
    (Reverse(nodes.len()), nodes.first().copied())
}
