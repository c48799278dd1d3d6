//! The simulator against recordings of OTP, and the engine in the simulator.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod invariants;
mod known;
mod recordings;
mod scenarios;
mod watch;
mod yardstick;
