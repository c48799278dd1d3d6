//! `cargo xtask release --publish`: uploads the crates and the Hex packages. A second run skips
//! what the first has published.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context as _, Result, bail, ensure};

use super::{REPOSITORY, VERSION, crates, notes, version};
use crate::dist::{GLIBC, Profile};
use crate::hex::{self, BINARIES, mix};
use crate::run::{cargo, output, root, shown};

/// crates.io takes five new crates at once, and then one in ten minutes.
const RATE_LIMIT: Duration = Duration::from_secs(610);

/// Takes the binaries in `dist/release` as they are.
pub(super) fn run() -> Result<()> {
    version::check()?;
    let obstacles = obstacles(Profile::Dist)?;
    ensure!(
        obstacles.is_empty(),
        "nothing is published:\n  {}",
        obstacles.join("\n  ")
    );
    let packages = hex::pack(Profile::Dist)?;
    publish_crates()?;
    for package in &packages {
        publish_package(package)?;
    }
    let library = packages.last().context("no Hex package")?;
    shown(mix(library).env("MIX_ENV", "docs").arg("deps.get"))?;
    publish_docs(mix(library).env("MIX_ENV", "docs"))
}

/// Why this checkout can't be published.
pub(super) fn obstacles(profile: Profile) -> Result<Vec<String>> {
    let mut found = Vec::from_iter(address_obstacle(REPOSITORY));
    if version::tags()?.is_empty() {
        found.push(format!("the commit has no tag v{VERSION}"));
    }
    let mut status = Command::new("git");
    status.args(["status", "--porcelain"]).current_dir(root());
    if !output(&mut status)?.is_empty() {
        found.push("the checkout has uncommitted changes".to_owned());
    }
    found.extend(notes::obstacles(root())?);
    found.extend(binary_obstacles(&profile.folder()?.join("release")));
    for token in ["CARGO_REGISTRY_TOKEN", "HEX_API_KEY"] {
        if env::var_os(token).is_none_or(|it| it.is_empty()) {
            found.push(format!("{token} is not set"));
        }
    }
    Ok(found)
}

fn address_obstacle(address: &str) -> Option<String> {
    let is_valid = address.starts_with("https://") && !address.ends_with('/');
    let fix = "set it to the repository's address, with https:// and without a final slash";
    (!is_valid).then(|| format!("`repository` in Cargo.toml is {address:?}: {fix}"))
}

fn binary_obstacles(release: &Path) -> Vec<String> {
    let obstacle = |(_, file, _): &(&str, &str, &str)| {
        let binary = release.join(file);
        match fs::read_to_string(binary.with_extension("notices.txt")) {
            Ok(notices) if notices.contains(GLIBC) => Some(format!(
                "{file} contains glibc: build it with the musl target"
            )),
            Ok(_) if binary.exists() => None,
            _ => Some(format!("{} or its notices are missing", binary.display())),
        }
    };
    BINARIES.iter().filter_map(obstacle).collect()
}

fn publish_crates() -> Result<()> {
    let mut left = crates()?;
    for _ in 0..=left.len() {
        left.retain(|name| {
            let mut info = cargo();
            info.args(["info", "--registry", "crates-io"]);
            output(info.arg(format!("{name}@{VERSION}"))).is_err()
        });
        if left.is_empty() {
            return Ok(());
        }
        eprintln!("xtask: publishing {}", left.join(", "));
        // The dry run has built them. No build script runs beside the tokens.
        let mut publish = cargo();
        publish.args(["publish", "--locked", "--no-verify"]);
        match output(publish.args(left.iter().flat_map(|name| ["--package", name]))) {
            Err(error) if error.to_string().contains("429 Too Many Requests") => {
                eprintln!("xtask: crates.io limits new crates: retrying in {RATE_LIMIT:?}");
                thread::sleep(RATE_LIMIT);
            }
            result => return result.map(drop),
        }
    }
    bail!("crates.io still refuses {}", left.join(", "))
}

fn publish_package(folder: &Path) -> Result<()> {
    let name = folder.file_name().context("a package has no name")?;
    if output(mix(root()).arg("hex.info").arg(name).arg(VERSION)).is_ok() {
        eprintln!("xtask: {} {VERSION} is on Hex already", name.display());
        return Ok(());
    }
    // Publishing needs the dependencies. Hex's mirrors may not list those yet that were published
    // just now.
    for _ in 0..10 {
        if shown(mix(folder).arg("deps.get")).is_ok() {
            break;
        }
        thread::sleep(Duration::from_secs(30));
    }
    shown(mix(folder).args(["hex.publish", "package", "--yes"]))
}

/// Hex exits with 0 when the registry refuses the docs or can't be reached, so only its message
/// shows that failure.
fn publish_docs(mix: &mut Command) -> Result<()> {
    eprintln!("xtask: publishing the Hex docs");
    mix.args(["hex.publish", "docs", "--yes"]);
    let ended = mix.stdout(Stdio::inherit()).output().context("mix")?;
    let errors = String::from_utf8_lossy(&ended.stderr);
    eprint!("{errors}");
    ensure!(
        ended.status.success() && !errors.contains("Publishing docs failed"),
        "the Hex docs are not published: fix the error above, and run this command again"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unset_address_is_refused() {
        assert!(address_obstacle("").unwrap().contains("`repository`"));
        assert!(address_obstacle("https://example.org/r/").is_some());
        assert_eq!(address_obstacle("https://example.org/r"), None);
    }

    #[test]
    fn failed_upload_of_the_docs_is_an_error_even_with_exit_code_0() {
        let publish = |script| publish_docs(Command::new("sh").args(["-c", script]));
        publish("echo 'warning: unused alias' >&2").unwrap();
        publish("echo 'Publishing docs failed' >&2").unwrap_err();
        publish("exit 1").unwrap_err();
    }

    #[test]
    fn missing_binary_and_static_glibc_are_refused() {
        let release = tempfile::tempdir().unwrap();
        for (file, notices) in [("trunkline-amd64", GLIBC), ("trunkline-arm64", "musl")] {
            let binary = release.path().join(file);
            fs::write(binary.with_extension("notices.txt"), notices).unwrap();
            fs::write(binary, "").unwrap();
        }
        let found = binary_obstacles(release.path());
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].starts_with("trunkline-amd64 contains glibc"));
        assert!(found[1].contains("trunkline-macos-arm64"), "{found:?}");
    }
}
