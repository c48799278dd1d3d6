//! The configuration of modelled nodes, and what they report.

use std::time::Duration;

use trunkline_proto::Instant;

/// The configuration of all nodes.
#[derive(Clone, Copy, Debug)]
pub struct OtpConfig {
    /// How many nodes there are.
    pub nodes: usize,
    /// `net_ticktime`. OTP's default is 60 s.
    pub ticktime: Duration,
    /// `connect_all`: `global` connects every node with every other one.
    pub connect_all: bool,
    /// `prevent_overlapping_partitions`, the default since OTP 25.
    pub prevention: bool,
    /// How often the application on each node sends a message to all others, connected or not.
    pub chat: Option<Duration>,
    /// How often it sends one over each link, without dialling. TCP's backoff begins with the first
    /// one that is lost.
    pub traffic: Option<Duration>,
}

impl OtpConfig {
    /// OTP's defaults for this many nodes.
    pub const fn new(nodes: usize) -> Self {
        Self {
            nodes,
            ticktime: Duration::from_secs(60),
            connect_all: true,
            prevention: true,
            chat: None,
            traffic: None,
        }
    }

    /// `net_ticktime` divided by `net_tickintensity`.
    pub(super) const fn tick(&self) -> Duration {
        Duration::from_nanos(self.ticktime.as_nanos() as u64 / 4)
    }
}

/// A report of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    /// The time.
    pub at: Instant,
    /// The reporting node.
    pub node: usize,
    /// What it reports.
    pub what: What,
}

/// A node lost the link to a living one that it can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The time.
    pub at: Instant,
    /// The node.
    pub node: usize,
    /// The node that it lost.
    pub peer: usize,
    /// The reason that the node gives.
    pub why: Why,
}

/// What a node reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum What {
    /// `nodeup`.
    Up(usize),
    /// `nodedown`, with its reason.
    Down(usize, Why),
    /// The answer of [`Otp::connect`](super::Otp::connect).
    Answer {
        /// Identifies the request.
        ticket: Ticket,
        /// The node that was dialled.
        peer: usize,
        /// Whether the link exists.
        connected: bool,
    },
}

/// Identifies a request and the agent that made it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ticket {
    /// The node of that agent.
    pub asker: usize,
    /// The agent's number for the request.
    pub number: u64,
}

/// `nodedown_reason`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    /// This node cut the link.
    Disconnect,
    /// The other node cut it, or ended.
    ConnectionClosed,
    /// The other node was silent for too long.
    NetTickTimeout,
    /// The other node dials again, because it has lost this link.
    WaitPending,
}

impl Why {
    /// The reason as OTP writes it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Disconnect => "disconnect",
            Self::ConnectionClosed => "connection_closed",
            Self::NetTickTimeout => "net_tick_timeout",
            Self::WaitPending => "wait_pending",
        }
    }
}
