//! What a release needs to be built with the hex package in `elixir/`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::otp::Release;
use crate::process::run;
use crate::release::text_of;
use crate::workspace;

const FIXTURES: &str = "interop/fixtures";

/// A folder for `TRUNKLINE_RELEASE`: the binary under test, named as in the release files, and
/// `SHA256SUMS`.
pub fn release_files() -> Result<PathBuf> {
    files_of(workspace::trunkline(), "release_files")
}

fn files_of(binary: &Path, name: &str) -> Result<PathBuf> {
    let folder = workspace::target().join("interop").join(name);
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
    let folder = Release::default().folder().join("built").join(project);
    build(workspace::root(), project, &release_files()?, &folder)
}

/// The same project with the package and the binary of an earlier commit. Only the long tier asks for
/// it, because of [`workspace::old_trunkline`].
pub fn old_release(project: &str, commit: &str) -> Result<PathBuf> {
    let files = files_of(
        &workspace::old_trunkline(commit)?,
        &format!("release_files-{commit}"),
    )?;
    let name = format!("built/{project}-{commit}");
    let folder = Release::default().folder().join(name);

    // The project finds the package by a relative path.
    let root = folder.join("checkout");
    let source = workspace::root().join(FIXTURES).join(project);
    workspace::once(&folder.join("project"), &text_of(&source)?, || {
        if root.exists() {
            fs::remove_dir_all(&root)?;
        }
        workspace::old_source(commit, "elixir", &root)?;
        let fixtures = root.join(FIXTURES);
        fs::create_dir_all(&fixtures)?;
        run(Command::new("cp").arg("-r").arg(&source).arg(fixtures)).map(drop)
    })?;
    build(&root, project, &files, &folder)
}

/// Builds `project` of the checkout `root` in `folder`, with the binary in `files`.
fn build(root: &Path, project: &str, files: &Path, folder: &Path) -> Result<PathBuf> {
    let source = root.join(FIXTURES).join(project);
    let stamp = [
        text_of(&source)?,
        text_of(&root.join("elixir/lib"))?,
        fs::read_to_string(files.join("SHA256SUMS"))?,
    ];
    let release = folder.join("release");
    workspace::once(&folder.join("source"), &stamp.concat(), || {
        let mut mix = Command::new("mix");
        mix.args(["release", "--overwrite", "--path"]).arg(&release);
        mix.current_dir(&source)
            .env("TRUNKLINE_RELEASE", files)
            .env("MIX_ENV", "prod")
            .env("MIX_BUILD_PATH", folder.join("prod"))
            .env("LANG", "C.UTF-8");
        run(&mut mix).map(drop)
    })?;
    Ok(release)
}
