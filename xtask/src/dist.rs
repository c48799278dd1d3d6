//! `cargo xtask dist`: the binary, and in `dist/release` everything that users install.

mod binary;
mod deb;
mod image;
mod install;
mod notices;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

pub(crate) use self::binary::compile;
pub(crate) use self::install::SETTING as RELEASE_SETTING;
pub(crate) use self::notices::GLIBC;
use crate::run::{find, output, root};

/// How the binary is compiled. It is static and is packaged in the same way with either.
#[derive(Clone, Copy)]
pub(crate) enum Profile {
    /// For users. Link-time optimization takes many minutes.
    Dist,
    /// For the tests of the packages. Its files go to `target/dist-debug`, so that no release takes
    /// them by mistake.
    Debug,
}

impl Profile {
    /// The folder of the binary, with the release files in `release` and the Hex packages in `hex`.
    pub(crate) fn folder(self) -> Result<PathBuf> {
        Ok(match self {
            Self::Dist => root().join("dist"),
            Self::Debug => binary::target_folder()?.join("dist-debug"),
        })
    }
}

/// Makes `dist/trunkline` and the release files for this machine, and returns the binary's path.
///
/// The release files of other machines may be in `dist/release` already. The checksums and the
/// install script cover all.
pub(crate) fn run(profile: Profile) -> Result<PathBuf> {
    let dist = profile.folder()?;
    let binary = binary::build(profile, &dist)?;
    let processor = processor();
    let release = dist.join("release");
    fs::create_dir_all(&release)?;
    // Tests run this command side by side, so each run works in a folder of its own and moves
    // finished files.
    let work = tempfile::tempdir_in(&dist)?;
    let is_mac = cfg!(target_os = "macos");
    let system = if is_mac { "macos-" } else { "" };
    let name = format!("trunkline-{system}{processor}");
    let new = |kind: &str| work.path().join(format!("{name}{kind}"));

    fs::copy(&binary, new(""))?;
    let notices = new(".notices.txt");
    fs::write(&notices, notices::text(&binary::target()?.0)?)?;
    if !is_mac {
        image::make(&binary, &notices, processor, &new(".image.tar"))?;
        if find("dpkg-deb").is_some() {
            deb::make(&binary, &notices, processor, &new(".deb"))?;
        } else {
            eprintln!("xtask: skipping the .deb: dpkg-deb is not installed");
        }
    }
    finish(work.path(), &release)?;
    write_checksums(profile)?;
    Ok(binary)
}

/// Writes the checksums and the install script for the release files that are there.
pub(crate) fn write_checksums(profile: Profile) -> Result<()> {
    let dist = profile.folder()?;
    let (release, work) = (dist.join("release"), tempfile::tempdir_in(&dist)?);
    install::write(&release, work.path())?;
    finish(work.path(), &release)
}

/// Moves all files.
fn finish(work: &Path, release: &Path) -> Result<()> {
    for file in fs::read_dir(work)? {
        let file = file?;
        fs::rename(file.path(), release.join(file.file_name()))?;
    }
    Ok(())
}

/// This machine's processor, in the word that Debian and container images use.
fn processor() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// When the last commit was made, in seconds since 1970: files with this date are the same whenever
/// they are packed. 0 where there is no repository.
fn date() -> String {
    let mut log = Command::new("git");
    log.args(["log", "-1", "--format=%ct"]).current_dir(root());
    output(&mut log).map_or_else(|_| "0".to_owned(), |date| date.trim().to_owned())
}

/// Copies a file, with its mode and the folders that it needs.
fn place(from: &Path, to: &Path, mode: &str) -> Result<()> {
    let mut install = Command::new("install");
    output(install.args(["-D", "-m", mode]).args([from, to])).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cargo packs what is in a crate's folder, and nothing from the repository's root.
    #[test]
    fn every_published_crate_has_its_licence_and_readme() {
        for entry in fs::read_dir(root().join("crates")).unwrap() {
            let folder = entry.unwrap().path();
            let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
            if manifest.contains("publish = false") {
                continue;
            }
            for name in ["README.md", "LICENSE-MIT", "LICENSE-APACHE"] {
                let text = fs::read_to_string(folder.join(name)).unwrap_or_default();
                assert!(!text.is_empty(), "{}/{name}", folder.display());
            }
        }
    }
}
