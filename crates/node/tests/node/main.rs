//! Nodes on loopback, with each other and with scripted peers.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod pki;
mod support;

mod budget;
mod calls;
mod dialling;
mod examples;
mod exit_signals;
mod incoming_handshakes;
mod lending;
mod links_and_monitors;
mod mailbox_limit;
mod names_and_aliases;
mod nodes;
mod peer_flags;
mod probe;
mod processes;
mod protocol_errors;
mod receive;
mod send;
mod serving;
mod shutdown;
mod shutdown_connections;
mod signal_order;
mod simultaneous_dials;
mod start;
mod ticks;
mod tls;
mod visible;
mod wakers;
