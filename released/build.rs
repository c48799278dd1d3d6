//! Takes the Rust pages and examples of the last release from git's history.

use std::fmt::Write as _;
use std::io::{Error, Result};
use std::path::Path;
use std::process::Command;
use std::{env, fs};

include!("src/release.rs");

/// The pages, READMEs, examples and front files that show users Rust code.
const PATHS: &[&str] = &[
    "docs/guides/rust.md",
    "docs/guides/rust-services.md",
    "docs/rust",
    "crates/etf/README.md",
    "crates/etf/src/lib.rs",
    "crates/node/examples",
    "crates/node/src/lib.rs",
    "crates/trunkline/README.md",
    "crates/trunkline/examples",
    "crates/trunkline/src/lib.rs",
];

/// `.ci/run` sets this variable, so that no change passes without these doctests.
const DEMAND: &str = "TRUNKLINE_NEEDS_HISTORY";

fn main() -> Result<()> {
    println!("cargo::rerun-if-changed=src/release.rs");
    let out = Path::new(&env::var_os("OUT_DIR").expect("cargo sets it")).join("pages.rs");
    if git(&["cat-file", "commit", RELEASE]).is_ok() {
        return fs::write(out, pages()?);
    }

    // A file that is never there, so the next build tries again.
    println!("cargo::rerun-if-changed=history");
    let message = format!(
        "the last release's manual is not tested, because the history lacks {RELEASE} · \
         use a clone, after `git fetch --unshallow`"
    );
    println!("cargo::warning={message}");
    let test = format!("```\nassert!(std::env::var_os({DEMAND:?}).is_none(), {message:?});\n```");
    fs::write(out, format!("#[doc = {test:?}] mod history {{}}"))
}

/// A module for each file, with the file's code as its documentation.
fn pages() -> Result<String> {
    let mut modules = String::new();
    let files: String = PATHS.iter().copied().map(files).collect::<Result<_>>()?;
    for path in files.lines() {
        let text = git(&["show", &format!("{RELEASE}:{path}")])?;
        let page = if path.ends_with(".md") {
            text
        } else if path.ends_with("lib.rs") {
            let front = text.lines().filter_map(|line| line.strip_prefix("//!"));
            Vec::from_iter(front).join("\n")
        } else {
            format!("````no_run\n{text}````")
        };
        let name = path.to_lowercase().replace(['/', '.', '-'], "_");
        writeln!(modules, "#[doc = {page:?}] mod {name} {{}}").map_err(Error::other)?;
    }
    Ok(modules)
}

/// One line for each file below `path`.
fn files(path: &str) -> Result<String> {
    let files = git(&["ls-tree", "-r", "--full-tree", "--name-only", RELEASE, path])?;
    match files.is_empty() {
        true => Err(Error::other(format!("{RELEASE} has no file in {path}"))),
        false => Ok(files),
    }
}

fn git(args: &[&str]) -> Result<String> {
    let output = Command::new("git").args(args).current_dir("..").output()?;
    if !output.status.success() {
        return Err(Error::other(String::from_utf8_lossy(&output.stderr).trim()));
    }
    String::from_utf8(output.stdout).map_err(Error::other)
}
