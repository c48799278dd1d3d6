//! `cargo xtask compare`: boots the working tree and the last release in generated cases.

use std::env;
use std::process::Command;

use anyhow::Result;

use crate::run::{cargo, shown};
use crate::{setup, test};

/// It needs root, as the tests do.
pub(crate) fn run(args: &[String]) -> Result<()> {
    setup::install(Some("fleet"))?;
    // `cargo run --package` would change the features of the dependencies, and compile them again.
    shown(cargo().args(["build", "--quiet", "--workspace", "--bin", "compare"]))?;
    let mut compare = Command::new(env::current_exe()?.with_file_name("compare"));
    shown(test::set_variables(&mut compare).args(args))
}
