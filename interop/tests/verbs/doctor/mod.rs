//! `trunkline doctor` in a laboratory that breaks one thing at a time.

mod agent;
mod agents_way;
mod closed_ports;
mod cluster;
mod first_cause;
mod gate;
mod global_names;
mod healthy;
mod hidden;
mod incidents;
mod listed;
mod not_dialled;
mod overload;
mod peers;
mod route;
mod silent_host;
mod site;
mod sources;
