//! `cargo xtask hex`: the Hex packages. One holds the binary for each platform, and `trunkline`
//! from `elixir/` depends on them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::dist::Profile;
use crate::otp;
use crate::release::{REPOSITORY, VERSION};
use crate::run::{output, root};

/// A package, the release file that it holds, and its platform in words.
#[rustfmt::skip]
pub(crate) const BINARIES: [(&str, &str, &str); 3] = [
    ("trunkline_linux_amd64", "trunkline-amd64", "Linux on x86-64"),
    ("trunkline_linux_arm64", "trunkline-arm64", "Linux on ARM64"),
    ("trunkline_macos_arm64", "trunkline-macos-arm64", "macOS on ARM64"),
];

/// The limit of hex.pm, and of Hex 2.2.0, which the README names as the oldest.
const LARGEST: u64 = 16 * 1024 * 1024;

/// Packs all packages into `hex/tarballs`, and returns their folders in the order in which they are
/// published.
pub(crate) fn pack(profile: Profile) -> Result<Vec<PathBuf>> {
    let dist = profile.folder()?;
    let (release, hex) = (dist.join("release"), dist.join("hex"));
    ensure!(
        release.exists(),
        "{} is missing: run cargo xtask dist",
        release.display()
    );
    ensure!(
        is_installed(),
        "packing needs Elixir and Hex: run mix local.hex, or on Debian 12 cargo xtask setup packaging"
    );
    if hex.exists() {
        fs::remove_dir_all(&hex)?;
    }
    fs::create_dir_all(hex.join("tarballs"))?;
    let mut packages = Vec::new();
    for (name, file, platform) in BINARIES {
        let folder = hex.join(name);
        stage_project(&folder, name, platform)?;
        stage_binary(&folder.join("priv"), &release.join(file), profile)?;
        packages.push(build(&hex, name)?);
    }
    stage_library(&hex.join("trunkline"))?;
    packages.push(build(&hex, "trunkline")?);
    Ok(packages)
}

/// `mix` in `folder`, with the Elixir and Hex of `cargo xtask setup` if they are there.
pub(crate) fn mix(folder: &Path) -> Command {
    let mut mix = Command::new("mix");
    if archives().exists() {
        otp::set_variables(&mut mix).env("MIX_ARCHIVES", archives());
    }
    mix.current_dir(folder).env("MIX_ENV", "prod");
    mix
}

/// Whether [`mix`] runs and has Hex.
pub(crate) fn is_installed() -> bool {
    output(mix(root()).args(["help", "hex.build"])).is_ok()
}

/// Where `cargo xtask setup` installs Hex.
pub(crate) fn archives() -> PathBuf {
    otp::folder().join("hex")
}

/// Writes the files that make a platform's package a project for Mix and for rebar3.
fn stage_project(folder: &Path, name: &str, platform: &str) -> Result<()> {
    fs::create_dir_all(folder.join("src"))?;
    let links = match REPOSITORY {
        "" => String::new(),
        address => format!("\"Source\" => \"{address}\""),
    };
    for (template, file) in [
        ("mix.exs.in", "mix.exs"),
        ("README.md.in", "README.md"),
        ("app.src.in", &format!("src/{name}.app.src")),
    ] {
        let text = fs::read_to_string(root().join("packaging/hex").join(template))?
            .replace("@NAME@", name)
            .replace("@VERSION@", VERSION)
            .replace("@PLATFORM@", platform)
            .replace("@LINKS@", &links);
        fs::write(folder.join(file), text)?;
    }
    fs::write(folder.join("rebar.config"), "{deps, []}.\n")?;
    for file in ["LICENSE-MIT", "LICENSE-APACHE"] {
        fs::copy(root().join(file), folder.join(file))?;
    }
    Ok(())
}

/// Hex resolves `trunkline` only with all three packages, so a platform without a binary gets an
/// empty one. Publishing refuses that.
fn stage_binary(folder: &Path, binary: &Path, profile: Profile) -> Result<()> {
    fs::create_dir(folder)?;
    if !binary.exists() {
        eprintln!("xtask: no {}: its package is empty", binary.display());
        return Ok(());
    }
    let (notices, packed) = (
        binary.with_extension("notices.txt"),
        folder.join("trunkline"),
    );
    fs::copy(&notices, folder.join("NOTICES.txt"))
        .with_context(|| notices.display().to_string())?;
    let content = match profile {
        Profile::Dist => fs::read(binary)?,
        // The unoptimized binary is too large for Hex.
        Profile::Debug => {
            let mut grep = Command::new("grep");
            // The package looks for this text in the file.
            let protocol = output(
                grep.args(["-ao", "trunkline-port-protocol:[0-9]*;"])
                    .arg(binary),
            )?;
            let (protocol, binary) = (protocol.trim(), binary.display());
            format!("#!/bin/sh\n# {protocol}\nexec '{binary}' \"$@\"\n").into_bytes()
        }
    };
    write_program(&packed, &content)
}

fn write_program(path: &Path, content: &[u8]) -> Result<()> {
    fs::write(path, content)?;
    Ok(fs::set_permissions(
        path,
        fs::Permissions::from_mode(0o755),
    )?)
}

/// Copies `elixir/`. `packed.txt` makes its `mix.exs` depend on the binaries. A script gives the
/// command the path that it has with git and `vendor/`.
fn stage_library(folder: &Path) -> Result<()> {
    let mut copy = Command::new("cp");
    output(copy.arg("-R").arg(root().join("elixir")).arg(folder))?;
    fs::write(folder.join("packed.txt"), REPOSITORY)?;
    let script = fs::read_to_string(root().join("packaging/hex/trunkline.in"))?;
    fs::create_dir_all(folder.join("priv"))?;
    write_program(
        &folder.join("priv/trunkline"),
        script.replace("@VERSION@", VERSION).as_bytes(),
    )?;
    for page in ["README.md", "lib/trunkline.ex"].map(|it| folder.join(it)) {
        let text = with_absolute_links(&fs::read_to_string(&page)?, REPOSITORY);
        fs::write(page, text)?;
    }
    Ok(())
}

fn with_absolute_links(readme: &str, repository: &str) -> String {
    match repository {
        "" => readme.to_owned(),
        _ => readme.replace("](../", &format!("]({repository}/blob/v{VERSION}/")),
    }
}

/// Packs one package, checks its size, and returns its folder.
fn build(hex: &Path, name: &str) -> Result<PathBuf> {
    let (folder, tarball) = (
        hex.join(name),
        hex.join(format!("tarballs/{name}-{VERSION}.tar")),
    );
    output(mix(&folder).args(["hex.build", "--output"]).arg(&tarball))?;
    let size = fs::metadata(&tarball)?.len();
    eprintln!("xtask: {} has {size} bytes", tarball.display());
    ensure!(
        size <= LARGEST,
        "{name} has {size} bytes, and Hex takes at most {LARGEST}: see [profile.dist] in Cargo.toml"
    );
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_link_of_the_packed_readme_is_relative() {
        let readme = fs::read_to_string(root().join("elixir/README.md")).unwrap();
        let packed = with_absolute_links(&readme, "https://example.org/r");
        let docs = format!("](https://example.org/r/blob/v{VERSION}/docs/");
        assert!(packed.contains(&docs), "{packed}");
        for link in packed.split("](").skip(1) {
            assert!(link.starts_with("http") || link.starts_with('#'), "{link}");
        }
    }
}
