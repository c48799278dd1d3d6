//! `cargo xtask check`: what to run before a commit. It needs neither OTP nor root.

use anyhow::Result;

use crate::lint;
use crate::run::{cargo, shown};

/// Stops at the first failure. The quick checks come first.
pub(crate) fn run() -> Result<()> {
    shown(cargo().args(["fmt", "--all", "--check"]))?;
    let all = ["--workspace", "--all-targets", "--all-features"];
    shown(
        cargo()
            .arg("clippy")
            .args(all)
            .args(["--", "-D", "warnings"]),
    )?;
    lint::run()?;
    shown(cargo().arg("test"))
}
