//! The boot of a node that has loaded Mnesia, as `elixir/lib/trunkline/boot.ex` holds it.

use trunkline_proto::Instant;
use trunkline_reconcile::standing::{self, Schema};

use crate::agent::AWAIT;
use crate::fault::Cluster as _;
use crate::world::World;

/// A boot that is not released yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Boot {
    pub(crate) node: usize,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// It waits for the agent's first round, until then at most.
    FirstRound(Instant),
    /// It waits until the standing lets it go on.
    Held,
    /// It waits for `global:sync/0`.
    Syncing,
}

impl Boot {
    /// The node has started just now.
    pub(crate) fn begin(node: usize, world: &mut World) -> Self {
        world.hold_mnesia(node);
        let stage = Stage::FirstRound(world.now() + AWAIT);
        Self { node, stage }
    }

    /// Takes the next step. Returns whether the boot is released.
    pub(crate) fn go_on(&mut self, world: &mut World) -> bool {
        use standing::Boot::{Goes, Waits};

        let Some(standing) = world.standing(self.node) else {
            return true;
        };
        let (now, otp) = (world.now(), world.otp());
        let mut peers = otp.links(self.node).filter(|it| otp.is_alive(*it));
        self.stage = match (self.stage, standing.boot(Schema::New)) {
            (Stage::FirstRound(until), _) if now < until && !standing.has_round_ended => {
                return false;
            }
            (Stage::FirstRound(_), Waits) => return true,
            (Stage::Syncing, _) => return peers.all(|it| otp.sees_names_of(self.node, it)),
            (_, Goes(_)) => Stage::Syncing,
            _ => Stage::Held,
        };
        false
    }
}
