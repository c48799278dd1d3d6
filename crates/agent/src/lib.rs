//! The agent of Trunkline. It serves one BEAM node: it finds the node's peers, has the node connect to
//! them, and reports the state.
//!
//! `trunkline-discovery` finds peers, `trunkline-node` probes them, and the crate `trunkline` connects
//! them. This crate adds the configuration, the admin address and the unix socket.
//!
//! | module | holds |
//! |---|---|
//! | [`service`] | [`Agent`]: start here |
//! | [`config`] | `trunkline.toml`, and the choice that the environment makes without one |
//! | [`erl_flags`] | the flags that the node is started with |
//! | [`identity`] | the name and the cookie of the node that the agent serves |
//! | [`name`] | names of nodes as people write them |
//! | [`hosts`] | from the host in a node's name to its addresses |
//! | [`look`] | asks every topology once, as `trunkline discover` does |
//! | [`watch`] | reports each change in every topology, as `trunkline discover --watch` does |
//! | [`tls`] | whether the node speaks TLS, and with which files |
//! | [`admin`] | the HTTP address: health, readiness, metrics, status, and access control |
//! | [`socket`] | the unix socket: one agent for each node, found by other commands |
//! | [`status`] | the agent's status as JSON |
//! | [`systemd`] | notifications to systemd |
//! | [`registered`] | the nodes that the EPMD of this host knows |
//! | [`caller`] | the node name that a command uses when it talks to a node |

pub mod admin;
pub mod caller;
pub mod config;
#[doc(hidden)]
pub mod dropped_lines;
mod error;
#[doc(hidden)]
pub mod events;
mod first_round;
#[doc(hidden)]
pub mod health;
mod held_back;
mod hooks;
pub mod hosts;
mod http;
pub mod identity;
mod live_status;
pub mod look;
mod metrics;
/// Names of nodes as people write them.
pub mod name {
    pub use crate::identity::name::{bad_address, parse};
}
mod misses;
mod optional;
mod os;
mod own_node;
mod page;
pub mod registered;
mod reload;
pub mod service;
pub mod socket;
mod start_log;
pub mod status;
pub mod systemd;
pub mod tls;
pub mod watch;

pub use config::{AgentConfig, ConfigError};
pub use error::AgentError;
pub use identity::Identity;
#[doc(inline)]
pub use identity::release::erl_flags;
pub use reload::Reloaded;
pub use service::{Agent, run};
