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
    "crates/cluster/README.md",
    "crates/cluster/examples",
    "crates/cluster/src/lib.rs",
    "crates/etf/README.md",
    "crates/etf/src/lib.rs",
    "crates/node/examples",
    "crates/node/src/lib.rs",
];

/// The only exceptions: the deliberate breaks, as the edits that `CHANGELOG.md` asks for.
/// Its other breaks, such as `Error::Timeout`, touch no code of the manual.
const BREAKS: &[(&str, &str)] = &[
    (".strict()", ""),
    ("etf::Strict, ", ""),
    ("Strict(thumb)", "thumb"),
];

fn main() -> Result<()> {
    println!("cargo::rerun-if-changed=src/release.rs");
    let out = Path::new(&env::var_os("OUT_DIR").expect("cargo sets it")).join("pages.rs");
    // Without the history only the doctests fail, not the workspace's build.
    let pages = pages().unwrap_or_else(|error| {
        // A file that is never there, so the next build tries again.
        println!("cargo::rerun-if-changed=history");
        let message = format!("cannot read {RELEASE}: {error} · run `git fetch --unshallow`");
        format!(
            "#[doc = {:?}] mod history {{}}",
            format!("```\npanic!(\"{{}}\", {message:?});\n```")
        )
    });
    fs::write(out, pages)
}

/// A module for each file, with the file's code as its documentation.
fn pages() -> Result<String> {
    let mut modules = String::new();
    let list = [&["ls-tree", "-r", "--name-only", RELEASE], PATHS].concat();
    for path in git(&list)?.lines() {
        let text = git(&["show", &format!("{RELEASE}:{path}")])?;
        let page = if path.ends_with(".md") {
            text
        } else if path.ends_with("lib.rs") {
            let front = text.lines().filter_map(|line| line.strip_prefix("//!"));
            Vec::from_iter(front).join("\n")
        } else {
            format!("````no_run\n{text}````")
        };
        let page = BREAKS
            .iter()
            .fold(page, |it, (old, new)| it.replace(old, new));
        let name = path.to_lowercase().replace(['/', '.', '-'], "_");
        writeln!(modules, "#[doc = {page:?}] mod {name} {{}}").map_err(Error::other)?;
    }
    Ok(modules)
}

fn git(args: &[&str]) -> Result<String> {
    let output = Command::new("git").args(args).current_dir("..").output()?;
    if !output.status.success() {
        return Err(Error::other(String::from_utf8_lossy(&output.stderr).trim()));
    }
    String::from_utf8(output.stdout).map_err(Error::other)
}
