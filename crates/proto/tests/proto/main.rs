//! The protocol against recorded traffic, generated traffic and damaged input.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "../../../etf/tests/etf/counting.rs"]
mod counting;
#[path = "../fuzz/mod.rs"]
mod fuzz;
#[path = "../../../etf/tests/etf/mutate.rs"]
mod mutate;
#[path = "../../../etf/tests/etf/sample.rs"]
mod sample;
mod support;

mod atom_cache_cost;
mod between;
mod cache_memory;
mod connection_halves;
mod control_messages;
mod cut_streams;
mod fuzz_seeds;
mod garbage;
mod mutated_frames;
mod recorded_epmd;
mod recorded_handshakes;
mod recorded_traffic;
mod senders;
mod sending;
mod two_dials;
mod two_machines;
