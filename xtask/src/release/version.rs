//! The version in `Cargo.toml`, in `mix.exs`, in the changelog and in the tag is the same.

use std::fs;
use std::process::Command;

use anyhow::{Result, bail, ensure};

use super::VERSION;
use crate::run::{output, root};

/// Fails when a file or a tag names another version. The commit needs no tag.
pub(super) fn check() -> Result<()> {
    let read = |path| fs::read_to_string(root().join(path));
    let (project, changelog) = (read("elixir/mix.exs")?, read("CHANGELOG.md")?);
    agree(VERSION, &project, &changelog, &tags()?)
}

/// The version tags of the current commit, one a line.
pub(super) fn tags() -> Result<String> {
    let mut git = Command::new("git");
    git.args(["tag", "--points-at", "HEAD", "--list", "v*"]);
    output(git.current_dir(root()))
}

fn agree(version: &str, project: &str, changelog: &str, tags: &str) -> Result<()> {
    let line = format!("@version \"{version}\"");
    ensure!(project.contains(&line), "elixir/mix.exs has no {line}");
    let heading = format!("## {version} - ");
    let mut entries = changelog.lines().filter(|it| it.starts_with("## "));
    let newest = entries.find(|it| *it != "## Unreleased");
    let Some(date) = newest.and_then(|it| it.strip_prefix(&heading)) else {
        bail!("the newest entry of CHANGELOG.md doesn't begin with {heading:?}");
    };
    for tag in tags.lines() {
        ensure!(
            tag == format!("v{version}"),
            "the commit has the tag {tag}, but the version in Cargo.toml is {version}"
        );
        ensure!(
            date.replace(|it: char| it.is_ascii_digit(), "0") == "0000-00-00",
            "{tag} has no date in CHANGELOG.md: replace {date:?} by YYYY-MM-DD"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_the_repository_name_one_version() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        agree(VERSION, &read("elixir/mix.exs"), &read("CHANGELOG.md"), "").unwrap();
    }

    #[test]
    fn other_version_or_tag_without_a_date_is_refused() {
        let project = "@version \"1.2.3\"";
        let dated = "## Unreleased\n## 1.2.3 - 2030-01-31\n## 1.2.2 - 2030-01-01";
        let undated = "## 1.2.3 - Unreleased";
        agree("1.2.3", project, dated, "v1.2.3\n").unwrap();
        agree("1.2.3", project, undated, "").unwrap();
        for (project, changelog, tags, named) in [
            ("@version \"1.2.2\"", dated, "", "mix.exs"),
            (project, "## 1.2.2 - 2030-01-01", "", "newest entry"),
            (project, dated, "v1.2.4\n", "the tag v1.2.4"),
            (project, undated, "v1.2.3\n", "no date"),
        ] {
            let error = agree("1.2.3", project, changelog, tags).unwrap_err();
            assert!(error.to_string().contains(named), "{error}");
        }
    }
}
