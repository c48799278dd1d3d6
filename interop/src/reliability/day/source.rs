//! What the script and the judge of a day know about a source.

use super::Network;
use super::script::{Action, Event};
use crate::reliability::{Player, Source};

impl Source {
    /// The sources under which a day runs.
    pub const OF_DAYS: [Self; 6] = [
        Self::Dns,
        Self::Kubernetes,
        Self::Api,
        Self::Postgres,
        Self::Gossip,
        Self::Fixed,
    ];

    /// Its name on the command line and on the page.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::Kubernetes => "kubernetes",
            Self::Api => "droplets",
            Self::Postgres => "postgres",
            Self::Gossip => "gossip",
            Self::Fixed => "epmd",
            Self::File => "file",
        }
    }

    /// Whether libcluster itself has a strategy for it.
    pub const fn is_in_libcluster(self) -> bool {
        matches!(
            self,
            Self::Dns | Self::Kubernetes | Self::Gossip | Self::Fixed
        )
    }

    pub(super) fn has(self, event: Event) -> bool {
        match event {
            Event::Servfail | Event::LostAnswer => self == Self::Dns,
            Event::LateRecord | Event::StaleRecord => self.is_platform(),
            Event::DeployInPlace | Event::DeployTogether => {
                !matches!(self, Self::Dns | Self::Kubernetes)
            }
            Event::Outage => !matches!(self, Self::Dns | Self::Fixed),
            Event::LongDrain => self == Self::Kubernetes,
            _ => true,
        }
    }

    /// Whether a platform lists and unlists the hosts.
    pub(super) const fn is_platform(self) -> bool {
        matches!(self, Self::Dns | Self::Kubernetes | Self::Api)
    }

    /// Whether this player's running nodes dial a listed peer before its child.
    pub(super) const fn dials_early(self, player: Player) -> bool {
        player.is_library() && matches!(self, Self::Dns | Self::Kubernetes)
    }

    /// How many milliseconds the drop and the takeover may take, if `action` kills a host.
    pub(super) fn drop_limit(self, action: Action, network: Network) -> Option<u64> {
        let until_unlisted = match self {
            // A missed heartbeat makes the agent ask.
            Self::Dns => 0,
            Self::Kubernetes | Self::File => 5000,
            // One agent polls, and the others read its answer.
            Self::Api => 10_000,
            // The entry expires, and the next answer lacks it.
            Self::Postgres => 20_000 + 5000,
            Self::Gossip => 30_000 + 5500,
            // OTP's tick.
            Self::Fixed => 75_000,
        };
        match (action, network) {
            (Action::Vanish, _) if self.is_platform() => Some(13_000),
            (Action::Vanish | Action::Delete, Network::Lan) => Some(until_unlisted + 5000),
            (Action::Vanish | Action::Delete, Network::Regions) => Some(until_unlisted + 7000),
            _ => None,
        }
    }

    /// How many milliseconds after the end of an outage the agents have asked again.
    pub(super) const fn backoff(self) -> u64 {
        match self {
            Self::Api | Self::Kubernetes => 60_000,
            _ => 0,
        }
    }
}
