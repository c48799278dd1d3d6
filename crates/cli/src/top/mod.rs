//! Reads the members of a cluster for `trunkline top`.

pub(crate) mod answer;
pub(crate) mod cluster;
pub(crate) mod ets;
pub(crate) mod focus;
pub(crate) mod poll;
pub(crate) mod processes;
pub(crate) mod sample;
mod scanner;
