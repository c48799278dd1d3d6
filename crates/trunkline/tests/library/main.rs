//! Rust nodes, as a program uses them.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod beside_rust;
mod blocking;
mod calls;
mod elixir_types;
mod exports;
mod first_errors;
mod imports;
mod limits;
#[path = "../../../cluster/tests/cluster/logs.rs"]
mod logs;
mod node;
mod overload;
mod own_port_mapper;
mod port_mappers;
mod pubsub;
mod replies;
mod server_refs;
mod singleton_starts;
mod singletons;
mod slow_subscribers;
mod stopping;
mod stuck;
mod timers;
#[path = "../../../cluster/tests/cluster/wait.rs"]
mod wait;
