//! Places the code and the constants that `trunkline rpc` uses next to each other in the binary (ADR 18).
//!
//! The kernel maps a binary 64 KiB at a time. Spread over 16 MiB, they cause more than half of the command's page faults.
//! `startup.txt` lists their sections, as patterns of a linker script. A stale list makes the command slower and does no other harm.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail, ensure};

use crate::run::{output, root};

const LIST: &str = "xtask/src/dist/startup.txt";

/// `cargo xtask startup NODE`: traces the memory accesses of `trunkline rpc` with valgrind, and writes the list.
pub(crate) fn record(args: &[String]) -> Result<()> {
    let [node] = args else {
        bail!(
            "usage: cargo xtask startup NODE, with a running node and its cookie in RELEASE_COOKIE"
        );
    };
    let binary = super::binary::with_symbols()?;
    let sections = sections(&fs::read_to_string(super::binary::link_map()?)?);
    ensure!(
        !sections.is_empty(),
        "this needs lld, the linker of rustup's toolchains"
    );
    let mut list: Vec<&str> = Vec::new();
    // Each run adds what the ones before it didn't need: the parser of flags, then the runtime and the node.
    for flags in [&[][..], &["--timeout", "60s"], &["--all"]] {
        let trace = tempfile::NamedTempFile::new()?;
        let mut valgrind = Command::new("valgrind");
        valgrind.args(["--tool=lackey", "--trace-mem=yes"]);
        valgrind.arg(format!("--log-file={}", trace.path().display()));
        valgrind
            .arg(&binary)
            .args(["rpc", node, "lists:sum([1, 2])"]);
        output(valgrind.args(flags))?;
        let mut new = touched(&fs::read_to_string(trace)?, &sections);
        new.retain(|pattern| !list.contains(pattern));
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

/// The end address and the pattern of each input section, by its start address.
type Sections = BTreeMap<u64, (u64, String)>;

/// Reads lld's map. An input section has the line `ADDRESS ADDRESS SIZE ALIGNMENT FILE:(NAME)`.
fn sections(map: &str) -> Sections {
    let section = |line: &str| {
        let (before, name) = line.strip_suffix(')')?.rsplit_once(":(")?;
        let mut numbers = before.split_whitespace().map(hex);
        let (start, size) = (numbers.next()??, numbers.nth(1)??);
        let file = match before.rsplit(['/', ' ']).next()? {
            // The names of Rust's sections are unique, and the name of its object file changes.
            file if file.ends_with(".rcgu.o") || file == "<internal>" => String::new(),
            file => file.replace('(', ":").replace(')', ""),
        };
        let is_movable = name.starts_with(".text") || name.starts_with(".rodata");
        (is_movable && size > 0).then(|| (start, (start + size, format!("*{file}({name})"))))
    };
    map.lines().filter_map(section).collect()
}

/// The patterns of the sections in a trace, whose lines are `KIND ADDRESS,SIZE`.
fn touched<'a>(trace: &str, sections: &'a Sections) -> BTreeSet<&'a str> {
    let pattern = |line: &str| {
        let address = hex(line.split_once(',')?.0.rsplit(' ').next()?)?;
        let (_, (end, pattern)) = sections.range(..=address).next_back()?;
        (address < *end).then_some(pattern.as_str())
    };
    trace.lines().filter_map(pattern).collect()
}

fn hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// The hash in a symbol changes with the compiler and with the versions of crates. So all functions of the same name follow the exact ones.
fn script(list: &str) -> String {
    let any_hash = |pattern: &str| Some(format!("{}17h*)", pattern.rsplit_once("17h")?.0));
    let similar = BTreeSet::from_iter(list.lines().filter_map(any_hash));
    let all = list.lines().chain(similar.iter().map(String::as_str));
    let part = |output: &str| {
        let own = all.clone().filter(|it| it.contains(&format!("({output}")));
        let own = Vec::from_iter(own).join("\n");
        format!("SECTIONS {{ {output}.startup : {{\n{own}\n}} }} INSERT BEFORE {output};\n")
    };
    part(".rodata") + &part(".text")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_has_the_touched_sections_before_those_with_another_hash() {
        let sections = sections(
            "100 100 300 16 .text\n\
             100 100 10 16         /my lib/libc.a(malloc.o):(.text)\n\
             100 100 10 1                 free\n\
             110 110 10 16         /deps/app-1.rcgu.o:(.text._ZN1a17h01E)\n\
             120 120 10 16         /deps/app-1.rcgu.o:(.text._ZN1b17h02E)\n\
             200 200 10 16         <internal>:(.rodata.cst16)\n",
        );
        let trace = "==1== Lackey\nI  0000010f,1\nI  00000110,2\n L 00000200,8\n S 00000130,8\n";
        let list = Vec::from_iter(touched(trace, &sections)).join("\n");
        assert_eq!(
            script(&list),
            "SECTIONS { .rodata.startup : {\n*(.rodata.cst16)\n} } INSERT BEFORE .rodata;\n\
             SECTIONS { .text.startup : {\n*(.text._ZN1a17h01E)\n*libc.a:malloc.o(.text)\n*(.text._ZN1a17h*)\n\
             } } INSERT BEFORE .text;\n"
        );
    }
}
