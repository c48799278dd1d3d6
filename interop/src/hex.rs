//! What a release needs to be built with the hex package in `elixir/`.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::otp::Release;
use crate::process::run;
use crate::release::text_of;
use crate::workspace;

/// A folder for `TRUNKLINE_RELEASE`: the binary under test, named as in the release files, and
/// `SHA256SUMS`.
pub fn release_files() -> Result<PathBuf> {
    let binary = workspace::trunkline();
    let folder = workspace::target().join("interop/release_files");
    let stamp = format!("{binary:?} {:?}", fs::metadata(binary)?.modified()?);
    workspace::once(&folder.with_extension("source"), &stamp, || {
        let file = match std::env::consts::ARCH {
            "aarch64" => "trunkline-arm64",
            _ => "trunkline-amd64",
        };
        fs::create_dir_all(&folder)?;
        // Mix hashes and copies the binary for each release, and most of a test build is symbols.
        run(Command::new("strip")
            .arg("-o")
            .arg(folder.join(file))
            .arg(binary))?;
        let sums = run(Command::new("sha256sum").arg(file).current_dir(&folder))?;
        Ok(fs::write(folder.join("SHA256SUMS"), sums)?)
    })?;
    Ok(folder)
}

/// The release of a project in `interop/fixtures/` that has the package. It is built again when the
/// project, the package or the binary has changed.
pub fn release(project: &str) -> Result<PathBuf> {
    let source = workspace::root().join("interop/fixtures").join(project);
    let files = release_files()?;
    let stamp = [
        text_of(&source)?,
        text_of(&workspace::root().join("elixir/lib"))?,
        fs::read_to_string(files.join("SHA256SUMS"))?,
    ];
    let folder = Release::default().folder().join("built").join(project);
    let release = folder.join("release");
    workspace::once(&folder.join("source"), &stamp.concat(), || {
        let mut mix = Command::new("mix");
        mix.args(["release", "--overwrite", "--path"]).arg(&release);
        mix.current_dir(&source)
            .env("TRUNKLINE_RELEASE", &files)
            .env("MIX_ENV", "prod")
            .env("MIX_BUILD_PATH", folder.join("prod"))
            .env("LANG", "C.UTF-8");
        run(&mut mix).map(drop)
    })?;
    Ok(release)
}
