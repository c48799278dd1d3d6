//! The short tables of `docs/performance.md`. They repeat medians from `bench/RESULTS.md`.

use anyhow::{Context as _, Result};

use crate::page::{markdown, parts, replaced};

/// Some rows and columns of a section's first table.
struct Excerpt {
    section: &'static str,
    titles: &'static str,
    columns: &'static [usize],
    /// How the rows begin.
    rows: &'static [&'static str],
}

/// `overview` with the figures of `results`.
pub(crate) fn summarise(overview: &str, results: &str) -> Result<String> {
    EXCERPTS
        .iter()
        .try_fold(overview.to_owned(), |page, excerpt| {
            let (_, section, _) = parts(results, excerpt.section)?;
            replaced(&page, excerpt.section, &excerpt.of(section)?)
        })
}

impl Excerpt {
    /// A row that wasn't measured is left out.
    fn of(&self, section: &str) -> Result<String> {
        let (measured, tables) = section.split_once("\n\n").context("no table")?;
        let facts = measured.trim_end_matches('.').split("; ");
        let facts = facts.filter(|it| it.starts_with("Measured") || it.starts_with("OTP"));

        let rows = self.rows.iter().filter_map(|start| {
            let mut rows = tables.lines().map_while(|line| line.strip_prefix('|'));
            let row = rows.find(|row| row.trim_start().starts_with(start))?;
            let cells = row.split('|').enumerate();
            let cells = cells.filter(|(column, _)| self.columns.contains(column));
            Some(cells.map(|(_, cell)| without_spread(cell)).collect())
        });
        let table = markdown(self.titles, rows);
        Ok(format!("{table}\n{}.\n", Vec::from_iter(facts).join("; ")))
    }
}

fn without_spread(cell: &str) -> String {
    let (median, _) = cell.split_once(" (").unwrap_or((cell, ""));
    median.trim().to_owned()
}

const EXCERPTS: [Excerpt; 3] = [
    Excerpt {
        section: "agent",
        titles: "The agent | cost",
        columns: &[0, 1],
        rows: &[
            "own memory",
            "resident memory",
            "CPU time in an idle minute",
            "one reading of",
        ],
    },
    Excerpt {
        section: "callers",
        titles: "Per second | Rust service | BEAM node",
        columns: &[0, 1, 2],
        rows: &[
            "A fuzzy search",
            "1,000 structs and back, `call`",
            "A small map and back, `call`",
            "1 MiB to the service",
        ],
    },
    Excerpt {
        section: "paced",
        titles: "CPU time for a request, µs | Rust service | on `current_thread` | BEAM node",
        columns: &[0, 1, 2, 3],
        rows: &[
            "A small map and back, `call`",
            "A small map and back, `erpc`",
        ],
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_has_each_row_with_the_figures_of_the_results() {
        let overview = include_str!("../../docs/performance.md");
        let results = include_str!("../RESULTS.md");
        assert_eq!(summarise(overview, results).unwrap(), overview);
        for start in EXCERPTS.iter().flat_map(|excerpt| excerpt.rows) {
            assert!(overview.contains(&format!("| {start}")), "{start}");
        }
    }
}
