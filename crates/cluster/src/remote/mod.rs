//! Reaches other nodes and reads them: over which links, and with which Erlang.
//! Nothing here knows of members or of a cluster.

pub mod cookie_forms;
pub mod duplicates;
pub mod eval;
pub mod health;
pub(crate) mod hidden_nodes;
mod link;
