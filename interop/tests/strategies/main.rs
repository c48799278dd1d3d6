//! The strategies against the real services.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod blue_and_green;
mod deploys;
mod dns_lab;
mod dns_real;
mod docker_engine;
mod erlang_hosts;
mod gossip;
mod kubernetes;
mod local_epmd;
mod mdns;
mod own_name;
mod registries;
