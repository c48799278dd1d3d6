//! The codec, our node and the Rust API against OTP, Elixir and other clients.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod args_file;
mod bench;
mod etf_elixir;
mod etf_port;
mod life;
mod link;
mod probe;
mod process;
mod resolves;
mod round_trip;
mod rust_api;
#[path = "../../../crates/etf/tests/etf/sample.rs"]
mod sample;
mod serving;
mod slow_readers;
mod spawned;
mod tls;
