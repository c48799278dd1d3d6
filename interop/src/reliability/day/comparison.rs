//! A deploy and a deleted host under each source: the second table of `docs/reliability.md`.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};

use super::cluster::Cluster;
use super::script::{self, Event};
use super::{Day, Network, PATIENCE, settle};
use crate::reliability::cell::UNMEASURED;
use crate::reliability::mesh::now;
use crate::reliability::page::{head, parts};
use crate::reliability::{Kind, Player, Source, whole_since};
use crate::wait;

const RUNS: u64 = 3;

/// What one run has cost, or the medians of several.
#[derive(Clone, Copy, Debug)]
struct Figures {
    dropped_after_ms: u64,
    duplicates: u64,
    failed_calls: u64,
}

/// Measures one source, with all its runs side by side. `libraries` has libcluster's checkout.
///
/// # Errors
/// When the laboratory fails, or a cluster doesn't settle.
pub fn row(source: Source, libraries: &Path) -> Result<String> {
    let mut players = vec![Player::Agents, Player::DeadAfter];
    players.extend(source.is_in_libcluster().then_some(Player::Libcluster));
    let figures = thread::scope(|scope| {
        let start = |player, seed| {
            // Nodes that boot in the same moment would slow each other.
            thread::sleep(Duration::from_millis(1500));
            let day = Day {
                source,
                player,
                libraries: Some(libraries.into()),
                ..Day::new(seed, 1, Network::Lan)
            };
            scope.spawn(move || measure(&day).with_context(|| day.to_string()))
        };
        let runs = players
            .iter()
            .map(|it| Vec::from_iter((1..=RUNS).map(|seed| start(*it, seed))));
        let medians = Vec::from_iter(runs).into_iter().map(|runs| {
            let runs = runs
                .into_iter()
                .map(|it| it.join().expect("a run does not panic"));
            Ok(medians(&runs.collect::<Result<Vec<_>>>()?))
        });
        medians.collect::<Result<Vec<_>>>()
    })?;

    let seconds = |it: &Figures| format!("{} s", (it.dropped_after_ms + 500) / 1000);
    let pair = |cell: &dyn Fn(&Figures) -> String| {
        let library = figures.get(2).map_or_else(|| UNMEASURED.to_owned(), cell);
        format!("{} ({library})", cell(&figures[0]))
    };
    Ok(format!(
        "| {} | {} | {} | {} | {} |",
        title(source),
        pair(&seconds),
        seconds(&figures[1]),
        pair(&|it| it.duplicates.to_string()),
        pair(&|it| it.failed_calls.to_string()),
    ))
}

/// The page with this row, in place of that of the same source.
///
/// # Errors
/// When the page has lost the table's markers.
pub fn write_row(page: &str, row: &str) -> Result<String> {
    let (before, old, after) = parts(page, "sources")?;
    let mut table = head(&[
        "source",
        "a deleted host is dropped after",
        "with `dead_after = \"10s\"`",
        "duplicate singletons in a deploy",
        "failed calls in a deploy",
    ]);
    for source in Source::OF_DAYS {
        let start = format!("| {} |", title(source));
        let found = [row]
            .into_iter()
            .chain(old.lines())
            .find(|it| it.starts_with(&start));
        table.extend(found.map(|it| format!("{it}\n")));
    }
    Ok(format!("{before}{table}{after}"))
}

fn measure(day: &Day) -> Result<Figures> {
    let mut cluster = Cluster::start(day)?;
    settle(&cluster, PATIENCE)?;

    let only = match day.source.has(Event::DeployInPlace) {
        true => &[Event::DeployInPlace],
        false => &[Event::DeployThatStops],
    };
    let begun = now();
    // The table has no deploy of that player.
    if day.player != Player::DeadAfter {
        let deploy = Day {
            events: 1,
            only,
            ..day.clone()
        };
        cluster.play(&script::steps(&deploy)[0])?;
    }
    // The runs delete their hosts at different moments between two polls, and between two ticks.
    thread::sleep(Duration::from_millis(7000 + 3300 * day.seed));
    let mesh = &mut cluster.mesh;
    let duplicates = mesh.impact(&(begun..now())).second_starts as u64;
    let events = mesh.events().into_iter();
    let failed = events.filter(|it| it.at >= begun && matches!(it.kind, Kind::NoWorker(_)));

    let host = mesh
        .living()
        .nth(day.seed as usize % 3)
        .context("three hosts run")?;
    let deleted = now();
    mesh.lose_host(host)?;
    let others = BTreeSet::from_iter(mesh.living());
    let dropped = wait::within(PATIENCE, || {
        thread::sleep(Duration::from_secs(1));
        whole_since(&mesh.events(), &others)?.checked_sub(deleted)
    });

    let figures = Figures {
        dropped_after_ms: dropped.context("the deleted host stays linked")?,
        duplicates,
        failed_calls: failed.count() as u64,
    };
    println!("{day}: {figures:?}");
    Ok(figures)
}

fn medians(runs: &[Figures]) -> Figures {
    let median = |figure: fn(&Figures) -> u64| {
        let mut all = Vec::from_iter(runs.iter().map(figure));
        all.sort_unstable();
        all[all.len() / 2]
    };
    Figures {
        dropped_after_ms: median(|it| it.dropped_after_ms),
        duplicates: median(|it| it.duplicates),
        failed_calls: median(|it| it.failed_calls),
    }
}

const fn title(source: Source) -> &'static str {
    match source {
        Source::Dns => "DNS",
        Source::Kubernetes => "Kubernetes",
        Source::Api => "Droplets with a `health_check`",
        Source::Postgres => "Postgres",
        Source::Gossip => "Gossip",
        Source::Fixed => "A fixed list",
        Source::File => "A file",
    }
}
