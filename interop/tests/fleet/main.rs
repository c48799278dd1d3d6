//! Whole fleets of Droplets and Fly Machines, and the faults that they must survive.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alarms;
mod api_troubles;
mod booting_peers;
mod broken_joins;
mod cpu_quota;
mod day;
mod dead_hosts;
mod deleted_droplet;
mod digitalocean_stand_in;
mod droplet_names;
mod drops;
mod events;
mod far_boots;
mod far_hosts;
mod fly_beside_dns_cluster;
mod fly_dns_troubles;
mod fly_guide;
mod fly_neighbours;
mod fly_rollout;
mod fly_scale;
mod freeze;
mod global_names;
mod grows;
mod ipv6;
mod kept_out;
mod lab;
mod lost_names;
mod mnesia;
mod mnesia_guide;
mod new_cookie;
mod one_cause;
mod other_vpc;
mod planned;
mod reliability;
mod replaced;
mod resumption;
mod rust_service;
mod shield;
mod short_list;
mod singleton;
mod stops_across_regions;
mod trials;
mod untagged;
