//! The agent as a service beside real nodes: how it deals with limits, secrets and tools that
//! change under it.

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
