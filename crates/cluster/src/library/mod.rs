//! The library for Rust programs: a node with its calls, servers and subscriptions. `lib.rs`
//! exports it.

mod convert;
pub mod elixir;
pub(crate) mod error;
mod exception;
pub(crate) mod node;
pub(crate) mod pubsub;
pub(crate) mod server;
pub(crate) mod topology;
