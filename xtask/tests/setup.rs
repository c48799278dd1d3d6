//! `cargo xtask setup` on a machine that has nothing, with an `apt-get` that only writes down its
//! arguments.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

/// The programs of the topic `system`.
const PROGRAMS: &str = "ip unshare script openssl groff systemd-analyze";

/// Those that are never in `/usr/sbin`, where programs are found whatever PATH says.
const WANTED: [(&str, &str); 3] = [
    ("openssl", "openssl"),
    ("groff", "groff-base"),
    ("script", "bsdutils"),
];

/// Whether `xtask setup ARGS` succeeds with only this folder in PATH, and what it prints.
fn setup(path: &Path, args: &[&str]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_xtask"));
    command.arg("setup").args(args);
    let output = command.env_clear().env("PATH", path).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(text).unwrap())
}

/// A folder with an `apt-get` that appends its arguments to `asked`, and runs `install` when it is
/// told to install.
fn with_apt_get(install: &str) -> TempDir {
    let path = TempDir::new().unwrap();
    let here = path.path().display();
    let script = format!(
        "#!/bin/sh\ncd {here}\necho \"$@\" >>asked\ncase \"$*\" in *install*) {install};; esac"
    );
    // A shell writes it: a file that this process has open while another test forks can't be
    // executed.
    let mut write = Command::new("/bin/sh");
    write.args([
        "-c",
        "printf '%s\\n' \"$0\" >apt-get; chmod +x apt-get",
        &script,
    ]);
    assert!(write.current_dir(&path).status().unwrap().success());
    path
}

fn making(programs: &str) -> String {
    format!("for program in {programs}; do : >$program; done")
}

fn asked(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path.join("asked")).unwrap();
    text.lines().map(str::to_owned).collect()
}

#[test]
fn missing_packages_of_the_topic_are_named_and_installed_once() {
    let path = with_apt_get(&making(PROGRAMS));
    let (passed, text) = setup(path.path(), &["system"]);
    assert!(passed, "{text}");
    let calls = asked(path.path());
    assert_eq!(calls.len(), 2, "{calls:?}");
    assert_eq!(calls[0], "-q update");
    let packages = calls[1].strip_prefix("-q -y --no-install-recommends install ");
    let packages: Vec<&str> = packages.unwrap().split(' ').collect();
    for (program, package) in WANTED {
        let line = format!("setup: missing {program} ({package})");
        assert_eq!(text.matches(&line).count(), 1, "{text}");
        let times = packages.iter().filter(|it| **it == package).count();
        assert_eq!(times, 1, "{package} in {packages:?}");
    }
    assert!(!packages.contains(&"elixir"), "{packages:?}");
    let (passed, text) = setup(path.path(), &["system"]);
    assert!(passed, "{text}");
    assert_eq!(asked(path.path()), calls, "{text}");
}

#[test]
fn package_without_its_program_is_named() {
    let path = with_apt_get(&making(&PROGRAMS.replace(" groff", "")));
    let (passed, text) = setup(path.path(), &["system"]);
    let said = "groff-base is installed, but groff is still missing";
    assert!(!passed && text.contains(said), "{text}");
}

#[test]
fn failed_install_gives_the_command_for_root() {
    let path = with_apt_get("exit 100");
    let (passed, text) = setup(path.path(), &["system"]);
    let said = "run as root: apt-get install --no-install-recommends ";
    assert!(!passed && text.contains(said), "{text}");
}

#[test]
fn system_without_apt_is_told_what_to_install() {
    let path = TempDir::new().unwrap();
    let (passed, text) = setup(path.path(), &[]);
    let said = "install these with your system's packages: erlang-nox elixir mmdebstrap";
    assert!(!passed && text.contains(said), "{text}");
}
