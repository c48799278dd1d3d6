//! The tables of `bench/RESULTS.md`. The text around them is not generated.

use std::fs;

use anyhow::{Context as _, Result, bail};
use serde::de::DeserializeOwned;

use crate::stats::{median, spread};
use crate::{agent_page, callers, codec_page, machine, summary, wire_page};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/RESULTS.md");
const OVERVIEW: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/performance.md");
const END: &str = "<!-- end -->";

/// Writes this report's tables into the page, and their excerpts into the manual. It runs where the
/// report was measured, because the page names this machine.
pub(crate) fn run(section: &str, report: &str) -> Result<()> {
    let (measured_on, table) = match section {
        "callers" => callers::table(&read(report)?),
        "paced" => callers::paced_table(&read(report)?),
        "wire" => wire_page::tables(&read(report)?),
        "codec" => codec_page::tables(&read(report)?),
        "agent" => (
            format!("{}; {}", machine::processor(), machine::otp()),
            agent_page::tables(&read(report)?),
        ),
        other => bail!("there is no section {other:?}: callers, paced, wire, codec, agent"),
    };
    let page = fs::read_to_string(PAGE).context(PAGE)?;
    let table = format!("Measured {} on {measured_on}.\n\n{table}", machine::today());
    let page = replaced(&page, section, &table)?;
    fs::write(PAGE, &page)?;

    let overview = fs::read_to_string(OVERVIEW).context(OVERVIEW)?;
    Ok(fs::write(OVERVIEW, summary::summarise(&overview, &page)?)?)
}

fn read<T: DeserializeOwned>(report: &str) -> Result<T> {
    let json = fs::read(report).with_context(|| report.to_owned())?;
    Ok(serde_json::from_slice(&json)?)
}

/// The page with another text between the markers of a section.
pub(crate) fn replaced(page: &str, section: &str, text: &str) -> Result<String> {
    let (before, _, after) = parts(page, section)?;
    Ok(format!("{before}<!-- {section} -->\n{text}{END}{after}"))
}

/// The text before, between and after the markers of a section.
pub(crate) fn parts<'a>(page: &'a str, section: &str) -> Result<(&'a str, &'a str, &'a str)> {
    let begin = format!("<!-- {section} -->\n");
    let (before, rest) = page
        .split_once(&begin)
        .with_context(|| format!("the page has no {begin}"))?;
    let (text, after) = rest.split_once(END).context("no end of the table")?;
    Ok((before, text, after))
}

/// A table. ` | ` separates the titles of its columns.
pub(crate) fn markdown(titles: &str, rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let rule = "|---".repeat(titles.split(" | ").count());
    let mut text = format!("| {titles} |\n{rule}|\n");
    for cells in rows {
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text
}

/// A cell such as `2.00 (1.00–3.00)`. Empty if nothing was measured.
pub(crate) fn median_and_spread(rounds: &[f64]) -> String {
    let (low, high) = spread(rounds);
    let [median, low, high] = [median(rounds), low, high].map(number);
    match rounds {
        [] => String::new(),
        [_] => median,
        _ => format!("{median} ({low}–{high})"),
    }
}

/// A cell with our median divided by theirs. Empty if one of them wasn't measured.
pub(crate) fn ratio(ours: &[f64], theirs: &[f64]) -> String {
    match median(ours) / median(theirs) {
        ratio if ratio.is_finite() => number(ratio),
        _ => String::new(),
    }
}

/// Three significant digits, or two below 1.
fn number(value: f64) -> String {
    match value {
        size if size >= 99.95 => format!("{value:.0}"),
        size if size >= 9.995 => format!("{value:.1}"),
        size if size >= 0.0995 => format!("{value:.2}"),
        size if size >= 0.00995 => format!("{value:.3}"),
        _ => format!("{value:.4}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_table_replaces_only_the_one_of_its_section() {
        let page = "a\n<!-- wire -->\nold\n<!-- end -->\nb\n<!-- codec -->\nkept\n<!-- end -->\n";
        assert_eq!(
            replaced(page, "wire", "new\n").unwrap(),
            "a\n<!-- wire -->\nnew\n<!-- end -->\nb\n<!-- codec -->\nkept\n<!-- end -->\n"
        );
        assert!(replaced(page, "agent", "new\n").is_err());
    }

    #[test]
    fn small_ratios_keep_two_digits() {
        let ratios = [8.0, 80.0, 800.0].map(|theirs| ratio(&[2.0], &[theirs]));
        assert_eq!(ratios, ["0.25", "0.025", "0.0025"]);
    }

    #[test]
    fn the_page_has_a_place_for_every_table() {
        let page = fs::read_to_string(PAGE).unwrap();
        for section in ["callers", "paced", "wire", "codec", "agent"] {
            replaced(&page, section, "").unwrap();
        }
    }
}
