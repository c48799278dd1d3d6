//! `cargo xtask lint`: the rules that no compiler knows.

use std::process::Command;

use anyhow::Result;

use crate::run::{report_not_run, root, shown};
use crate::{public_types, rules, setup};

/// Runs every check and stops at the first failure.
pub(crate) fn run() -> Result<()> {
    rules::run()?;
    public_types::run()?;
    let missing = setup::conda(Some("lint"))?;
    if missing.is_empty() {
        shown(&mut linter("actionlint"))?;
        shown(linter("cargo-deny").args(["check", "licenses", "bans", "sources"]))?;
    }
    report_not_run(&missing)
}

fn linter(name: &str) -> Command {
    let mut command = Command::new(root().join("target/lint/bin").join(name));
    command.current_dir(root());
    command
}
