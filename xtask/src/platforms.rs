//! `cargo xtask platforms`: checks that the code compiles for macOS, and the libraries with their
//! oldest Rust, with and without features.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run::{find, root, shown};
use crate::setup;

const MACOS: &str = "aarch64-apple-darwin";

/// A version for which conda-forge has both the compiler and the standard library of [`MACOS`].
const MACOS_RUST: &str = "1.96";

/// `rust-version` in `Cargo.toml`.
const OLDEST_RUST: &str = env!("CARGO_PKG_RUST_VERSION");

/// The agent depends on all other library crates, with all their features except the two named
/// here.
const LIBRARIES: &[&[&str]] = &[
    &[
        "--package",
        "trunkline-agent",
        "--features",
        "trunkline/chrono,trunkline/rust_decimal",
    ],
    &["--package", "trunkline", "--no-default-features"],
];

/// Runs both checks. Returns the names of those that could not run.
pub(crate) fn run() -> Result<Vec<String>> {
    let mut not_run = Vec::new();
    let standard_library = format!("rust-std-{MACOS}={MACOS_RUST}");
    if let Some(mut check) = check_with(MACOS_RUST, Some(&standard_library))? {
        // The default members: what `cargo test` builds.
        check.args(["--target", MACOS, "--all-targets"]);
        shown(check.arg("--config").arg(without_c_code()?))?;
    } else {
        not_run.push("the check for macOS".to_owned());
    }
    for libraries in LIBRARIES {
        let Some(mut check) = check_with(OLDEST_RUST, None)? else {
            not_run.push(format!("the check with Rust {OLDEST_RUST}"));
            break;
        };
        shown(check.args(*libraries))?;
    }
    Ok(not_run)
}

/// `cargo check` with this version of Rust. `None` when it is missing and can't be installed.
fn check_with(version: &str, further_package: Option<&str>) -> Result<Option<Command>> {
    let folder = root().join("target/platforms");
    let toolchain = folder.join(format!("rust-{version}"));
    let bin = toolchain.join("bin");
    if !bin.join("cargo").exists() {
        if find("micromamba").is_none() {
            return Ok(None);
        }
        let rust = format!("rust={version}");
        setup::micromamba(&toolchain, further_package.into_iter().chain([&*rust]))?;
    }
    let mut check = Command::new(bin.join("cargo"));
    check
        .current_dir(root())
        .args(["check", "--locked", "--target-dir"])
        .arg(folder.join("build"))
        .env("RUSTC", bin.join("rustc"))
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_INCREMENTAL", "0");
    Ok(Some(check))
}

/// Overrides the build script of `ring`, which needs Apple's C compiler. A check links nothing. See
/// "Overriding build scripts" in the Cargo book; the key is `links` in the manifest of `ring`,
/// which has its version.
fn without_c_code() -> Result<String> {
    let lock = fs::read_to_string(root().join("Cargo.lock"))?;
    let entry = lock.split_once("name = \"ring\"\nversion = \"");
    let (version, _) = entry
        .and_then(|(_, rest)| rest.split_once('"'))
        .context("Cargo.lock has no ring")?;
    let version = version.replace('.', "_");
    Ok(format!(
        "target.{MACOS}.ring_core_{version}_.rustc-link-lib=[]"
    ))
}
