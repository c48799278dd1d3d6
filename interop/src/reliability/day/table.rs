//! The table of surprises in `interop/RESULTS.md`: a row for each source, network and player.

use anyhow::Result;

use super::{Day, Surprise, Tally};
use crate::reliability::Table;
use crate::reliability::page::{head, parts};

const COLUMNS: [(Surprise, &str); 8] = [
    (Surprise::SecondSingleton, "duplicate singleton"),
    (Surprise::Nodedown, "`nodedown`"),
    (Surprise::NoSingleton, "no singleton"),
    (Surprise::BootWithoutPeer, "boot without a peer"),
    (Surprise::Warning, "warning"),
    (Surprise::Unsettled, "not settled"),
    (Surprise::Stall, "stall"),
    (Surprise::NoWorker, "no worker"),
];

/// The row for the days of these seeds, which differ from `day` only in their seed.
pub fn row(day: &Day, seeds: &str, days: &[Tally]) -> String {
    let events: usize = days.iter().map(|day| day.events).sum();
    let surprises = || days.iter().flat_map(|day| &day.surprises);
    let counts = COLUMNS.map(|(kind, _)| match kind {
        Surprise::Warning if day.player.is_library() => "not checked".to_owned(),
        Surprise::Stall if day.service.is_none() => "not checked".to_owned(),
        Surprise::NoWorker if day.source.dials_early(day.player) || day.service.is_some() => {
            "not checked".to_owned()
        }
        _ => surprises().filter(|it| **it == kind).count().to_string(),
    });
    let (source, network) = (day.source.name(), day.network.name());
    let player = match day.service {
        Some(_) => "Rust services",
        None => Table::Application.title(day.player),
    };
    format!(
        "| {source} | {network} | {player} | {seeds} | {events} | {} |",
        counts.join(" | ")
    )
}

/// The page with this row, in place of the one with the same source, network and player.
///
/// # Errors
/// When the page has lost the table's markers.
pub fn write_row(page: &str, row: &str) -> Result<String> {
    let (before, table, after) = parts(page, "day")?;
    let mut rows = Vec::from_iter(table.lines().skip(2));
    match rows
        .iter_mut()
        .find(|old| old.split('|').take(4).eq(row.split('|').take(4)))
    {
        Some(old) => *old = row,
        None => rows.push(row),
    }

    let mut titles = vec!["source", "network", "with", "seeds", "events"];
    titles.extend(COLUMNS.map(|(_, title)| title));
    Ok(format!(
        "{before}{}{}\n{after}",
        head(&titles),
        rows.join("\n")
    ))
}
