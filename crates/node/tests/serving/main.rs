//! Exported functions, typed messages, logs and metrics, between Rust nodes.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod calls;
mod operating;
#[path = "../support/mod.rs"]
mod support;
