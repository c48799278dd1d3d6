//! Writes the tables of `interop/RESULTS.md`, and the short one of `docs/reliability.md`. The
//! first page stores the figures: a run replaces only the rows that it measured.

use anyhow::{Context, Result};

use super::cell::UNMEASURED;
use super::faults::{Fault, fault};
use super::summary;
use super::table::Table;

/// The marker of the short table.
const SUMMARY: &str = "summary";
const END: &str = "<!-- end -->";

/// The page with these cells of the players in a row of this table.
/// With fewer cells than players, the last columns stay as they are.
///
/// # Errors
/// When the page has lost the markers of a table.
pub fn write_row(page: &str, table: Table, fault: &Fault, cells: &[String]) -> Result<String> {
    let (before, old, after) = parts(page, table.name())?;
    let kept = stored(old, table, fault).into_iter().skip(cells.len());
    let cells = Vec::from_iter(cells.iter().cloned().chain(kept));
    let new = row(table, fault, &cells);
    refresh(&format!("{before}{new}{old}{after}"))
}

/// The page with a row for each of today's faults. It keeps every figure.
///
/// # Errors
/// As [`write_row`].
pub fn refresh(page: &str) -> Result<String> {
    let mut page = page.to_owned();
    for table in Table::ALL {
        let (before, old, after) = parts(&page, table.name())?;
        let rows = table.faults().into_iter();
        let rows = rows.map(|fault| row(table, fault, &stored(old, table, fault)));
        let mut titles = vec!["fault"];
        titles.extend(table.describes().then_some("what happens"));
        titles.extend(table.players().iter().map(|player| table.title(*player)));
        page = format!(
            "{before}{}{}{after}",
            head(&titles),
            String::from_iter(rows)
        );
    }
    Ok(page)
}

/// `overview` with the short table made from the rows of `page`.
///
/// # Errors
/// As [`write_row`].
pub fn summarise(overview: &str, page: &str) -> Result<String> {
    let (before, _, after) = parts(overview, SUMMARY)?;
    Ok(format!("{before}{}{after}", short_table(page)?))
}

/// One line of a full table.
pub fn row(table: Table, fault: &Fault, cells: &[String]) -> String {
    let mut all = vec![format!("`{}`", fault.name)];
    all.extend(table.describes().then(|| fault.what.to_owned()));
    all.extend_from_slice(cells);
    format!("| {} |\n", all.join(" | "))
}

fn short_table(page: &str) -> Result<String> {
    let (_, full, _) = parts(page, Table::Application.name())?;
    let mut text = head(&summary::titles());
    for case in summary::CASES {
        let fault = fault(case.fault).with_context(|| format!("no fault {}", case.fault))?;
        text += &case.rows(&stored(full, Table::Application, fault));
    }
    Ok(text)
}

pub(super) fn head(titles: &[&str]) -> String {
    let rule = "---|".repeat(titles.len());
    format!("| {} |\n|{rule}\n", titles.join(" | "))
}

/// The players' cells in the first row of this fault.
fn stored(rows: &str, table: Table, fault: &Fault) -> Vec<String> {
    let (start, players) = (format!("| `{}` | ", fault.name), table.players().len());
    let found = rows.lines().find_map(|line| {
        let cells = line.strip_prefix(&start)?.strip_suffix(" |")?.split(" | ");
        let cells = Vec::from_iter(cells.skip(table.describes().into()).map(str::to_owned));
        (cells.len() == players).then_some(cells)
    });
    found.unwrap_or_else(|| vec![UNMEASURED.to_owned(); players])
}

