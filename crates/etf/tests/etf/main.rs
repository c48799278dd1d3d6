//! The codec against recorded terms, generated terms and damaged input.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod counting;
mod mutate;
mod sample;
mod support;

mod allocation;
mod byte_lists;
mod consult;
mod deep;
mod golden;
mod malformed;
mod mutations;
mod roundtrip;
mod sinks;
mod typed;
mod walk;
