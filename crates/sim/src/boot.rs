//! The boot of a node that has loaded Mnesia, as `elixir/lib/trunkline/mnesia.ex` holds it.

use std::time::Duration;

use trunkline_proto::Instant;

use crate::fault::Cluster as _;
use crate::world::World;

/// The package's default for `await`.
const AWAIT: Duration = Duration::from_secs(5);

/// The time between two questions to the agent.
const PAUSE: Duration = Duration::from_millis(100);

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
    /// It asks the agent again then.
    Held(Instant),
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
    pub(crate) fn go_on(&mut self, world: &World) -> bool {
        let Some(agent) = world.agent(self.node) else {
            return true;
        };
        let (now, otp) = (world.now(), world.otp());
        let has_round_ended = || agent.has_ended_first_round(now);
        let mut peers = otp.links(self.node).filter(|it| otp.is_alive(*it));
        self.stage = match self.stage {
            Stage::FirstRound(until) if now < until && !has_round_ended() => return false,
            Stage::Held(until) if now < until => return false,
            Stage::Syncing => return peers.all(|it| otp.sees_names_of(self.node, it)),
            _ if agent.holds_boot() => Stage::Held(now + PAUSE),
            Stage::FirstRound(_) if !has_round_ended() => return true,
            _ => Stage::Syncing,
        };
        false
    }
}
