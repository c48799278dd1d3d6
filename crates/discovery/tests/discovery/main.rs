//! The strategies against stand-ins of their services, and the resolver.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "../../../etf/tests/etf/sample.rs"]
mod sample;
mod support;

mod aws;
mod aws_credentials;
mod azure;
mod cloud_names;
mod contract;
mod digitalocean;
mod dns;
mod dns_faults;
mod dns_fuzz;
mod docker;
mod docker_swarm;
mod droplet_names;
mod erlang_hosts;
mod federation;
mod fly;
mod fly_scaling;
mod fly_start;
mod gce;
mod gossip;
mod hashicorp;
mod health;
mod hetzner;
mod http;
mod kubeconfig;
mod kubernetes;
mod kubernetes_dns;
mod lists;
mod no_cluster;
mod own_topology;
mod pages;
mod polling;
mod port_mapper;
mod postgres;
mod references;
mod registries;
mod registry_refusals;
mod resolver;
mod sharing;
mod tailscale;
mod users_files;
mod wording;
