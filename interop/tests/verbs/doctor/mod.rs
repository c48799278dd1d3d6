//! `trunkline doctor` in a laboratory that breaks one thing at a time.

mod agent;
mod cluster;
mod healthy;
mod incidents;
mod overload;
mod route;
mod silent_host;
mod site;
mod sources;
