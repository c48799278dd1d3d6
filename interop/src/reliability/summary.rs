//! The short table at the top of `docs/reliability.md`. It repeats figures of the application's
//! table.

use super::cell::{Figure, UNMEASURED};
use super::table::Table;

/// One row of the short table.
pub(super) struct Line {
    pub(super) fault: &'static str,
    when: &'static str,
    figures: &'static [Figure],
}

/// Lost broadcasts depend on the application, so only the full table has them.
const USUAL_FIGURES: &[Figure] = &[Figure::SecondStarts, Figure::WithNone];

pub(super) const LINES: &[Line] = &[
    Line {
        fault: "app-rolling-deploy",
        when: "A rolling deploy of three pods",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-dns-outage",
        when: "DNS fails for 30 s",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-path-refuses",
        when: "The path between two hosts refuses connections for 2 min. The node that Trunkline keeps out gets no broadcasts",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-path-drops",
        when: "The path between two hosts drops packets for 2 min. The node that Trunkline keeps out gets no broadcasts",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-host-deleted",
        when: "The singleton's host is deleted",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-power-loss",
        when: "The singleton's host loses its power and stays listed",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-boot-beside-dead",
        when: "A node boots just after a member has died",
        figures: &[Figure::Start, Figure::WithTwo],
    },
    Line {
        fault: "app-drained-pod-vanishes",
        when: "The singleton's pod drains and vanishes, and a new one boots",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-blip",
        when: "The singleton's host loses its network for 15 s and stays listed",
        figures: USUAL_FIGURES,
    },
    Line {
        fault: "app-blip-of-draining-pod",
        when: "The singleton's pod loses its network for 15 s while it drains",
        figures: USUAL_FIGURES,
    },
];

/// The titles of its columns.
pub(super) fn titles() -> Vec<&'static str> {
    let table = Table::Application;
    let players = table.players().iter().map(|player| table.title(*player));
    Vec::from_iter(
        ["when", "figure"]
            .into_iter()
            .chain(players)
            .chain(["fault"]),
    )
}

impl Line {
    /// Its cells, from the players' cells in the full table. The package's cell is the first.
    pub(super) fn cells(&self, full: &[String]) -> Vec<String> {
        let titles = Vec::from_iter(self.figures.iter().copied().map(title));
        let mut cells = vec![self.when.to_owned(), titles.join(" / ")];
        for (player, cell) in Table::Application.players().iter().zip(full) {
            let rival = player.is_library().then(|| full[0].as_str());
            let figures = self.figures.iter().map(|it| shown(*it, cell, rival));
            cells.push(Vec::from_iter(figures).join(" / "));
        }
        cells.push(format!("`{}`", self.fault));
        cells
    }
}

const fn title(figure: Figure) -> &'static str {
    match figure {
        Figure::SecondStarts => "duplicate singletons",
        Figure::WithTwo => "time with two singletons",
        Figure::WithNone => "time without a singleton",
        Figure::Start => "time to start",
    }
}

/// A figure is bold when it is better than that in the cell `rival`.
fn shown(figure: Figure, cell: &str, rival: Option<&str>) -> String {
    match (figure.read(cell), rival.and_then(|it| figure.read(it))) {
        (Some(own), Some(rival)) if size(own) < size(rival) => format!("**{own}**"),
        (own, _) => own.unwrap_or(UNMEASURED).to_owned(),
    }
}

/// A wait that never ended has no number, and is longer than any other.
fn size(figure: &str) -> f64 {
    let number = figure.trim_end_matches(" s");
    number.parse().unwrap_or(f64::INFINITY)
}
