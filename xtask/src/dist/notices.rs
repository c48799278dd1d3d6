//! The licences and copyright notices of all code in the binary, as one text.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run::{cargo, output, root};

/// How the notices name glibc. Its licence asks more of a static binary than a notice, so such a
/// binary is not published.
pub(crate) const GLIBC: &str = "The GNU C Library (LGPL-2.1-or-later)";

/// The notices of the binary for this target triple. A text that several libraries share appears
/// once.
pub(super) fn text(target: &str) -> Result<String> {
    let mut users = BTreeMap::<String, BTreeSet<String>>::new();
    for (name, folder) in crates(target)? {
        for text in notices(&folder).with_context(|| format!("the notice of {name}"))? {
            let names = users.entry(text.trim().to_owned()).or_default();
            names.insert(name.clone());
        }
    }
    let join = |names| Vec::from_iter(names).join("\n");
    let mut sections = Vec::from_iter(users.into_iter().map(|(text, names)| (join(names), text)));
    sections.sort();
    sections.push(standard_library()?);
    sections.extend(c_library(target));

    let mut all = "Trunkline is licensed under MIT or Apache-2.0. The notices of the libraries in its binary follow its own.\n\n".to_owned();
    all += &fs::read_to_string(root().join("LICENSE-MIT"))?;
    let rule = "=".repeat(80);
    for (names, text) in sections {
        writeln!(all, "\n{rule}\n{names}\n{rule}\n\n{text}")?;
    }
    Ok(all)
}

/// The crates of other authors that the command links: `name v1.2.3 (licence)`, and the folder of
/// the source.
fn crates(target: &str) -> Result<BTreeMap<String, PathBuf>> {
    let mut tree = cargo();
    tree.args(["tree", "--package", "trunkline-cli", "--target", target]);
    tree.args(["--edges", "normal,no-proc-macro", "--prefix", "none"]);
    let tree = output(tree.args(["--format", "{p} ({l})"]))?;
    let mut metadata = cargo();
    metadata.args(["metadata", "--format-version=1", "--filter-platform"]);
    let metadata = output(metadata.arg(target))?;
    let manifests = Vec::from_iter(metadata.split('"').filter(|it| it.ends_with("/Cargo.toml")));

    let mut crates = BTreeMap::new();
    for line in tree.lines().filter(|it| !it.starts_with("trunkline")) {
        let package = line.split(" (").next().unwrap_or(line).replace(" v", "-");
        let end = format!("/{package}/Cargo.toml");
        let manifest = manifests.iter().find(|it| it.ends_with(&end));
        let manifest = manifest.with_context(|| format!("cargo has no source of {package}"))?;
        let folder = Path::new(manifest).with_file_name("");
        crates.insert(line.trim_end_matches(" (*)").to_owned(), folder);
    }
    Ok(crates)
}

/// The texts of a crate's licence files, or without such a file a notice from its manifest.
fn notices(folder: &Path) -> Result<Vec<String>> {
    let files = licence_files(folder)?;
    if files.is_empty() {
        let manifest = fs::read_to_string(folder.join("Cargo.toml"))?;
        return Ok(vec![manifest_notice(&manifest)?]);
    }
    let read = |file| Ok(String::from_utf8_lossy(&fs::read(file)?).replace('\r', ""));
    files.into_iter().map(read).collect()
}

/// Cargo rewrites the manifest of a published crate: each key begins a line, and a list may have a
/// line for each item.
fn manifest_notice(manifest: &str) -> Result<String> {
    let package = manifest.split("\n[").find(|it| it.starts_with("package]"));
    let package = package.unwrap_or_default().replace("\n    ", " ");
    let value = |key: &str| {
        let start = format!("{key} = ");
        let line = package.lines().find_map(|it| it.strip_prefix(&start))?;
        let strings = Vec::from_iter(line.split('"').skip(1).step_by(2));
        (!strings.is_empty()).then(|| strings.join(", "))
    };
    let licence =
        value("license").context("it has no licence file, and no `license` in its manifest")?;
    let mut notice =
        format!("The crate has no licence file. Its manifest says:\n\nLicence: {licence}");
    for (label, key) in [("Authors", "authors"), ("Source", "repository")] {
        if let Some(value) = value(key) {
            write!(notice, "\n{label}: {value}")?;
        }
    }
    Ok(notice)
}

