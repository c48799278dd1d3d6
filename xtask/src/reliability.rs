//! `cargo xtask reliability`: breaks a fleet of real OTP nodes and writes `interop/RESULTS.md`.

use anyhow::Result;

use crate::run::{cargo, shown};
use crate::{otp, setup};

/// Runs these faults, or all. It needs root, as the tests do.
pub(crate) fn run(faults: &[String]) -> Result<()> {
    setup::install(Some("fleet"))?;
    let mut laboratory = cargo();
    otp::set_variables(&mut laboratory);
    laboratory.args(["run", "--quiet", "--package", "trunkline-interop"]);
    shown(laboratory.args(["--bin", "reliability", "--"]).args(faults))
}
