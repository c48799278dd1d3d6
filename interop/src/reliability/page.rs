//! The tables of `docs/reliability.md`. A run replaces the rows that it measured.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};

use super::cold_starts::COLD_STARTS;
use super::comparison::{Comparison, Verdict, tenths};
use super::faults::{FAULTS, Fault, all_faults};
use super::figures::Wait;
use super::joins::JOINS;
use super::lists::Source;
use super::outages::OUTAGES;
use super::setup::Player;
use super::trial::Outcome;

const HEAD: &str = "| fault | | wrongful `nodedown`s: agents | plain | node-seconds apart: agents | plain | margin \
                    | `global` name after: agents | plain | margin | whole after | log lines | requests |\n\
                    |---|---|---|---|---|---|---|---|---|---|---|---|---|\n";
const COLD_START_HEAD: &str = "| fault | | whole after: agents | direct | plain | `nodedown`s: agents | direct | plain |\n\
                               |---|---|---|---|---|---|---|---|\n";
const END: &str = "<!-- end -->";

/// A cell without a figure.
const NONE: &str = "–";

/// One table of the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    /// [`JOINS`].
    Joins,
    /// [`OUTAGES`].
    Outages,
    /// [`FAULTS`] with OTP's defaults.
    Fleet,
    /// Those of [`FAULTS`] that have a fixed list of hosts, with `connect_all false`.
    PartialMesh,
    /// [`COLD_STARTS`].
    ColdStarts,
}

impl Table {
    /// Every table, in the order of the page.
    pub const ALL: [Self; 5] = [
        Self::Joins,
        Self::Outages,
        Self::Fleet,
        Self::PartialMesh,
        Self::ColdStarts,
    ];

    /// Its name on the command line and in the page's markers.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Joins => "joins",
            Self::Outages => "outages",
            Self::Fleet => "fleet",
            Self::PartialMesh => "partial-mesh",
            Self::ColdStarts => "cold-starts",
        }
    }

    /// The faults that it has a row for.
    pub fn faults(self) -> Vec<&'static Fault> {
        match self {
            Self::Joins => JOINS.iter().collect(),
            Self::Outages => OUTAGES.iter().collect(),
            Self::Fleet => FAULTS.iter().collect(),
            Self::PartialMesh => FAULTS
                .iter()
                .filter(|it| it.source == Source::Fixed)
                .collect(),
            Self::ColdStarts => COLD_STARTS.iter().collect(),
        }
    }

    /// How many runs each median is taken from.
    pub const fn runs(self) -> usize {
        match self {
            Self::Joins => 3,
            _ => 1,
        }
    }

    /// The players that it compares.
    pub const fn players(self) -> &'static [Player] {
        match self {
            Self::ColdStarts => &[Player::Agents, Player::Direct, Player::DnsCluster],
            _ => &[Player::Agents, Player::DnsCluster],
        }
    }

    fn head(self) -> String {
        match self {
            Self::ColdStarts => COLD_START_HEAD.to_owned(),
            Self::Outages => HEAD.replace("name after", "lock after"),
            _ => HEAD.to_owned(),
        }
    }
}

/// The page with this row in this table. Rows are in the order of [`all_faults`].
///
/// # Errors
/// When the page has lost the markers of the table.
pub fn write_row(page: &str, table: Table, comparison: &Comparison) -> Result<String> {
    let (before, old, after) = parts(page, table)?;
    let new = row(comparison);
    let lines = old.lines().chain([new.as_str()]);
    let rows: BTreeMap<usize, &str> = lines
        .filter_map(|line| Some((place(line)?, line)))
        .collect();
    let rows = rows.into_values().collect::<Vec<_>>().join("\n");
    Ok(format!("{before}{}{rows}\n{after}", table.head()))
}

