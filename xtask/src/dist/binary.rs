//! The released binary.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, path};

use anyhow::{Context as _, Result, bail};

use super::Profile;
use crate::run::{cargo, output, root, shown};

/// Builds `trunkline` in the folder `dist` for this machine, and returns its path.
///
/// On Linux it is static. The optimized one has musl if the toolchain has that target, and each other
/// one glibc. Static glibc can't look up names, and the command never asks it to.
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
    let folder = target_folder()?;
    let mut build = cargo();
    build.arg("build");
    build.env("TRUNKLINE_BUILD_COMMIT", commit().unwrap_or_default());
    let binary = match profile {
        Profile::Dist => optimized(&mut build, &folder)?,
        Profile::Debug => from_libraries_of_tests(&mut build, &folder),
    };
    shown(&mut build)?;
    Ok(binary)
}

fn optimized(build: &mut Command, folder: &Path) -> Result<PathBuf> {
    let (target, flags) = target()?;
    build
        .args(["--profile", "dist", "--package", "trunkline-cli"])
        .args(["--target", &target, "--target-dir"])
        .arg(folder)
        .env("RUSTFLAGS", flags);
    Ok(folder.join(target).join("dist/trunkline"))
}

/// Compiles only the command's own crate, and links it with the libraries that `cargo test` has built.
fn from_libraries_of_tests(build: &mut Command, folder: &Path) -> PathBuf {
    // With the examples the dependencies have the features of `cargo test`.
    build.args(["--bin", "trunkline", "--examples"]);
    // Cargo ignores a wrapper's flags. This setting keeps the build apart from that of the tests.
    let strip = "profile.dev.package.trunkline-cli.strip = 'symbols'";
    build.args(["--config", strip]);
    if cfg!(target_os = "linux") {
        build.env("RUSTC_WRAPPER", root().join("xtask/link-statically.sh"));
    }

    let results = folder.join("static");
    build.env("CARGO_BUILD_BUILD_DIR", folder);
    build.arg("--target-dir").arg(&results);
    results.join("debug/trunkline")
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
/// device file that an empty root does not have. `.cargo/config.toml` sets it for the debug build.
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
