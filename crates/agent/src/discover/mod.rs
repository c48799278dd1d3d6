//! Runs the topologies without a node, as `trunkline discover` does. Nothing here connects to a
//! peer.

pub mod look;
pub mod watch;
