//! The agent as a service beside real nodes: how it deals with limits, secrets and tools that change under it.

#![allow(
    clippy::unwrap_used,
    reason = "a helper of a test fails as the test does"
)]

mod hidden_nodes;
mod hooks;
mod member;
mod memory;
mod metrics;
mod new_cookie;
mod node_goes;
mod open_files;
mod prometheus;
mod release;
mod site;
