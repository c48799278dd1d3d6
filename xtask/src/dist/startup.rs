//! Places the functions that a short command runs next to each other in the binary (`docs/performance.md`).
//!
//! The kernel maps a binary 64 KiB at a time. Spread over 13 MiB of code, these functions cause half of all page faults of
//! `trunkline rpc`. `startup.txt` lists Rust's symbols and the object files of the C library. A stale list makes the command slower
//! and does no other harm.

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
    let libc = output(Command::new("cc").arg("-print-file-name=libc.a"))?;
    let libc = output(Command::new("nm").args(["-AP", "--defined-only", libc.trim()]))?;
    let mut list = Vec::new();
    // Each run adds what the ones before it didn't need: the parser of flags, then the runtime and the node.
    for flags in [&[][..], &["--timeout", "1m"], &["--all"]] {
        let profile = tempfile::NamedTempFile::new()?;
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=callgrind", "--demangle=no", "--compress-strings=no"]);
        valgrind.arg(format!("--callgrind-out-file={}", profile.path().display()));
        valgrind
            .arg(&binary)
            .args(["rpc", node, "lists:sum([1, 2])"]);
        output(valgrind.args(flags))?;
        let mut new = entries(&fs::read_to_string(profile)?, &libc);
        new.retain(|entry| !list.contains(entry));
        list.extend(new);
    }
    Ok(fs::write(root().join(LIST), list.join("\n") + "\n")?)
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

/// The lines of the list for a profile of callgrind. `libc` is the output of `nm -AP`: `libc.a[malloc.o]: free T 0 10`.
fn entries(profile: &str, libc: &str) -> Vec<String> {
    // A quote begins a level of recursion.
    let functions = profile
        .lines()
        .filter_map(|line| line.strip_prefix("fn=")?.split('\'').next());
    let functions = BTreeSet::from_iter(functions);
    let objects = libc.lines().filter_map(|line| {
        let (object, symbol) = line.rsplit_once('[')?.1.split_once("]: ")?;
        functions
            .contains(symbol.split(' ').next()?)
            .then_some(object)
    });
    let is_rust = |name: &&str| name.starts_with("_ZN") || name.starts_with("_R");
    let rust = functions.iter().copied().filter(is_rust);
    let all = BTreeSet::from_iter(objects).into_iter().chain(rust);
    all.map(str::to_owned).collect()
}

/// The hash in a symbol changes with the compiler and with the versions of crates. So all functions of the same name follow the exact ones.
fn script(list: &str) -> String {
    let any_hash = |name: &str| Some(format!("{}17h*", name.rsplit_once("17h")?.0));
    let similar = BTreeSet::from_iter(list.lines().filter_map(any_hash));
    let mut script = String::from("SECTIONS { .text.startup : {\n*crt1.o(.text)\n");
    for name in list.lines().chain(similar.iter().map(String::as_str)) {
        script += &if name.ends_with(".o") {
            format!("*libc.a:{name}(.text)\n")
        } else {
            format!("*(.text.{name} .text.unlikely.{name})\n")
        };
    }
    script + "} } INSERT BEFORE .text;\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_symbols_come_before_those_with_another_hash() {
        let profile = "fn=_ZN1b17h02E'2\nfn=free\nfn=_ZN1a17h01E\nfn=_ZN1b17h02E\n";
        let libc = "/lib/libc.a[malloc.o]: free T 0 10\n/lib/libc.a[abort.o]: abort T 0 10\n";
        let list = entries(profile, libc);
        assert_eq!(list, ["malloc.o", "_ZN1a17h01E", "_ZN1b17h02E"]);
        let script = script(&list.join("\n"));
        assert!(script.contains("*libc.a:malloc.o(.text)"), "{script}");
        assert!(script.find("_ZN1b17h02E").unwrap() < script.find("_ZN1a17h*").unwrap());
    }
}
