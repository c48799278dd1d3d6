//! `cargo xtask clouds`: compares the command with the clouds' own clients, in `interop/clouds/`.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::run::{cargo, root, shown};
use crate::{setup, test};

/// Installs the clients and runs the comparison. `rest` goes to Python's `unittest`.
pub(crate) fn run(rest: &[String]) -> Result<()> {
    test::require_root()?;
    let python = install()?;
    if std::env::var_os("TRUNKLINE_BINARY").is_none() {
        shown(cargo().args(["build", "--bin", "trunkline"]))?;
    }
    // The clients' defaults name real clouds and metadata services.
    let mut tests = Command::new("unshare");
    tests.arg("--net").arg(python).current_dir(root());
    tests.args(["-m", "unittest", "discover", "-v", "-s", "interop/clouds"]);
    shown(tests.args(rest))
}

/// A Python that has the pinned clients.
fn install() -> Result<PathBuf> {
    setup::debian(|topics| ["all", "clouds"].contains(&topics))?;
    let pins = root().join("interop/clouds/requirements.txt");
    let folder = root().join("target/clouds");
    let (python, installed) = (folder.join("bin/python"), folder.join("requirements.txt"));
    if python.exists() && fs::read(&installed).ok() == Some(fs::read(&pins)?) {
        return Ok(python);
    }
    let mut create = Command::new("/usr/bin/python3");
    shown(create.args(["-m", "venv", "--clear"]).arg(&folder))?;
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--quiet", "--no-compile"]);
    shown(
        pip.args(["--no-deps", "--only-binary=:all:", "-r"])
            .arg(&pins),
    )?;
    fs::copy(pins, installed)?;
    Ok(python)
}
