//! Users depend on `trunkline` alone, so it must re-export each type of ours that its API has.
//! The compiler's `unnameable_types` sees no type of another crate, so this reads rustdoc's links.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::run::{cargo, root, shown};

/// Users reach the other two crates as `etf` and `low_level::core_node`.
const INTERNAL: [&str; 5] = ["proto", "reconcile", "tls", "discovery", "cluster"];

pub(crate) fn run() -> Result<()> {
    let book = root().join("target/doc");
    // The command's pages have the same folder.
    let pages = book.join("trunkline");
    if pages.exists() {
        fs::remove_dir_all(&pages)?;
    }
    // Rustdoc links only to a crate whose folder exists.
    for name in INTERNAL {
        fs::create_dir_all(book.join(format!("trunkline_{name}")))?;
    }
    // With these targets the dependencies have the features that clippy checked them with.
    let doc = "doc --quiet --workspace --all-features --no-deps --lib --examples";
    let mut command = cargo();
    command
        .args(doc.split(' '))
        .env("RUSTDOCFLAGS", "-D warnings");
    shown(command.env("CARGO_TARGET_DIR", root().join("target")))?;

    ensure!(
        pages.join("struct.Node.html").exists(),
        "rustdoc has not written {pages:?}"
    );
    let mut unnamed = BTreeSet::new();
    read(&pages, &mut unnamed)?;
    ensure!(
        unnamed.is_empty(),
        "users can't name these types: {unnamed:#?}\nRe-export them in crates/trunkline/src/low_level.rs, or take them out of the API."
    );
    eprintln!("xtask: users can name each type of the library");
    Ok(())
}

fn read(folder: &Path, unnamed: &mut BTreeSet<String>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            read(&path, unnamed)?;
        } else if path.extension().is_some_and(|it| it == "html") {
            unnamed.extend(internal_types(&fs::read_to_string(&path)?));
        }
    }
    Ok(())
}

/// The types of internal crates in a page's fields and own methods. A type that is re-exported
/// links to its page in `trunkline`.
fn internal_types(page: &str) -> impl Iterator<Item = String> {
    let own = page.split("id=\"trait-implementations\"").next();
    let links = own.unwrap_or(page).split("<a class=\"").skip(1);
    links.filter_map(|link| {
        let (kind, rest) = link.split_once("\" href=\"")?;
        let (address, _) = rest.split_once('"')?;
        let address = address.trim_start_matches("../");
        let (name, _) = address.strip_prefix("trunkline_")?.split_once('/')?;
        let is_type = ["struct", "enum", "trait", "type"].contains(&kind);
        (is_type && INTERNAL.contains(&name)).then(|| address.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_type_without_a_page_in_the_library_is_found() {
        let page = r#"<a class="enum" href="../../trunkline_reconcile/enum.Hold.html">
            <a class="struct" href="../struct.NodeName.html">
            <a class="enum" href="../trunkline_etf/enum.Term.html">
            <h2 id="trait-implementations"><a class="enum" href="../trunkline_proto/enum.Step.html">"#;
        let found = Vec::from_iter(internal_types(page));
        assert_eq!(found, ["trunkline_reconcile/enum.Hold.html"]);
    }
}