/// The page before a table, the table, and the page after it.
pub(super) fn parts<'a>(page: &'a str, name: &str) -> Result<(&'a str, &'a str, &'a str)> {
    let marker = format!("<!-- {name} -->\n");
    let begin = page
        .find(&marker)
        .with_context(|| format!("the page has no line {marker}"))?;
    let (before, rest) = page.split_at(begin + marker.len());
    let end = rest.find(END).context("no end of the table")?;
    let (table, after) = rest.split_at(end);
    Ok((before, table, after))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::{Impact, Outcome, Wait, cells};
    use super::*;

    fn page() -> String {
        std::fs::read_to_string(crate::workspace::root().join("interop/RESULTS.md")).unwrap()
    }

    fn overview() -> String {
        std::fs::read_to_string(crate::workspace::root().join("docs/reliability.md")).unwrap()
    }

    fn write<const N: usize>(page: &str, table: Table, name: &str, cells: [&str; N]) -> String {
        write_row(page, table, fault(name).unwrap(), &cells.map(str::to_owned)).unwrap()
    }

    #[test]
    fn row_replaces_that_of_the_same_fault_and_table() {
        let mut page = page();
        for (table, cells) in [
            (Table::Fleet, ["1 / 1.0", "2 / 2.0", "3 / 3.0"]),
            (Table::Fleet, ["12 / 5.0", "**9 / 6.0 ‡**", "100 / 7.0"]),
            (Table::PartialMesh, ["0 / 8.0", "0 / 8.1", "0 / 8.2"]),
        ] {
            page = write(&page, table, "broken-path", cells);
        }
        let rows = Vec::from_iter(
            page.lines()
                .filter(|line| line.contains("| `broken-path` |")),
        );
        let ends = [
            "| 12 / 5.0 | **9 / 6.0 ‡** | 100 / 7.0 |",
            "| 0 / 8.0 | 0 / 8.1 | 0 / 8.2 |",
        ];
        assert_eq!(rows.len(), ends.len(), "{rows:#?}");
        for (row, end) in rows.iter().zip(ends) {
            assert!(row.ends_with(end), "{row}");
        }
    }

    #[test]
    fn run_without_the_libraries_keeps_their_cells_and_reaches_the_short_table() {
        let name = "app-rolling-deploy";
        let cell = |starts: u8, none: u8| {
            format!("duplicate singletons {starts}; two 0.0 s; none {none}.0 s")
        };
        let (table, fault) = (Table::Application, fault(name).unwrap());
        let libraries = [cell(3, 2), cell(0, 30)];
        let all = [[cell(0, 1), cell(0, 1)], libraries.clone()].concat();
        let page = write_row(&page(), table, fault, &all).unwrap();

        let package = [cell(1, 9), cell(0, 8)];
        let page = write_row(&page, table, fault, &package).unwrap();
        assert!(page.contains(&row(table, fault, &[package, libraries].concat())));
        let overview = summarise(&overview(), &page).unwrap();
        let short = "three pods | duplicate singletons | 1 | 0 | 3 | **0** |\n\
                     |  | time with two singletons | 0.0 s | 0.0 s | 0.0 s | 0.0 s |\n\
                     |  | time without a singleton | 9.0 s | 8.0 s | **2.0 s** | 30.0 s |\n";
        assert!(overview.contains(short), "{overview}");
    }

    #[test]
    fn whole_run_leaves_no_cell_without_a_figure() {
        let outcome = Outcome {
            name: Some(Wait::Seen(Duration::ZERO)),
            impact: Some(Impact::default()),
            ..Outcome::default()
        };
        let names = Table::ALL.map(Table::name).into_iter().chain([SUMMARY]);
        let mut page = String::from_iter(names.map(|name| ["<!-- ", name, " -->\n", END].concat()));
        for table in Table::ALL {
            let runs = Vec::from_iter(
                table
                    .players()
                    .iter()
                    .map(|player| (*player, vec![outcome])),
            );
            for fault in table.faults() {
                page = write_row(&page, table, fault, &cells(fault, &runs).unwrap()).unwrap();
            }
        }
        let page = summarise(&page, &page).unwrap();
        assert!(!page.contains(&format!("| {UNMEASURED} |")), "{page}");
    }

    #[test]
    fn short_table_of_the_page_has_the_figures_of_its_full_tables() {
        let page = page();
        assert_eq!(summarise(&overview(), &page).unwrap(), overview());
        refresh(&page).expect("the markers of every table");
    }
}
