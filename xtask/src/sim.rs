//! `cargo xtask sim`: clusters with faults on a virtual clock.

use anyhow::Result;

use crate::run::{cargo, shown};

const PACKAGE: [&str; 4] = ["--profile", "sim", "--package", "trunkline-sim"];

/// Plays scenarios from seeds; `rest` goes to the program. Without arguments also the test that
/// takes too long without optimized code.
pub(crate) fn run(rest: &[String]) -> Result<()> {
    if rest.is_empty() {
        let ignored = ["--test", "sim", "--", "--ignored"];
        shown(cargo().arg("test").args(PACKAGE).args(ignored))?;
    }
    shown(cargo().arg("run").args(PACKAGE).arg("--").args(rest))
}
