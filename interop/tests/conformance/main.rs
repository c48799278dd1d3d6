//! OTP is the judge: one suite in Erlang (`interop/conformance`) runs on OTP against our
//! node, and the same suite against OTP nodes in its place. One test per pair; with `--no-capture`
//! each prints its cases with their durations.
//!
//! `interop/conformance/README.md` has the commands.

mod launcher;
mod report;
mod subject;
mod world;

use anyhow::Result;
use trunkline_interop::otp::Release;

use subject::Kind;
use world::{run, run_visible};

#[test]
fn visible_rust_in_mixed_meshes() -> Result<()> {
    run_visible(Kind::Rust)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn visible_otp_in_mixed_meshes() -> Result<()> {
    run_visible(Kind::Otp(Release::default()))
}

#[test]
fn rust_judged_by_otp() -> Result<()> {
    run(Kind::Rust)
}

#[test]
#[ignore = "checks the suite, not our node"]
fn otp_judged_by_otp() -> Result<()> {
    run(Kind::Otp(Release::default()))
}
