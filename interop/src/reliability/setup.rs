//! What the hosts of one trial run.

use std::path::PathBuf;
use std::time::Duration;

use super::lists::Source;
use crate::otp::Release;

/// What connects the nodes. With [`Setup::application`] it is the real package or library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Player {
    /// An agent beside each node, with the default `joins = "auto"`. A Rust member has a topology.
    Agents,
    /// Agents, and a Rust member, with [`Setup::dead_after`].
    DeadAfter,
    /// Agents with `joins = "tested"`. A Rust member keeps the default, as it does under
    /// [`Player::Direct`].
    Tested,
    /// Agents with `joins = "direct"`.
    Direct,
    /// The model of libcluster in `plain_dialling.erl`: it dials one node after another, and
    /// disconnects unlisted nodes.
    Libcluster,
    /// The model of `dns_cluster` in `plain_dialling.erl`: it dials all nodes at once, and
    /// disconnects none.
    DnsCluster,
}

impl Player {
    /// Every player.
    pub const ALL: [Self; 6] = [
        Self::Agents,
        Self::DeadAfter,
        Self::Tested,
        Self::Direct,
        Self::Libcluster,
        Self::DnsCluster,
    ];

    /// Its name on the command line, in the names of trials and on the page.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agents => "agents",
            Self::DeadAfter => "dead_after",
            Self::Tested => "tested",
            Self::Direct => "direct",
            Self::Libcluster => "libcluster",
            Self::DnsCluster => "dns_cluster",
        }
    }

    /// Whether it runs inside the node, without an agent.
    pub const fn is_library(self) -> bool {
        matches!(self, Self::Libcluster | Self::DnsCluster)
    }
}

/// How the nodes reach each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// TCP over IPv4, with an EPMD on each host.
    Tcp,
    /// The same with TLS.
    Tls,
    /// TCP over IPv6. The API and the name server list only IPv4 addresses.
    Ipv6,
    /// TCP over IPv4 to a fixed port. No host has an EPMD.
    NoEpmd,
}

/// What the hosts run.
#[derive(Clone, Debug)]
pub struct Setup {
    /// How many hosts.
    pub nodes: u8,
    /// All nodes run on one host, and share its EPMD.
    pub one_host: bool,
    /// The OTP of their nodes.
    pub release: Release,
    /// The host that runs a Rust member in place of a BEAM node.
    pub rust_member: Option<u8>,
    /// OTP's default. Without it OTP connects no node by itself.
    pub connect_all: bool,
    /// What connects the nodes.
    pub player: Player,
    /// The setting of [`Player::DeadAfter`].
    pub dead_after: Duration,
    /// The nodes run `small_app.erl`, with the real package or library.
    pub application: bool,
    /// The package's nodes claim the singleton's name in the libraries' loop, without
    /// `Trunkline.Singleton`.
    pub claim_loop: bool,
    /// `small_release.erl` boots that application.
    pub as_release: bool,
    /// The application is the Rust service in this program, in place of a BEAM and the package.
    pub service: Option<PathBuf>,
    /// The folder with the checkouts `libcluster` and `dns_cluster`.
    pub libraries: Option<PathBuf>,
    /// Where the agents discover their peers.
    pub source: Source,
    /// The list of each first host lacks the second host.
    pub omitted: Vec<(u8, u8)>,
    /// These hosts have a round trip of this many milliseconds to all others, and to the source.
    pub far: Vec<(u8, u64)>,
    /// `net_ticktime` in seconds.
    pub tick: u32,
    /// Lines of `[engine]`.
    pub engine: String,
    /// Further lines of the topology.
    pub topology: String,
    /// How the nodes reach each other.
    pub transport: Transport,
    /// Further flags of each BEAM.
    pub flags: &'static [&'static str],
    /// The agent, in place of the binary under test.
    pub agent: Option<PathBuf>,
    /// Another build of the agent, for the hosts with even numbers.
    pub other_agent: Option<PathBuf>,
}

impl Setup {
    /// The `dead_after` of its player.
    pub(super) fn player_dead_after(&self) -> Option<Duration> {
        (self.player == Player::DeadAfter).then_some(self.dead_after)
    }
}
