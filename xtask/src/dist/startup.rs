//! Places the functions that a short command runs next to each other in the binary (`docs/performance.md`).
//!
//! The kernel maps a binary 64 KiB at a time. Spread over 13 MiB of code, these functions cause a third of all page faults of
//! `trunkline rpc`. `startup.txt` lists their symbols. A stale list makes the command slower and does no other harm.

use std::collections::BTreeSet;
use std::fs;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use crate::run::{output, root};

const LIST: &str = "xtask/src/dist/startup.txt";

/// `cargo xtask startup NODE`: runs `trunkline rpc` under valgrind, and writes the list.
pub(crate) fn record(args: &[String]) -> Result<()> {
    let [node] = args else {
        bail!(
            "usage: cargo xtask startup NODE, with a running node and its cookie in RELEASE_COOKIE"
        );
    };
    let binary = super::binary::with_symbols()?;
    let mut profiles = String::new();
    for flags in [&[][..], &["--direct"]] {
        let profile = tempfile::NamedTempFile::new()?;
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=callgrind", "--demangle=no", "--compress-strings=no"]);
        valgrind.arg(format!("--callgrind-out-file={}", profile.path().display()));
        valgrind
            .arg(&binary)
            .args(["rpc", node, "lists:sum([1, 2])"]);
        output(valgrind.args(flags))?;
        profiles += &fs::read_to_string(profile)?;
    }
    Ok(fs::write(root().join(LIST), symbols(&profiles))?)
}

/// Writes the linker script into `folder`. Its name depends on its text, so that cargo links again when the list changes.
pub(super) fn linker_script(folder: &Path) -> Result<PathBuf> {
    let script = script(&fs::read_to_string(root().join(LIST))?);
    let mut hasher = DefaultHasher::new();
    hasher.write(script.as_bytes());
    let path = folder.join(format!("startup-{:x}.ld", hasher.finish()));
    // Another build may be reading it.
    fs::create_dir_all(folder)?;
    let new = tempfile::NamedTempFile::new_in(folder)?;
    fs::write(&new, script)?;
    new.persist(&path)?;
    Ok(path)
}

/// The Rust functions in a profile of callgrind, one a line. A quote begins a level of recursion.
fn symbols(profile: &str) -> String {
    let names = profile
        .lines()
        .filter_map(|line| line.strip_prefix("fn=")?.split('\'').next());
    let names =
        names.filter(|name| name.starts_with("_ZN") || name.starts_with("_R") || *name == "main");
    BTreeSet::from_iter(names)
        .into_iter()
        .flat_map(|name| [name, "\n"])
        .collect()
}

/// The hash in a symbol changes with the compiler and with the versions of crates. So all functions of the same name follow the exact ones.
fn script(list: &str) -> String {
    let any_hash = |name: &str| Some(format!("{}17h*", name.rsplit_once("17h")?.0));
    let similar = BTreeSet::from_iter(list.lines().filter_map(any_hash));
    let mut script = String::from("SECTIONS { .text.startup : {\n");
    for name in list.lines().chain(similar.iter().map(String::as_str)) {
        script += &format!("*(.text.{name} .text.unlikely.{name})\n");
    }
    script + "} } INSERT BEFORE .text;\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_symbols_come_before_those_with_another_hash() {
        let list = symbols("fn=_ZN1b17h02E'2\nfn=(below main)\nfn=_ZN1a17h01E\nfn=_ZN1b17h02E\n");
        assert_eq!(list, "_ZN1a17h01E\n_ZN1b17h02E\n");
        let script = script(&list);
        assert!(script.find("_ZN1b17h02E").unwrap() < script.find("_ZN1a17h*").unwrap());
    }
}
