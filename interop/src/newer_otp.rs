//! Newer OTP releases beside this system's own: the packages of later Debian suites, unpacked into
//! folders and used by chroot.
//!
//! Each is made once (some ten seconds, 130 MB) and kept in `target/`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::netns::Host;
use crate::{debian, workspace};

/// What goes in, besides what these depend on: a shell for release scripts, `curl` for the ones
/// that ask the metadata service.
const PACKAGES: &str = "dash,coreutils,sed,grep,mawk,curl,elixir,erlang-base,erlang-crypto,erlang-ssl,erlang-public-key,\
     erlang-asn1,erlang-inets,erlang-runtime-tools,erlang-tools,erlang-syntax-tools,erlang-parsetools";

/// Raise it when [`PACKAGES`] or [`shell`] change, so that the folder is rebuilt.
const VERSION: &str = "2";

/// OTP 27 with Elixir 1.18.
pub const OTP27: NewerOtp = NewerOtp {
    folder: "otp27",
    suite: "trixie",
};

/// OTP 29 with Elixir 1.20. No stable Debian has it, so this is the release that unstable has
/// today.
pub const OTP29: NewerOtp = NewerOtp {
    folder: "otp29",
    suite: "sid",
};

/// The OTP and Elixir of a Debian suite.
#[derive(Clone, Copy, Debug)]
pub struct NewerOtp {
    folder: &'static str,
    suite: &'static str,
}

impl NewerOtp {
    /// Its folder, made when it is missing.
    pub fn root(self) -> Result<PathBuf> {
        let root = workspace::target().join(self.folder);
        let stamp = workspace::target().join(format!("interop/{}.version", self.folder));
        workspace::once(&stamp, VERSION, || make(self.suite, &root))?;
        Ok(root)
    }

    /// A command for one of its programs on this host. The files below `shared` are visible to it.
    pub fn command(self, program: &str, shared: &[PathBuf]) -> Result<Command> {
        let mut command = Command::new("unshare");
        command
            .arg("--mount")
            .args(inside(&self.root()?, shared))
            .arg(program);
        Ok(command)
    }

    /// A command for one of its programs on a lab host. The target folder and temporary files are
    /// visible to it.
    pub fn command_on(self, host: &Host, program: impl AsRef<OsStr>) -> Result<Command> {
        let prefix = inside(&self.root()?, &[workspace::target(), std::env::temp_dir()]);
        let mut command = host.command(&prefix[0]);
        command.args(&prefix[1..]).arg(program);
        Ok(command)
    }
}

/// A command line that runs what follows it inside `root`, in the same working directory, with the
/// same files below `shared` and the same `/proc`, `/dev`, `/run`, `/etc/hosts` and
/// `/etc/resolv.conf`.
///
/// It has to be started in a mount namespace of its own (`ip netns exec` makes one), which takes
/// the mounts with it when it ends.
fn inside(root: &Path, shared: &[PathBuf]) -> Vec<String> {
    let root = root.display();
    let mut script = String::from("set -e\n");
    let folders = ["/proc", "/dev", "/run"].map(PathBuf::from);
    for folder in folders.iter().chain(shared).map(|path| path.display()) {
        script.push_str(&format!(
            "mkdir -p '{root}{folder}'; mount --rbind '{folder}' '{root}{folder}'\n"
        ));
    }
    for file in ["/etc/hosts", "/etc/resolv.conf"] {
        script.push_str(&format!("mount --bind {file} '{root}{file}'\n"));
    }
    script.push_str(&format!(
        "exec chroot '{root}' /usr/bin/env --chdir=\"$PWD\" \"$@\"\n"
    ));
    ["sh", "-c", &script, "sh"].map(String::from).into()
}

fn make(suite: &str, root: &Path) -> Result<()> {
    let new = root.with_extension("new");
    for folder in [root, &new] {
        if folder.exists() {
            std::fs::remove_dir_all(folder)
                .with_context(|| format!("remove {}", folder.display()))?;
        }
    }
    debian::unpack(suite, PACKAGES, &new)?;
    shell(&new)?;
    std::fs::rename(&new, root)?;
    Ok(())
}

/// Sets up what a release needs and the package scripts would have done.
fn shell(root: &Path) -> Result<()> {
    std::fs::create_dir_all(root.join("root"))?;
    for (file, text) in [
        ("etc/passwd", "root:x:0:0:root:/root:/bin/sh\n"),
        ("etc/nsswitch.conf", "hosts: files dns\n"),
        ("etc/hosts", ""),
        ("etc/resolv.conf", ""),
    ] {
        std::fs::write(root.join(file), text)?;
    }
    for (link, to) in [("usr/bin/awk", "mawk"), ("usr/bin/sh", "dash")] {
        if !root.join(link).exists() {
            std::os::unix::fs::symlink(to, root.join(link))?;
        }
    }
    Ok(())
}