/// One line of a table. A figure that is worse than plain dialling's is marked.
pub fn row(comparison: &Comparison) -> String {
    let Comparison {
        fault,
        agents,
        plain,
        ..
    } = comparison;
    if fault.cold_start {
        return cold_start_row(comparison);
    }
    let margin = |time: Duration| time.as_secs().to_string();
    let cells = [
        format!("`{}`", fault.name),
        format!(
            "{}{}{}",
            fault.what,
            merges(agents, plain),
            partitions(agents, plain)
        ),
        marked(&agents.wrongful.to_string(), comparison.wrongful()),
        plain.wrongful.to_string(),
        marked(&seconds(agents.apart), comparison.apart()),
        seconds(plain.apart),
        margin(comparison.apart_margin()),
        marked(&wait(agents.name), comparison.name()),
        wait(plain.name),
        agents
            .name
            .map_or_else(|| NONE.to_owned(), |_| margin(comparison.margin()) + " s"),
        whole(agents),
        agents.lines.to_string(),
        match fault.source {
            Source::Api => agents.requests.to_string(),
            _ => NONE.to_owned(),
        },
    ];
    format!("| {} |", cells.join(" | "))
}

fn cold_start_row(it: &Comparison) -> String {
    let direct =
        |figure: fn(&Outcome) -> String| it.direct.as_ref().map_or_else(|| NONE.to_owned(), figure);
    let cells = [
        format!("`{}`", it.fault.name),
        it.fault.what.to_owned(),
        marked(whole(&it.agents).trim_matches('*'), it.whole()),
        direct(whole),
        whole(&it.plain),
        marked(&it.agents.wrongful.to_string(), it.wrongful()),
        direct(|outcome| outcome.wrongful.to_string()),
        it.plain.wrongful.to_string(),
    ];
    format!("| {} |", cells.join(" | "))
}

/// The page before a table, the table, and the page after it.
fn parts(page: &str, table: Table) -> Result<(&str, &str, &str)> {
    let marker = format!("<!-- {} -->\n", table.name());
    let begin = page
        .find(&marker)
        .with_context(|| format!("the page has no line {marker}"))?;
    let (before, rest) = page.split_at(begin + marker.len());
    let end = rest.find(END).context("no end of the table")?;
    let (table, after) = rest.split_at(end);
    Ok((before, table, after))
}

/// The number of the fault that a line is about.
fn place(line: &str) -> Option<usize> {
    let name = line.strip_prefix("| `")?.split('`').next()?;
    all_faults().position(|fault| fault.name == name)
}

fn marked(figure: &str, verdict: Verdict) -> String {
    match verdict {
        Verdict::NoWorse => figure.to_owned(),
        Verdict::WithinMargin => format!("{figure} †"),
        Verdict::BeyondMargin => format!("**{figure} ‡**"),
    }
}

const fn merges(agents: &Outcome, plain: &Outcome) -> &'static str {
    match (agents.merged, plain.merged) {
        (Some(false), Some(false)) => " The clusters stay apart with both.",
        (Some(true), Some(false)) => " **The clusters merge with agents only ‡**.",
        (Some(false), Some(true)) => " The clusters merge with plain dialling only.",
        (Some(true), Some(true)) => " The clusters merge with both.",
        _ => "",
    }
}

const fn partitions(agents: &Outcome, plain: &Outcome) -> &'static str {
    match (agents.partitioned, plain.partitioned) {
        (Some(false), Some(false)) => " Mnesia stays whole with both.",
        (Some(true), Some(false)) => " **Mnesia is partitioned with agents only ‡**.",
        (Some(false), Some(true)) => " Mnesia is partitioned with plain dialling only.",
        (Some(true), Some(true)) => " Mnesia is partitioned with both.",
        _ => "",
    }
}

fn whole(outcome: &Outcome) -> String {
    let time = outcome.whole;
    time.map_or_else(|| "**never**".to_owned(), |time| seconds(time) + " s")
}

