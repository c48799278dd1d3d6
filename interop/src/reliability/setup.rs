//! What the hosts of one trial run.

use std::path::PathBuf;

use super::lists::Source;
use crate::otp::Release;

/// What connects the nodes. With [`Setup::application`] it is the real package or library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Player {
    /// An agent beside each node, with the default `joins = "auto"`. A Rust member has a topology.
    Agents,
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
    pub const ALL: [Self; 5] = [
        Self::Agents,
        Self::Tested,
        Self::Direct,
        Self::Libcluster,
        Self::DnsCluster,
    ];

    /// Its name on the command line, in the names of trials and on the page.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agents => "agents",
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
    /// The nodes run `small_app.erl`, with the real package or library.
    pub application: bool,
    /// The folder with the checkouts `libcluster` and `dns_cluster`.
    pub libraries: Option<PathBuf>,
    /// Where the agents discover their peers.
    pub source: Source,
    /// The list of each first host lacks the second host.
    pub omitted: Vec<(u8, u8)>,
    /// `net_ticktime` in seconds.
    pub tick: u32,
    /// Lines of `[engine]`.
    pub engine: String,
    /// Further lines of the topology.
    pub topology: String,
    /// The nodes use distribution over TLS.
    pub tls: bool,
    /// Another build of the agent, for the hosts with even numbers.
    pub other_agent: Option<PathBuf>,
}
