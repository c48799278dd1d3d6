//! The released binary.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, path};

use anyhow::{Context as _, Result, bail};

use super::Profile;
use crate::run::{cargo, output, root, shown};

/// Builds `trunkline` in the folder `dist` for this machine, and returns its path.
///
/// On Linux it is static: with musl if the toolchain has that target, else with glibc. Static glibc
/// can't look up names, and the command never asks it to.
pub(super) fn build(profile: Profile, dist: &Path) -> Result<PathBuf> {
    let built = compile(profile)?;
    must_be_static(&built)?;
    fs::create_dir_all(dist)?;
    let binary = dist.join("trunkline");
    // A running process keeps the previous file.
    let new = dist.join(format!(".trunkline-{}", std::process::id()));
    fs::copy(&built, &new)?;
    fs::rename(&new, &binary)?;
    Ok(binary)
}

/// Builds the binary and returns its path in cargo's folder.
pub(crate) fn compile(profile: Profile) -> Result<PathBuf> {
    let (target, flags) = target()?;
    let (profile, binary, flags) = match profile {
        Profile::Dist => ("dist", "dist/trunkline", flags),
        Profile::Debug => (
            "dev",
            "debug/trunkline",
            flags + " -C debuginfo=0 -C strip=symbols",
        ),
    };
    let folder = target_folder()?;
    let mut build = cargo();
    build
        .args(["build", "--profile", profile, "--package", "trunkline-cli"])
        .args(["--target", &target, "--target-dir"])
        .arg(&folder)
        .env("RUSTFLAGS", flags)
        .env("TRUNKLINE_BUILD_COMMIT", commit().unwrap_or_default());
    shown(&mut build)?;
    Ok(folder.join(&target).join(binary))
}

/// The commit for `--version`. A copy in another project's `vendor/` must not get that project's.
fn commit() -> Option<String> {
    let mut git = Command::new("git");
    git.args(["--git-dir=.git", "rev-parse", "HEAD"]);
    Some(output(git.current_dir(root())).ok()?.trim().to_owned())
}

/// Where cargo builds. A relative `CARGO_TARGET_DIR` starts at the working directory.
pub(super) fn target_folder() -> Result<PathBuf> {
    Ok(match env::var_os("CARGO_TARGET_DIR") {
        Some(folder) => path::absolute(folder)?,
        None => root().join("target"),
    })
}

/// The target triple and its `RUSTFLAGS`. `elixir/lib/trunkline/cargo.ex` has those for glibc too.
pub(super) fn target() -> Result<(String, String)> {
    let verbose = output(Command::new("rustc").arg("-vV"))?;
    let host = verbose
        .lines()
        .find_map(|line| line.strip_prefix("host: "))
        .context("rustc -vV names no host")?;
    if cfg!(target_os = "macos") {
        return Ok((host.to_owned(), String::new()));
    }
    let musl = host.replace("-gnu", "-musl");
    let sysroot = output(Command::new("rustc").args(["--print", "sysroot"]))?;
    let has_musl = PathBuf::from(sysroot.trim())
        .join("lib/rustlib")
        .join(&musl)
        .is_dir();
    Ok(if has_musl {
        (musl, RANDOM.to_owned())
    } else {
        let flags = "-C target-feature=+crt-static -C relocation-model=static";
        (host.to_owned(), format!("{RANDOM} {flags}"))
    })
}

/// The system call itself: a static program has no symbol to look it up by, and the fallback is a
/// device file that an empty root does not have.
const RANDOM: &str = "--cfg getrandom_backend=\"linux_getrandom\"";

/// An ELF file that asks for an interpreter would not start in an empty root.
fn must_be_static(binary: &Path) -> Result<()> {
    let bytes = fs::read(binary)?;
    if bytes
        .windows(8)
        .take(4096)
        .any(|window| window == b"/lib64/l")
    {
        bail!("{} needs a dynamic loader", binary.display());
    }
    Ok(())
}
