//! Running other programs, shown before they run.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail};

/// The repository's root.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask is in the root")
}

/// The cargo that runs us, so that both use one toolchain.
pub(crate) fn cargo() -> Command {
    let cargo = std::env::var_os("CARGO").map_or_else(|| PathBuf::from("cargo"), PathBuf::from);
    let mut command = Command::new(cargo);
    command.current_dir(root());
    // Cargo sets these for the program that it runs. A build that inherits them runs ring's build
    // script again, and then compiles half of the workspace a second time.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

/// Names the checks that could not run without micromamba. In CI that is a failure.
pub(crate) fn report_not_run(checks: &[impl AsRef<str>]) -> Result<()> {
    not_run(checks, is_ci())
}

/// Whether a check that can't run is a failure.
pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some_and(|it| !it.is_empty())
}

fn not_run(checks: &[impl AsRef<str>], is_ci: bool) -> Result<()> {
    if checks.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = checks.iter().map(AsRef::as_ref).collect();
    let line = format!(
        "not run, because micromamba is missing: {}",
        names.join(", ")
    );
    if is_ci {
        bail!(line);
    }
    eprintln!("xtask: {line}");
    Ok(())
}

/// Runs `command` and fails when it does.
pub(crate) fn shown(command: &mut Command) -> Result<()> {
    eprintln!("xtask: {}", line(command));
    let status = command.status().with_context(|| line(command))?;
    if !status.success() {
        bail!("{} ended with {status}", line(command));
    }
    Ok(())
}

/// Runs `command` and returns what it printed.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| line(command))?;
    if !output.status.success() {
        bail!(
            "{} ended with {}: {}",
            line(command),
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        );
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Where PATH finds `program`.
pub(crate) fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path)
        .chain(["/usr/sbin", "/sbin"].map(PathBuf::from))
        .map(|folder| folder.join(program))
        .find(|file| file.is_file())
}

fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_that_could_not_run_fails_only_in_ci() {
        assert!(not_run(&["kubernetes"], false).is_ok());
        assert!(not_run(&[""; 0], true).is_ok());
        let error = not_run(&["kubernetes", "macOS"], true).unwrap_err();
        assert!(error.to_string().ends_with("missing: kubernetes, macOS"));
    }

    /// Cargo sets the same variables for a test.
    #[test]
    fn package_variables_are_not_passed_on() {
        let cargo = cargo();
        for name in ["CARGO_PKG_NAME", "CARGO_MANIFEST_DIR"] {
            assert!(std::env::var_os(name).is_some(), "{name}");
            let removed = cargo.get_envs().any(|env| env == (name.as_ref(), None));
            assert!(removed, "{name}");
        }
    }
}
