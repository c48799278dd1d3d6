//! The short table at the top of `docs/reliability.md`. It repeats figures of the application's
//! table.

use super::cell::{Figure, UNMEASURED};
use super::table::Table;

/// One fault in the short table. Each of its figures has a row.
pub(super) struct Case {
    pub(super) fault: &'static str,
    when: &'static str,
    figures: &'static [Figure],
}

pub(super) const CASES: &[Case] = &[
    Case {
        fault: "app-rolling-deploy",
        when: "A rolling deploy of three pods",
        figures: &[
            Figure::SecondStarts,
            Figure::WithTwo,
            Figure::WithNone,
            Figure::Lost,
        ],
    },
    Case {
        fault: "app-dns-outage",
        when: "DNS fails for 30 s",
        figures: &[Figure::SecondStarts, Figure::Lost],
    },
    Case {
        fault: "app-path-refuses",
        when: "The path between two hosts refuses connections for 2 min",
        figures: &[Figure::SecondStarts, Figure::Lost],
    },
    Case {
        fault: "app-path-drops",
        when: "That path drops packets for 2 min",
        figures: &[Figure::SecondStarts, Figure::WithTwo, Figure::Lost],
    },
    Case {
        fault: "app-host-deleted",
        when: "The singleton's host is deleted",
        figures: &[Figure::WithNone],
    },
    Case {
        fault: "app-power-loss",
        when: "Its host loses power and stays listed",
        figures: &[Figure::WithNone],
    },
    Case {
        fault: "app-drained-pod-vanishes",
        when: "Its pod loses the network while shutting down, and a new one boots",
        figures: &[Figure::WithNone, Figure::SecondStarts],
    },
    Case {
        fault: "app-blip",
        when: "Its host has a short outage of 15 s and stays listed",
        figures: &[Figure::SecondStarts],
    },
    Case {
        fault: "app-blip-of-draining-pod",
        when: "Its pod has that outage while it drains",
        figures: &[Figure::SecondStarts],
    },
    Case {
        fault: "app-boot-beside-dead",
        when: "A node boots just after a member has died",
        figures: &[Figure::Start, Figure::WithTwo],
    },
];

/// The titles of its columns.
pub(super) fn titles() -> Vec<&'static str> {
    let table = Table::Application;
    let players = table.players().iter().map(|player| table.title(*player));
    Vec::from_iter(["when", "figure"].into_iter().chain(players))
}

impl Case {
    /// Its rows, from the players' cells in the full table. The package's cell is the first.
    pub(super) fn rows(&self, full: &[String]) -> String {
        let mut text = String::new();
        for (index, figure) in self.figures.iter().enumerate() {
            let when = if index == 0 { self.when } else { "" };
            text.extend(["| ", when, " | ", title(*figure)]);
            for (player, cell) in Table::Application.players().iter().zip(full) {
                let rival = player.is_library().then(|| full[0].as_str());
                text.extend([" | ", &shown(*figure, cell, rival)]);
            }
            text += " |\n";
        }
        text
    }
}

const fn title(figure: Figure) -> &'static str {
    match figure {
        Figure::SecondStarts => "duplicate singletons",
        Figure::WithTwo => "time with two singletons",
        Figure::WithNone => "time without a singleton",
        Figure::Start => "time to start",
        Figure::Lost => "lost broadcasts",
    }
}

/// A figure is bold when it is better than that in the cell `rival`.
fn shown(figure: Figure, cell: &str, rival: Option<&str>) -> String {
    let read = |cell| {
        figure
            .read(cell)
            .map(|it| share(it).unwrap_or_else(|| it.to_owned()))
    };
    match (read(cell), rival.and_then(read)) {
        (Some(own), Some(rival)) if size(&own) < size(&rival) => format!("**{own}**"),
        (own, _) => own.unwrap_or_else(|| UNMEASURED.to_owned()),
    }
}

/// `1 of 8` as `12.5 %`.
fn share(figure: &str) -> Option<String> {
    let (part, all) = figure.split_once(" of ")?;
    let percent = 100.0 * part.parse::<f64>().ok()? / all.parse::<f64>().ok()?.max(1.0);
    Some(format!("{percent:.1} %"))
}

/// A wait that never ended has no number, and is longer than any other.
fn size(figure: &str) -> f64 {
    let number = figure.trim_end_matches([' ', 's', '%']);
    number.parse().unwrap_or(f64::INFINITY)
}