fn wait(wait: Option<Wait>) -> String {
    match wait {
        None => NONE.to_owned(),
        Some(Wait::Seen(time)) => format!("{} s", seconds(time)),
        Some(Wait::Never(time)) => format!("not in {} s", seconds(time)),
    }
}

fn seconds(time: Duration) -> String {
    let tenths = tenths(time);
    format!("{}.{}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn comparison(fault: &'static Fault, wrongful: usize) -> Comparison {
        let outcome = Outcome {
            wrongful,
            ..Outcome::default()
        };
        Comparison::of(fault, &[outcome], &[outcome]).unwrap()
    }

    #[test]
    fn a_row_replaces_that_of_the_same_fault_and_table() {
        let page =
            "text\n<!-- fleet -->\n<!-- end -->\nmore\n<!-- partial-mesh -->\n<!-- end -->\n";
        let mut page = page.to_owned();
        for (table, fault, wrongful) in [
            (Table::Fleet, 1, 7),
            (Table::Fleet, 0, 132),
            (Table::Fleet, 1, 8),
            (Table::PartialMesh, 1, 9),
        ] {
            page = write_row(&page, table, &comparison(&FAULTS[fault], wrongful)).unwrap();
        }
        let rows = page.lines().filter(|line| line.starts_with("| `"));
        let wrongful: Vec<_> = rows.filter_map(|line| line.split(" | ").nth(2)).collect();
        assert_eq!(wrongful, ["132", "8", "9"], "{page}");
        assert!(
            page.starts_with("text\n") && page.contains("\nmore\n"),
            "{page}"
        );
    }

    #[test]
    fn row_marks_each_figure_that_is_worse() {
        let mut it = comparison(&JOINS[0], 0);
        it.agents.apart = Duration::from_millis(1260);
        it.agents.name = Some(Wait::Never(Duration::from_secs(30)));
        it.plain.name = Some(Wait::Seen(Duration::from_millis(100)));
        let row = row(&it);
        let cells = "| 0 | 0 | 1.3 † | 0.0 | 2 | **not in 30.0 s ‡** | 0.1 s | 2 s |";
        assert!(row.contains(cells), "{row}");
        assert_eq!(row.matches('|').count() * 2, HEAD.matches('|').count());
    }

    #[test]
    fn cold_start_may_take_twice_as_long_as_with_plain_dialling() {
        let mut it = comparison(&COLD_STARTS[0], 0);
        it.plain.whole = Some(Duration::from_secs(6));
        for (seconds, cell) in [
            (Some(12), "12.0 s †"),
            (Some(13), "**13.0 s ‡**"),
            (None, "**never ‡**"),
        ] {
            it.agents.whole = seconds.map(Duration::from_secs);
            let row = row(&it);
            assert!(
                row.ends_with(&format!("| {cell} | – | 6.0 s | 0 | – | 0 |")),
                "{row}"
            );
            assert_eq!(
                row.matches('|').count() * 2,
                COLD_START_HEAD.matches('|').count()
            );
        }
    }

    #[test]
    fn page_has_the_markers_of_every_table() {
        let page = crate::workspace::root().join("docs/reliability.md");
        let page = std::fs::read_to_string(page).unwrap();
        for table in Table::ALL {
            parts(&page, table).unwrap();
        }
    }

    #[test]
    fn every_test_on_the_page_exists() {
        let root = crate::workspace::root();
        let page = std::fs::read_to_string(root.join("docs/reliability.md")).unwrap();
        let named = page.lines().filter_map(|line| {
            let (file, test) = line.strip_suffix("` |")?.rsplit_once("` `")?;
            Some((file.rsplit_once('`')?.1, test))
        });
        let mut seen = 0;
        for (file, test) in named {
            let text = std::fs::read_to_string(root.join(file)).unwrap();
            assert!(
                text.contains(&format!("fn {test}(")),
                "{file} has no {test}"
            );
            seen += 1;
        }
        assert!(seen > 20, "only {seen} tests are named");
    }
}
