//! The pages in `docs/strategies/`. Their tables are written from the declarations of the options.

use std::path::PathBuf;

use toml::Table;
use trunkline_discovery::Env;
use trunkline_discovery::config::{BuildCx, Field};
use trunkline_discovery::strategies::{self, COMMON, TABLE};

use crate::support::cx;

const REWRITE: &str = "TRUNKLINE_WRITE_PAGES";
const COMMAND: &str = "cargo test --test discovery pages::tables";
const END: &str = "<!-- end of the generated part -->";

fn path(name: &str) -> PathBuf {
    let root = env!("CARGO_MANIFEST_DIR");
    format!("{root}/../../docs/strategies/{name}.md").into()
}

fn page(name: &str) -> String {
    std::fs::read_to_string(path(name))
        .unwrap_or_else(|error| panic!("docs/strategies/{name}.md: {error}"))
}

/// Plain text as a cell, with keys and variables such as `tag_name` in backticks.
fn cell(text: &str) -> String {
    let words = text.split(' ').map(|word| {
        let name = word.trim_end_matches([',', ';', ':']);
        let is_name = name.starts_with(char::is_alphabetic)
            && name.contains('_')
            && name.chars().all(|c| c.is_alphanumeric() || c == '_');
        match is_name {
            true => format!("`{name}`{}", &word[name.len()..]),
            false => word.replace('|', "\\|"),
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

fn options(fields: &[Field]) -> String {
    let rows = fields.iter().map(|field| {
        let default = match field.default {
            Some(default) => format!(" `{default}` "),
            None if field.required => " required ".into(),
            None => " ".into(),
        };
        let (summary, allowed) = (cell(field.summary), cell(field.allowed));
        format!("| `{}` |{default}| {summary} | {allowed} |\n", field.name)
    });
    let head = "| Option | Default | What it does | Takes |\n|---|---|---|---|\n";
    head.to_owned() + &rows.collect::<String>()
}

/// Whether the part of the page between the markers for `what` is `text`. Rewrites it on request.
fn is_current(name: &str, what: &str, text: &str) -> bool {
    let begin = format!("<!-- {what}: generated, see CONTRIBUTING.md -->");
    let old = page(name);
    let (before, after) = old
        .split_once(&begin)
        .and_then(|(before, rest)| Some((before, rest.split_once(END)?.1)))
        .unwrap_or_else(|| panic!("docs/strategies/{name}.md needs the lines\n{begin}\n{END}"));
    let new = format!("{before}{begin}\n\n{text}\n{END}{after}");
    if new != old && std::env::var_os(REWRITE).is_some() {
        std::fs::write(path(name), &new).unwrap();
    }
    new == page(name)
}

#[test]
fn tables_match_the_declarations() {
    let mut parts = vec![("README", "options", options(COMMON))];
    let mut list = "| Strategy | Finds |\n|---|---|\n".to_owned();
    for row in TABLE {
        list += &format!("| [`{0}`]({0}.md) | {1} |\n", row.name, row.summary);
        let common = "\nIt also takes [the options of every strategy](README.md#options).\n";
        parts.push((row.name, "options", options(row.fields) + common));
    }
    parts.push(("README", "strategies", list));
    parts.retain(|(name, what, text)| !is_current(name, what, text));
    let stale: Vec<_> = parts.iter().map(|(name, ..)| name).collect();
    assert!(
        stale.is_empty(),
        "the tables of {stale:?} in docs/strategies/ are out of date; rewrite them with\n  {REWRITE}=1 {COMMAND}"
    );
}

#[test]
fn pages_name_the_modules_of_libcluster() {
    for row in TABLE {
        let page = page(row.name);
        for module in row.modules {
            assert!(page.contains(module), "{}.md lacks {module}", row.name);
        }
    }
}

#[test]
fn examples_on_the_pages_build() {
    let on_fly = BuildCx {
        env: Env::from_iter([("FLY_APP_NAME", "hello-elixir")]),
        ..cx()
    };
    for row in TABLE {
        let (name, page) = (row.name, page(row.name));
        let blocks: Vec<_> = page.split("```toml\n").skip(1).collect();
        assert!(!blocks.is_empty(), "{name}.md has no example");
        for block in blocks {
            let text = block.split("```").next().unwrap();
            let file: Table = text
                .parse()
                .unwrap_or_else(|error| panic!("{name}.md: {error}\n{text}"));
            for (topology, options) in file["topologies"].as_table().expect("topologies") {
                let options = options.as_table().expect("a table");
                if let Err(error) = strategies::build(topology, options, &on_fly) {
                    // A variable of the example is not set here.
                    assert!(
                        error.is_elsewhere(),
                        "{name}.md: {error} · {}",
                        error.cure()
                    );
                }
            }
        }
    }
}
