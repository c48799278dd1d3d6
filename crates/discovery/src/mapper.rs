//! The trait through which a port mapper (EPMD) is asked, with its answers and failures.
//! [`port_mapper`](crate::port_mapper) builds on it, and exports it.

use std::fmt;
use std::net::IpAddr;

use futures_util::future::BoxFuture;
use thiserror::Error;
use trunkline_proto::{FileLimit, NodeName};

/// The port of a port mapper, unless `ERL_EPMD_PORT` is set.
pub(crate) const DEFAULT_PORT: u16 = 4369;

/// A client that asks port mappers for their nodes.
pub trait PortMapper: fmt::Debug + Send + Sync {
    /// The names that are registered with the mapper at this address, in its order. Dropping the
    /// future abandons the request. The caller limits the time.
    fn names(
        &self,
        ip: IpAddr,
        port: u16,
    ) -> BoxFuture<'static, Result<Vec<Registered>, MapperFailure>>;

    /// Whether the node at `port` of `ip` is hidden: a tool, and not a member. The node says so in
    /// its greeting to `me`. `None` if it doesn't answer, or has another name.
    fn is_hidden(
        &self,
        me: &NodeName,
        node: &NodeName,
        ip: IpAddr,
        port: u16,
    ) -> BoxFuture<'static, Option<bool>>;
}

/// One name that is registered with a port mapper.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Registered {
    /// The part of the node's name before the `@`, as the mapper has it. It can be any text.
    pub alive: String,
    /// The port of the node.
    pub port: u16,
}

/// Why a port mapper gave no list.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum MapperFailure {
    /// The host is up, but the port is closed.
    #[error("nothing answers at its EPMD port {0}")]
    Refused(u16),
    /// No answer came in time, or the host can't be reached.
    #[error("its EPMD (port {0}) does not answer")]
    Silent(u16),
    /// The answer is not that of a port mapper.
    #[error("what answers at its port {port} is not an EPMD: {why}")]
    NotEpmd {
        /// The port that was asked.
        port: u16,
        /// What is wrong with the answer, as one clause.
        why: String,
    },
    /// This side has no file descriptor left for the request.
    #[error("{0}")]
    FileLimit(FileLimit),
}

impl MapperFailure {
    /// What to do about the failure, as one clause.
    pub(crate) fn cure(&self) -> &'static str {
        match self {
            Self::Refused(_) => "start a node there; with ERL_EPMD_PORT, set the same on all hosts",
            Self::Silent(_) => "check that the host is up and that no firewall drops the packets",
            Self::NotEpmd { .. } => "check ERL_EPMD_PORT",
            Self::FileLimit(limit) => limit.cure(),
        }
    }
}
