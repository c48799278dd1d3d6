//! The node's side of `trunkline remote`: it runs its own shell, with `shell.erl` as the group
//! leader.

pub(crate) mod completion;
pub(crate) mod log;
pub(crate) mod shell;
