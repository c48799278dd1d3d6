//! Names of nodes and hosts: which are valid, which exist on this host, and where they lead.
//! Nothing here reads the configuration. `identity` decides the name of the local node.

pub mod caller;
pub mod hosts;
pub mod name;
pub mod registered;
