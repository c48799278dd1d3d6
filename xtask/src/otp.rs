//! The releases of OTP and Elixir that tests run. `TEST_OTP` chooses one for a whole run.
//!
//! Each is installed in `target/otp<N>`. Its folder `programs` has links to only the programs of OTP
//! and Elixir, because conda's `bin` would hide the system's `openssl` and `perl`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result, bail};

use crate::run::{find, report_not_run, root, shown};
use crate::setup;

/// `interop/src/otp/release.rs` reads it too.
const VARIABLE: &str = "TEST_OTP";

/// The value of [`VARIABLE`] for the programs in PATH.
const SYSTEM: &str = "system";

const DEFAULT: &str = "28";

/// Mixed fleets have these beside the chosen release.
const MIXED: [&str; 3] = ["25", DEFAULT, "29"];

/// Each release and its packages in conda-forge. That has neither Elixir 1.14 nor 1.20, so OTP 25 is
/// the system's, and `install-otp.sh` adds the Elixir of Debian unstable to OTP 29. The Elixir
/// 1.17 there is compiled with OTP 27, and crashes OTP 26.
const RELEASES: &[(&str, &[&str])] = &[
    ("25", &[]),
    ("26", &["erlang=26.2.5", "elixir=1.19.5", "patchelf"]),
    ("27", &["erlang=27.3.4", "elixir=1.18.4", "patchelf"]),
    ("28", &["erlang=28.5", "elixir=1.19.5", "patchelf"]),
    ("29", &["erlang=29.0.1", "patchelf"]),
];

/// How the names of the tests begin that can't pass with one release alone.
const NEED_OTHERS: &[&str] = &[
    "certificates_and_mnesia::certificates",
    "doctor::healthy",
    "doctor::incidents",
    "lost_names",
    "tls::agent_combines",
];

/// Installs the chosen release and those of mixed fleets. Returns the tests that can't run without
/// them.
pub(crate) fn install(topic: Option<&str>) -> Result<Vec<&'static str>> {
    let chosen = chosen();
    if chosen == SYSTEM {
        report_not_run(&[format!("OTP {DEFAULT}")])?;
        eprintln!("xtask: all nodes run the system's OTP");
        return Ok(NEED_OTHERS.to_vec());
    }
    // A release of Trunkline runs this topic, and must not depend on Debian unstable.
    let others = match topic {
        Some("packaging") => &MIXED[..1],
        _ => &MIXED,
    };
    for release in [chosen.as_str()].iter().chain(others) {
        install_release(release)?;
    }
    Ok(Vec::new())
}

/// Makes `command` and its children run the chosen release.
pub(crate) fn set_variables(command: &mut Command) -> &mut Command {
    let mut path = folder().join("programs:").into_os_string();
    path.push(env::var_os("PATH").unwrap_or_default());
    command.env(VARIABLE, chosen()).env("PATH", path)
}

/// The folder of the chosen release.
pub(crate) fn folder() -> PathBuf {
    folder_of(&chosen())
}

fn chosen() -> String {
    let named = env::var(VARIABLE).ok().filter(|it| !it.is_empty());
    named.unwrap_or_else(|| find("micromamba").map_or(SYSTEM, |_| DEFAULT).to_owned())
}

fn folder_of(release: &str) -> PathBuf {
    root().join(format!("target/otp{release}"))
}

fn install_release(release: &str) -> Result<()> {
    let Some((_, packages)) = RELEASES.iter().find(|(it, _)| *it == release) else {
        let [oldest, _, newest] = MIXED;
        bail!("{VARIABLE} is {release:?}; expected {oldest} to {newest}");
    };
    let (folder, script) = (folder_of(release), root().join("xtask/install-otp.sh"));
    let stamp = format!("{packages:?}\n{}", fs::read_to_string(&script)?);
    if is_installed(&folder, &stamp) {
        return Ok(());
    }

    if !packages.is_empty() {
        find("micromamba").with_context(|| format!("OTP {release} needs micromamba"))?;
        setup::micromamba(&folder, packages.iter().copied())?;
    }
    shown(Command::new("sh").arg(script).arg(release).arg(&folder))?;
    Ok(fs::write(folder.join("stamp"), stamp)?)
}

fn is_installed(folder: &Path, stamp: &str) -> bool {
    let found = fs::read_to_string(folder.join("stamp"));
    found.is_ok_and(|it| it == stamp) && folder.join("programs/erl").exists()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_release_is_refused() {
        let error = install_release("28.5").unwrap_err().to_string();
        assert_eq!(error, "TEST_OTP is \"28.5\"; expected 25 to 29");
    }

    #[test]
    fn nightly_workflow_runs_every_release_and_the_manual_names_its_versions() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        let (workflow, page) = (
            read(".github/workflows/long.yml"),
            read("docs/platforms.md"),
        );
        for (release, packages) in RELEASES {
            let job = format!("{{ part: topics, otp: {release} }}");
            assert_eq!(workflow.contains(&job), *release != DEFAULT, "{job}");
            for (_, version) in packages.iter().filter_map(|it| it.split_once('=')) {
                assert!(page.contains(&format!("| {version} |")), "{version}");
            }
        }
    }

    #[test]
    fn table_of_internals_names_tests_that_exist() {
        let table = fs::read_to_string(root().join("interop/OTP-INTERNALS.md")).unwrap();
        let tests = Vec::from_iter(table.split('`').filter_map(|it| it.rsplit_once("::")));
        assert!(tests.len() > 20);
        for (module, name) in tests {
            let path = format!("interop/tests/{}", module.replace("::", "/"));
            let read = |end| fs::read_to_string(root().join(format!("{path}{end}"))).ok();
            let text = [".rs", "/mod.rs", "/main.rs"].into_iter().find_map(read);
            assert!(
                text.is_some_and(|it| it.contains(&format!("fn {name}("))),
                "{module}::{name}"
            );
        }
    }
}
