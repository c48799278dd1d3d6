//! The short table at the top of `docs/reliability.md`. Each of its rows repeats one figure of a full table.

use super::cell::{Figure, UNMEASURED};
use super::faults::{Awaited, Fault};
use super::table::Table;

pub(super) const HEAD: &[&str] = &[
    "when",
    "figure",
    "agents",
    "libcluster",
    "dns_cluster",
    "fault",
];

/// One row of the short table.
pub(super) struct Line {
    pub(super) table: Table,
    pub(super) fault: &'static str,
    when: &'static str,
    figure: Figure,
}

pub(super) const LINES: &[Line] = &[
    Line {
        table: Table::Days,
        fault: "rolling-deploy",
        when: "A rolling deploy with readiness probes",
        figure: Figure::Wrongful,
    },
    Line {
        table: Table::Days,
        fault: "boot-with-dead-hosts",
        when: "A node boots while three listed hosts are dead",
        figure: Figure::Wait,
    },
    Line {
        table: Table::Days,
        fault: "dns-outage",
        when: "DNS fails for 30 s",
        figure: Figure::Apart,
    },
    Line {
        table: Table::Days,
        fault: "dead-host-dns",
        when: "A host dies and leaves DNS",
        figure: Figure::Wait,
    },
    Line {
        table: Table::Joins,
        fault: "arrival",
        when: "A healthy node arrives",
        figure: Figure::Wait,
    },
    Line {
        table: Table::Outages,
        fault: "dead-hosts",
        when: "Two of five hosts die and leave a complete list",
        figure: Figure::Wait,
    },
    Line {
        table: Table::Fleet,
        fault: "empty-answers",
        when: "The API lists none of eight nodes for a minute, at `net_ticktime` 8",
        figure: Figure::Wrongful,
    },
    Line {
        table: Table::Fleet,
        fault: "broken-path",
        when: "Two of eight hosts can't reach each other for 25 s, at `net_ticktime` 8",
        figure: Figure::Wrongful,
    },
    Line {
        table: Table::Outages,
        fault: "cut-off-and-unlisted",
        when: "A host is cut off and unlisted for 15 s",
        figure: Figure::Apart,
    },
    Line {
        table: Table::ColdStarts,
        fault: "cold-start-64",
        when: "64 nodes start together on two cores",
        figure: Figure::Whole,
    },
];

impl Line {
    /// Its cells, from the players' cells in the full table. A library's figure is bold when it is better than that of the agents.
    pub(super) fn cells(&self, fault: &Fault, full: &[String]) -> Vec<String> {
        let figures = full.iter().map(|cell| self.figure.read(fault, cell));
        let agents = figures.clone().next().flatten();
        let mut cells = vec![self.when.to_owned(), self.label(fault).to_owned()];
        cells.extend(figures.map(|figure| match (figure, agents) {
            (Some(figure), Some(agents)) if size(figure) < size(agents) => format!("**{figure}**"),
            _ => figure.unwrap_or(UNMEASURED).to_owned(),
        }));
        cells.push(format!("`{}`", fault.name));
        cells
    }

    const fn label(&self, fault: &Fault) -> &'static str {
        match (self.figure, fault.awaited) {
            (Figure::Wrongful, _) => "wrongful `nodedown`s",
            (Figure::Apart, _) => "node-seconds apart",
            (Figure::Wait, Awaited::Name) => "it sees `global` names after",
            (Figure::Wait, Awaited::Lock) => "`global` grants a lock after",
            (Figure::Wait, Awaited::Application) => "its application starts after",
            (Figure::Whole, _) => "all are connected after",
        }
    }
}

/// A wait that never ended has no number, and is longer than any other.
fn size(figure: &str) -> f64 {
    let number = figure.trim_end_matches(" s");
    number.parse().unwrap_or(f64::INFINITY)
}
