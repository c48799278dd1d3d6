//! What the hosts of one trial run.

use std::path::PathBuf;

use super::lists::Source;
use crate::otp::Release;

/// What connects the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Player {
    /// An agent beside each node. A Rust member has a topology.
    Agents,
    /// Agents with `joins = "direct"`.
    Direct,
    /// Each node dials each listed node every 5 s: `plain_dialling.erl`.
    PlainDialling,
}

impl Player {
    /// Every player.
    pub const ALL: [Self; 3] = [Self::Agents, Self::Direct, Self::PlainDialling];

    /// Its name on the command line and in the names of trials.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agents => "agents",
            Self::Direct => "direct",
            Self::PlainDialling => "plain",
        }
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

impl Setup {
    /// Whether plain dialling leaves a node connected that has left the list, as `dns_cluster` does.
    pub(super) fn keeps_unlisted(&self) -> bool {
        self.source == Source::Dns || self.engine.contains("on_removed = \"keep\"")
    }
}
