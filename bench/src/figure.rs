//! The figures that are measured.

use serde::{Deserialize, Serialize};

/// One figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Figure {
    /// Small messages from one sender.
    OneWay,
    /// Round trips between two processes.
    PingPong,
    /// Binaries of 64 KiB.
    Bin64k,
    /// Binaries of 16 MiB.
    Bin16m,
    /// Calls of a `gen_server` from one process.
    Call,
    /// Calls of a `gen_server` from eight processes.
    Call8,
    /// Connections, one after another.
    Connect,
    /// Round trips while another process sends binaries of 100 MB.
    Transfer,
    /// Memory of idle connections.
    Idle,
    /// Answers in time from a pool that gets twice the calls that it can do.
    Overload,
}

/// Which values are better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Better {
    Higher,
    Lower,
}

/// How a figure is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `senders` processes send messages with a binary of `size` bytes (0: none) one way.
    Stream { senders: u64, size: u64 },
    /// One process sends, another answers.
    RoundTrip,
    /// `callers` processes call a server.
    Call { callers: u64 },
    /// Connects, and ends the connection.
    Connect,
    /// One process sends and another answers, while large binaries pass.
    Transfer,
    /// Many nodes connect to one.
    Idle,
    /// Calls arrive at a fixed rate, each from a process of its own.
    Overload,
}

impl Figure {
    pub(crate) const ALL: &[Self] = &[
        Self::OneWay,
        Self::PingPong,
        Self::Bin64k,
        Self::Bin16m,
        Self::Call,
        Self::Call8,
        Self::Connect,
        Self::Transfer,
        Self::Idle,
        Self::Overload,
    ];

    /// Its name on the command line and in JSON.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::OneWay => "oneway",
            Self::PingPong => "pingpong",
            Self::Bin64k => "bin64k",
            Self::Bin16m => "bin16m",
            Self::Call => "call",
            Self::Call8 => "call8",
            Self::Connect => "connect",
            Self::Transfer => "transfer",
            Self::Idle => "idle",
            Self::Overload => "overload",
        }
    }

    /// Its name in the table.
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::OneWay => "Small messages",
            Self::PingPong => "Round trip",
            Self::Bin64k => "Binaries of 64 KiB",
            Self::Bin16m => "Binaries of 16 MiB",
            Self::Call => "Calls of a `gen_server`",
            Self::Call8 => "Calls by 8 callers",
            Self::Connect => "Connect and handshake",
            Self::Transfer => "Round trip (p99) during transfers of 100 MB",
            Self::Idle => "Memory of an idle connection",
            Self::Overload => "Useful answers at twice the capacity",
        }
    }

    pub(crate) const fn unit(self) -> &'static str {
        match self {
            Self::OneWay => "M/s",
            Self::PingPong | Self::Connect => "µs",
            Self::Bin64k | Self::Bin16m => "GB/s",
            Self::Call | Self::Call8 => "k/s",
            Self::Transfer => "× that without",
            Self::Idle => "KiB",
            Self::Overload => "share of the capacity",
        }
    }

    pub(crate) const fn better(self) -> Better {
        match self {
            Self::PingPong | Self::Connect | Self::Transfer | Self::Idle => Better::Lower,
            _ => Better::Higher,
        }
    }

    pub(crate) const fn kind(self) -> Kind {
        match self {
            Self::OneWay => Kind::Stream {
                senders: 1,
                size: 0,
            },
            Self::Bin64k => Kind::Stream {
                senders: 1,
                size: 64 << 10,
            },
            Self::Bin16m => Kind::Stream {
                senders: 1,
                size: 16 << 20,
            },
            Self::PingPong => Kind::RoundTrip,
            Self::Call => Kind::Call { callers: 1 },
            Self::Call8 => Kind::Call { callers: 8 },
            Self::Connect => Kind::Connect,
            Self::Transfer => Kind::Transfer,
            Self::Idle => Kind::Idle,
            Self::Overload => Kind::Overload,
        }
    }

    /// Messages or round trips of the first run, from which the length of the others follows, and
    /// the most of any run.
    pub(crate) const fn counts(self) -> (u64, u64) {
        match self {
            Self::OneWay => (40_000, 4_000_000),
            Self::PingPong => (2_000, 100_000),
            Self::Bin64k => (800, 60_000),
            Self::Bin16m => (6, 240),
            Self::Call => (2_000, 100_000),
            Self::Call8 => (500, 25_000),
            Self::Connect => (20, 100),
            // Round trips before the transfers.
            Self::Transfer => (3_000, 3_000),
            // Connections.
            Self::Idle => (1_000, 1_000),
            // Calls, for two seconds.
            Self::Overload => (400, 400),
        }
    }
}
