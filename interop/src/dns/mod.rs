//! The DNS of a lab: Knot as a real authoritative server, unbound as a caching resolver, and the
//! faults of both.
//!
//! Start with [`NameServer`]. A test can put a [`Recursor`] between it and the hosts.
//! [`Host::resolve_with`](crate::netns::Host::resolve_with) sets which servers a host queries.
//!
//! | fault | how |
//! |---|---|
//! | SERVFAIL | [`NameServer::fail`]; a [`Recursor`] gives it when its server does not answer |
//! | REFUSED | [`NameServer::refuse`] |
//! | time-out | [`NameServer::silence`], [`Recursor::silence`]: the firewall drops queries |
//! | "connection refused" | [`NameServer::stop`], [`Recursor::stop`] |
//! | an empty answer | the name with other records only; without the name it is NXDOMAIN |
//! | a record missing from every other answer | [`NameServer::alternate`] |

mod knot;
mod record;
mod server;
mod unbound;

pub use record::{Data, Record};
pub use server::{Kind, NameServer};
pub use unbound::Recursor;

/// Where DNS servers listen.
const PORT: u16 = 53;
