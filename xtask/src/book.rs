//! `cargo xtask book`: builds the manual into `target/book/html/` with mdBook, and checks the links
//! of the result.
//!
//! The links of the pages are written for the repository. mdBook reads one folder only, so it gets
//! copies with other links.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::release::{REPOSITORY, VERSION};
use crate::run::{output, report_not_run, root, shown};
use crate::setup;

pub(crate) fn run() -> Result<()> {
    let missing = setup::conda(Some("book"))?;
    if !missing.is_empty() {
        return report_not_run(&missing);
    }
    let folder = root().join("target/book");
    Book::read(REPOSITORY)?.stage(&folder)?;
    let program = |name| Command::new(root().join("target/mdbook/bin").join(name));
    let mut mdbook = program("mdbook");
    if !REPOSITORY.is_empty() {
        mdbook.env("MDBOOK_OUTPUT__HTML__GIT_REPOSITORY_URL", REPOSITORY);
    }
    shown(mdbook.arg("build").arg(&folder))?;
    // Git ignores `target/`.
    let flags = "--offline --include-fragments --no-ignore --no-progress".split(' ');
    shown(program("lychee").args(flags).arg(folder.join("html")))?;
    println!("{}", folder.join("html/index.html").display());
    Ok(())
}

struct Book {
    root: PathBuf,
    /// `SUMMARY.md` and the pages that it lists, relative to the root.
    pages: Vec<PathBuf>,
    /// The address of the root, for links to files that are not in the book.
    sources: String,
}

impl Book {
    fn read(repository: &str) -> Result<Self> {
        let root = root().canonicalize()?;
        let sources = match repository {
            // Such a book is not published, because the release refuses without the address.
            "" => format!("file://{}", root.display()).replace(' ', "%20"),
            _ => format!("{repository}/blob/v{VERSION}"),
        };
        let summary = Path::new("docs/SUMMARY.md");
        let mut pages = vec![summary.to_owned()];
        for rest in fs::read_to_string(root.join(summary))?.split("](").skip(1) {
            let link = destination(rest);
            let page = resolve(&root, summary, link);
            pages.push(page.with_context(|| format!("docs/SUMMARY.md: {link} is no file"))?);
        }
        Ok(Self {
            root,
            pages,
            sources,
        })
    }

    /// Fills `folder` with the input of mdBook.
    fn stage(&self, folder: &Path) -> Result<()> {
        if folder.exists() {
            fs::remove_dir_all(folder)?;
        }
        for (from, to) in [("xtask/book", folder), ("docs", &folder.join("src"))] {
            output(
                Command::new("cp")
                    .arg("-R")
                    .arg(self.root.join(from))
                    .arg(to),
            )?;
        }
        for page in &self.pages {
            let text = self.relinked(page, &fs::read_to_string(self.root.join(page))?);
            let copy = folder.join("src").join(place(page));
            fs::create_dir_all(copy.parent().expect("it is below src/"))?;
            // mdBook can't highlight Elixir. Ruby's strings, symbols and comments look the same.
            fs::write(copy, text.replace("```elixir", "```ruby"))?;
        }
        Ok(())
    }

    /// Rewrites inline links and the definitions of references.
    fn relinked(&self, page: &Path, text: &str) -> String {
        let mut parts = text.split(']');
        let mut relinked = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.strip_prefix('(').or_else(|| part.strip_prefix(": "));
            let link = destination(rest.unwrap_or_default());
            relinked += "]";
            relinked += &match resolve(&self.root, page, link) {
                Some(file) => part.replacen(link, &self.link(page, &file), 1),
                None => part.to_owned(),
            };
        }
        relinked
    }

    fn link(&self, page: &Path, file: &Path) -> String {
        let is_in_docs = file.starts_with("docs") && self.root.join(file).is_file();
        let is_picture = is_in_docs && file.extension().is_some_and(|it| it != "md");
        match is_picture || self.pages.iter().any(|it| it == file) {
            true => "../".repeat(place(page).matches('/').count()) + &place(file),
            false => format!("{}/{}", self.sources, file.display()),
        }
    }
}

/// The start of `text` up to the link's anchor or its end.
fn destination(text: &str) -> &str {
    text.split([')', '#', ' ', '\n']).next().unwrap_or_default()
}

/// What a link on `page` names, if that is in the repository.
fn resolve(root: &Path, page: &Path, link: &str) -> Option<PathBuf> {
    let link = Some(link).filter(|it| !it.is_empty())?;
    let file = root.join(page).parent()?.join(link).canonicalize().ok()?;
    Some(file.strip_prefix(root).ok()?.to_owned())
}

/// Where a file of the repository is in the book. `docs/` is the book's root.
fn place(file: &Path) -> String {
    let file = file.strip_prefix("docs").unwrap_or(file);
    file.to_string_lossy().replace("README.md", "index.md")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn relinked(repository: &str, page: &str, text: &str) -> String {
        Book::read(repository)
            .unwrap()
            .relinked(Path::new(page), text)
    }

    #[test]
    fn links_between_pages_stay_in_the_book() {
        let text = "[a](../../elixir/README.md#install) ![b](../page.png)\n[c]: ../README.md\n";
        assert_eq!(
            relinked("", "docs/guides/fly.md", text),
            "[a](../elixir/index.md#install) ![b](../page.png)\n[c]: ../index.md\n"
        );
        let text = relinked("", "SECURITY.md", "[a](docs/guides/tls.md)");
        assert_eq!(text, "[a](guides/tls.md)");
    }

    #[test]
    fn links_to_other_files_lead_to_the_tag_or_to_the_checkout() {
        let link = |repository| relinked(repository, "docs/README.md", "[a](../README.md#b)");
        let tagged = format!("[a](https://example.org/r/blob/v{VERSION}/README.md#b)");
        assert_eq!(link("https://example.org/r"), tagged);
        assert!(link("").starts_with("[a](file:///"), "{}", link(""));
    }

    #[test]
    fn links_to_decisions_leave_the_book() {
        let link = relinked(
            "https://example.org/r",
            "docs/README.md",
            "[a](adr/README.md)",
        );
        let tagged = format!("[a](https://example.org/r/blob/v{VERSION}/docs/adr/README.md)");
        assert_eq!(link, tagged);
    }

    #[test]
    fn other_text_is_unchanged() {
        let text = "[a](#b) [c](https://example.org/) [d](missing.md) x[0]: y [e] install.md ]";
        assert_eq!(relinked("", "docs/README.md", text), text);
    }
}