/// Also those in subfolders, where a crate keeps the code that it took from others.
fn licence_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let starts = ["license", "licence", "copying", "copyright", "notice"];
        if entry.file_type()?.is_dir() {
            files.extend(licence_files(&entry.path())?);
        } else if starts.iter().any(|it| name.starts_with(it)) {
            files.push(entry.path());
        }
    }
    Ok(files)
}

/// Rustup installs these notices as a web page. Other distributions of Rust may lack it.
fn standard_library() -> Result<(String, String)> {
    let sysroot = output(Command::new("rustc").args(["--print", "sysroot"]))?;
    let page = Path::new(sysroot.trim()).join("share/doc/rust/COPYRIGHT-library.html");
    let page = fs::read_to_string(page);
    let page = page.unwrap_or_else(|_| "Copyright: The Rust Project Developers".to_owned());
    let name = "The Rust standard library (MIT OR Apache-2.0)";
    Ok((name.to_owned(), without_markup(&page)))
}

fn without_markup(page: &str) -> String {
    let parts = page.split('<');
    let text = String::from_iter(parts.map(|it| it.split_once('>').map_or(it, |(_, text)| text)));
    let lines = text.lines().map(str::trim).filter(|it| !it.is_empty());
    let escaped = ['<', '>', '"', '\'', '&'];
    let unescape = |text: String, it| text.replace(&format!("&#{};", it as u32), &String::from(it));
    let text = Vec::from_iter(lines).join("\n");
    escaped.into_iter().fold(text, unescape)
}

/// A static binary contains its C library. The text is that of Debian's package, on a system that
/// has one.
fn c_library(target: &str) -> Option<(String, String)> {
    let (name, package) = match target.rsplit('-').next()? {
        "musl" => ("musl (MIT)", "musl"),
        "gnu" => (GLIBC, "libc6"),
        _ => return None,
    };
    let text = fs::read_to_string(format!("/usr/share/doc/{package}/copyright"));
    let text = text.unwrap_or_else(|_| "Its source has the text of the licence.".to_owned());
    Some((name.to_owned(), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crate_without_a_licence_file_gets_a_notice_from_its_manifest() {
        let folder = tempfile::tempdir().unwrap();
        let notices_with = |keys: &str| {
            let manifest = format!(
                "# Generated\n\n[package]\n{keys}\n\n[package.metadata]\nlicense = \"other\"\n"
            );
            fs::write(folder.path().join("Cargo.toml"), manifest).unwrap();
            notices(folder.path())
        };
        let keys = "authors = [\n    \"A <a@b>\",\n    \"B\",\n]\nlicense = \"Zlib OR MIT\"\nrepository = \"https://example.org/r\"";
        let found = notices_with(keys).unwrap().concat();
        let end = "\nLicence: Zlib OR MIT\nAuthors: A <a@b>, B\nSource: https://example.org/r";
        assert!(found.ends_with(end), "{found}");

        let error = notices_with("authors = []").unwrap_err().to_string();
        assert!(error.contains("no `license`"), "{error}");

        fs::write(folder.path().join("LICENSE"), "the text").unwrap();
        assert_eq!(notices_with(keys).unwrap(), ["the text"]);
    }

    #[test]
    fn markup_is_removed_and_escaped_characters_are_restored() {
        let page = "<h1>Notices</h1>\n\n  <p>A &#60;a@b&#62; &#38; <b>B</b></p>";
        assert_eq!(without_markup(page), "Notices\nA <a@b> & B");
    }
}

#[cfg(test)]
mod system {
    use super::*;

    #[test]
    #[ignore = "downloads the crates of other targets: cargo xtask test system"]
    fn every_released_target_has_notices() {
        for (target, expected) in [
            ("x86_64-unknown-linux-musl", "\nmusl (MIT)\n"),
            ("aarch64-unknown-linux-musl", "\nmusl (MIT)\n"),
            ("aarch64-apple-darwin", "\nobjc2-core-foundation v"),
        ] {
            let text = text(target).unwrap();
            assert!(text.contains(expected), "{target}");
            assert!(text.contains("\ntokio v"), "{target}");
            assert!(!text.contains(GLIBC), "{target}");
        }
    }
}
