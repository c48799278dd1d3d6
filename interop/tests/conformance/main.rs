//! OTP is the judge: one suite in Erlang (`interop/conformance`) runs on OTP 25 and 27 against our
//! node, and the same suite against OTP nodes in its place. One test per pair; with `--no-capture`
//! each prints its cases with their durations.
//!
//! `interop/conformance/README.md` has the commands.

mod launcher;
mod report;
mod subject;
mod world;

use anyhow::Result;
use trunkline_interop::otp::Release::{Otp25, Otp27};

use subject::Kind;
use world::{run, run_visible};

#[test]
fn visible_rust_in_mixed_meshes() -> Result<()> {
    run_visible(Kind::Rust)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn visible_otp27_in_mixed_meshes() -> Result<()> {
    run_visible(Kind::Otp(Otp27))
}

#[test]
fn rust_judged_by_otp25() -> Result<()> {
    run(Kind::Rust, Otp25)
}

#[test]
fn rust_judged_by_otp27() -> Result<()> {
    run(Kind::Rust, Otp27)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn otp25_judged_by_otp25() -> Result<()> {
    run(Kind::Otp(Otp25), Otp25)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn otp25_judged_by_otp27() -> Result<()> {
    run(Kind::Otp(Otp25), Otp27)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn otp27_judged_by_otp25() -> Result<()> {
    run(Kind::Otp(Otp27), Otp25)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn otp27_judged_by_otp27() -> Result<()> {
    run(Kind::Otp(Otp27), Otp27)
}
