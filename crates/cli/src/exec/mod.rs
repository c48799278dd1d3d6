//! The work of `trunkline exec`: it runs CMD as a child, and the agent of the child's node.
//!
//! [`naming`] predicts whether CMD keeps the name that `exec` found, and [`follow`] decides which
//! node the agent serves. `connect` and `epmd serve` use parts of [`child`] too.

pub(crate) mod agent;
pub(crate) mod child;
pub(crate) mod crash_dump;
pub(crate) mod follow;
pub(crate) mod naming;
