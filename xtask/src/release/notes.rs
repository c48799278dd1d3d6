//! The notes that nothing is published. Some pages go into the packages, where a note would stay
//! for good.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

/// Each note has one of these phrases.
const NOTES: [&str; 2] = ["Nothing is published yet", "on Hex yet"];

/// All pages, except the one that quotes the words.
const PAGES: [&str; 2] = ["*.md", ":!RELEASING.md"];

/// One obstacle to publishing for each page of this checkout that has a note.
pub(super) fn obstacles(checkout: &Path) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for note in NOTES {
        let say = |page| format!("{page} says {note:?}: see step 6 for the owner in RELEASING.md");
        found.extend(pages_with(note, checkout)?.into_iter().map(say));
    }
    Ok(found)
}

fn pages_with(words: &str, checkout: &Path) -> Result<Vec<String>> {
    let mut grep = Command::new("git");
    // A download has no index.
    grep.args(["grep", "--no-index", "--exclude-standard"]);
    grep.args(["-l", "-F", "-e", words, "--"]).args(PAGES);
    let ended = grep.current_dir(checkout).output().context("git grep")?;
    // Git exits with 1 when it finds nothing.
    ensure!(
        matches!(ended.status.code(), Some(0 | 1)),
        "git grep ended with {}: {}",
        ended.status,
        String::from_utf8_lossy(&ended.stderr).trim()
    );
    let pages = String::from_utf8(ended.stdout)?;
    Ok(pages.lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::run::root;

    #[test]
    fn each_page_with_a_note_is_an_obstacle_until_the_note_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let checkout = folder.path();
        fs::create_dir_all(checkout.join("docs/guides")).unwrap();
        let pages = ["README.md", "docs/guides/rust.md"];
        for (page, note) in pages.into_iter().zip(NOTES) {
            fs::write(checkout.join(page), format!("{note}, so clone it.")).unwrap();
        }
        fs::write(checkout.join("RELEASING.md"), NOTES.join("\n")).unwrap();
        for page in pages {
            let found = obstacles(checkout).unwrap();
            assert!(found[0].starts_with(page), "{found:?}");
            fs::write(checkout.join(page), "Add the package.").unwrap();
        }
        assert_eq!(obstacles(checkout).unwrap(), [""; 0]);
    }

    #[test]
    fn checklist_has_the_same_search() {
        let checklist = fs::read_to_string(root().join("RELEASING.md")).unwrap();
        let (notes, pages) = (NOTES.join("' -e '"), PAGES.join("' '"));
        let search = format!("git grep -n -F -e '{notes}' -- '{pages}'\n");
        assert!(checklist.contains(&search), "{search}");
    }

    #[test]
    fn page_that_takes_the_crate_from_a_clone_has_the_note() {
        let noted = pages_with(NOTES[0], root()).unwrap();
        for page in pages_with("path = \"../trunkline/", root()).unwrap() {
            assert!(noted.contains(&page), "{page} must say {:?}", NOTES[0]);
        }
    }
}
