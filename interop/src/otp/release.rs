//! The releases of OTP that `cargo xtask setup` installs, each with its Elixir.

use std::ffi::{OsStr, OsString};
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fmt, fs};

use anyhow::{Context as _, Result, ensure};

use crate::netns::Host;
use crate::workspace;

/// A release of OTP. The default is that of the run, which `TEST_OTP` chooses. A test names another
/// only if that release is its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Release(u8);

impl Release {
    /// The oldest that we support.
    pub fn oldest() -> Self {
        Self::installed(25)
    }

    /// The newest that we support.
    pub fn newest() -> Self {
        Self::installed(29)
    }

    /// The releases of a mixed fleet: the oldest, one between, and the newest.
    pub fn mixed() -> [Self; 3] {
        [Self::oldest(), Self::within(26..=28), Self::newest()]
    }

    /// That of the run if it is one of these, else OTP 28. For a test of something that only these
    /// releases have.
    pub fn within(releases: impl RangeBounds<u8>) -> Self {
        match releases.contains(&Self::default().0) {
            true => Self::default(),
            false => Self::installed(28),
        }
    }

    /// Its major version, such as 28.
    pub const fn number(self) -> u8 {
        self.0
    }

    /// A command that finds the programs of this release.
    pub fn command(self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.env("PATH", self.path());
        command
    }

    /// As [`Release::command`], on a host of a lab.
    pub fn command_on(self, host: &Host, program: impl AsRef<OsStr>) -> Command {
        let mut command = host.command(program);
        command.env("PATH", self.path());
        command
    }

    /// Where it is installed. What a test compiles with it belongs there too: no other release
    /// finds it then, and a new version deletes it.
    pub fn folder(self) -> PathBuf {
        let name = match is_system() {
            true => SYSTEM.to_owned(),
            false => self.to_string(),
        };
        workspace::root().join(format!("target/otp{name}"))
    }

    /// The folder for PATH that has its programs.
    pub fn programs(self) -> PathBuf {
        self.folder().join("programs")
    }

    /// The folder of its Elixir's applications, for `ERL_LIBS`.
    ///
    /// # Errors
    /// When Elixir is missing.
    pub fn elixir_libraries(self) -> Result<PathBuf> {
        Ok(root_of("elixir", &self.path())?.join("lib"))
    }

    /// Fails unless `reported`, a node's `otp_release`, is this release.
    ///
    /// # Errors
    /// When it is another.
    pub fn check(self, reported: &str) -> Result<()> {
        ensure!(
            reported == self.to_string(),
            "found OTP {reported} in place of {self}: run this with `cargo xtask`"
        );
        Ok(())
    }

    fn installed(number: u8) -> Self {
        match is_system() {
            true => Self::default(),
            false => Self(number),
        }
    }

    fn path(self) -> OsString {
        let mut path = self.programs().into_os_string();
        path.push(":");
        path.push(env::var_os("PATH").unwrap_or_default());
        path
    }

    /// Tests also start `erl` and `mix` through scripts, so PATH must have the chosen release.
    fn of_run() -> Result<Self> {
        let path = env::var_os("PATH").unwrap_or_default();
        // Its words are the versions of ERTS and of OTP.
        let start = fs::read_to_string(root_of("erl", &path)?.join("releases/start_erl.data"))?;
        let found = start.split_whitespace().last().unwrap_or_default();

        let chosen = env::var(VARIABLE).context("TEST_OTP: run this with `cargo xtask`")?;
        let release = Self(if is_system() { found } else { &chosen }.parse()?);
        release.check(found)?;
        Ok(release)
    }
}

impl Default for Release {
    fn default() -> Self {
        static OF_RUN: LazyLock<Release> =
            LazyLock::new(|| Release::of_run().expect("the run has one release of OTP"));
        *OF_RUN
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Without micromamba all nodes run the system's OTP.
fn is_system() -> bool {
    env::var_os(VARIABLE).is_some_and(|it| it == SYSTEM)
}

/// The installation whose `bin` has the `program` that `path` finds.
fn root_of(program: &str, path: &OsStr) -> Result<PathBuf> {
    let found = env::split_paths(path).find_map(|it| it.join(program).canonicalize().ok());
    let root = found.as_deref().and_then(|it| it.ancestors().nth(2));
    let root = root.with_context(|| format!("{program} is missing: run `cargo xtask setup`"))?;
    Ok(root.to_owned())
}

/// `xtask/src/otp.rs` sets it.
const VARIABLE: &str = "TEST_OTP";

const SYSTEM: &str = "system";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::otp::{Epmd, Otp};

    #[test]
    fn node_of_another_release_is_refused() {
        let epmd = Epmd::start().unwrap();
        // It isn't installed, so PATH finds that of the run.
        let error = Otp::of_release(Release(99), &epmd, "a@127.0.0.1", "monster", &[]).unwrap_err();
        let expected = format!("found OTP {} in place of 99", Release::default());
        assert!(error.to_string().contains(&expected), "{error}");
    }
}
