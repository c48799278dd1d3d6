//! Measures the figures of the yardstick while a cluster runs.

use std::ops::AddAssign;
use std::time::Duration;

use trunkline_proto::Instant;

use crate::otp::Otp;
use crate::trouble::Case;

/// What a fault cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// How often a living node lost another one that it reaches.
    pub nodedowns: usize,
    /// Node-seconds apart: over time, the listed nodes that respond, less the largest full mesh
    /// among them.
    pub apart: Duration,
    /// The time until a healthy arrival sees the cluster's `global` names, summed over arrivals.
    pub names: Duration,
    /// The longest time for which a healthy node was not in a largest mesh.
    pub longest_out: Duration,
}

impl AddAssign for Figures {
    fn add_assign(&mut self, other: Self) {
        self.nodedowns += other.nodedowns;
        self.apart += other.apart;
        self.names += other.names;
        self.longest_out = self.longest_out.max(other.longest_out);
    }
}

/// A set of at most 64 nodes, one bit for each.
type Nodes = u64;

/// Sums up the figures. It must be read after every change.
#[derive(Clone, Debug)]
pub(crate) struct Meter {
    pub(crate) figures: Figures,
    /// A listed node was linked to one of another cluster.
    pub(crate) merged: bool,
    holder: usize,
    unhealthy: Nodes,
    foreign: Nodes,
    /// The losses before the measurement.
    losses: usize,
    read_at: Instant,
    /// The listed nodes that respond, and the links of each node to those.
    counted: Nodes,
    links: Vec<Nodes>,
    /// The size of the largest full mesh, and the members of all meshes of that size.
    largest: (u32, Nodes),
    /// The nodes that ran at the last reading.
    alive: Nodes,
    /// Healthy arrivals that don't see the names yet.
    nameless: Nodes,
    /// For how long each node has been outside the largest meshes.
    out: Vec<Duration>,
}

impl Meter {
    pub(crate) fn new(case: &Case, otp: &Otp) -> Self {
        Self {
            figures: Figures::default(),
            merged: false,
            holder: case.holder,
            unhealthy: set(case.unhealthy.iter().copied()),
            foreign: set(case.foreign()),
            losses: otp.losses().len(),
            read_at: otp.time(),
            counted: 0,
            links: vec![0; otp.len()],
            largest: (0, 0),
            alive: set((0..otp.len()).filter(|node| otp.is_alive(*node))),
            nameless: 0,
            out: vec![Duration::ZERO; otp.len()],
        }
    }

    pub(crate) fn read(&mut self, otp: &Otp, listed: &[bool]) {
        self.add(otp.time().saturating_since(self.read_at));
        self.read_at = otp.time();
        // A case ends in the moment when its frozen node wakes, and finds its links closed.
        let losses = &otp.losses()[self.losses..];
        self.figures.nodedowns = losses.partition_point(|loss| loss.at < otp.time());

        let all = || 0..otp.len();
        let counted = set(all().filter(|node| listed[*node] && otp.responds(*node)));
        let mut changed = counted != self.counted;
        for node in all() {
            let links = set(otp.links(node).filter(|peer| otp.is_linked(*peer, node)));
            self.merged |= has(self.foreign, node) && !listed[node] && links & counted != 0;
            changed |= self.links[node] != links & counted;
            self.links[node] = links & counted;
        }
        if changed {
            (self.counted, self.largest) = (counted, (0, 0));
            self.find_largest(0, counted);
        }

        let alive = set(all().filter(|node| otp.is_alive(*node)));
        self.nameless |= alive & !self.alive & counted & !self.unhealthy;
        self.nameless &= !set(all().filter(|node| otp.sees_names_of(*node, self.holder)));
        self.alive = alive;
    }

    /// The state of the last reading lasted this long.
    fn add(&mut self, time: Duration) {
        let (size, members) = self.largest;
        self.figures.apart += time * (self.counted.count_ones() - size);
        self.figures.names += time * self.nameless.count_ones();
        let out = self.counted & !members & !self.unhealthy;
        for (node, since) in self.out.iter_mut().enumerate() {
            if has(out, node) {
                *since += time;
                self.figures.longest_out = self.figures.longest_out.max(*since);
            } else if !time.is_zero() {
                *since = Duration::ZERO;
            }
        }
    }

    /// Tries each way to extend a full mesh with nodes that are linked to all its members.
    fn find_largest(&mut self, mesh: Nodes, mut candidates: Nodes) {
        let size = mesh.count_ones();
        if size > self.largest.0 {
            self.largest = (size, mesh);
        } else if size == self.largest.0 {
            self.largest.1 |= mesh;
        }
        while candidates != 0 && size + candidates.count_ones() >= self.largest.0 {
            let node = candidates.trailing_zeros() as usize;
            candidates &= candidates - 1;
            self.find_largest(mesh | 1 << node, candidates & self.links[node]);
        }
    }
}

fn set(nodes: impl Iterator<Item = usize>) -> Nodes {
    nodes.fold(0, |set, node| set | 1 << node)
}

const fn has(nodes: Nodes, node: usize) -> bool {
    nodes >> node & 1 == 1
}
