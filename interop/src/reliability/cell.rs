//! A cell of a full table: what one fault cost one player, such as `4 / 10.2; names 0.3 s`. The
//! short table reads its figures back.

use std::time::Duration;

use super::comparison::{Comparison, Verdict, medians, tenths};
use super::faults::{Awaited, Fault};
use super::figures::Wait;
use super::setup::Player;
use super::trial::Outcome;

/// A cell without a figure.
pub(super) const UNMEASURED: &str = "–";

/// A figure that the short table takes from a cell of the application's table.
#[derive(Clone, Copy, Debug)]
pub(super) enum Figure {
    SecondStarts,
    WithTwo,
    WithNone,
    Start,
    Lost,
}

/// The cells of a row, from the runs of each player; `None` when a player has no run. The first
/// player is the agents. A library is marked where it did better than they did.
pub fn cells(fault: &'static Fault, runs: &[(Player, Vec<Outcome>)]) -> Option<Vec<String>> {
    let (_, agents) = runs.first()?;
    let cell = |(player, outcomes): &(Player, Vec<Outcome>)| {
        let text = text(fault, &medians(outcomes)?);
        // The margins are those of links, and say nothing about an application.
        if !player.is_library() || fault.application {
            return Some(text);
        }
        Some(match Comparison::of(fault, agents, outcomes)?.worst() {
            Verdict::NoWorse => text,
            Verdict::WithinMargin => format!("{text} †"),
            Verdict::BeyondMargin => format!("**{text} ‡**"),
        })
    };
    runs.iter().map(cell).collect()
}

impl Figure {
    /// This figure as the cell shows it; `None` when the cell has none.
    pub(super) fn read(self, cell: &str) -> Option<&str> {
        let label = match self {
            Self::SecondStarts => "duplicate singletons ",
            Self::WithTwo => "two ",
            Self::WithNone => "none ",
            Self::Start => "start ",
            Self::Lost => "lost ",
        };
        cell.split("; ").find_map(|part| part.strip_prefix(label))
    }
}

fn text(fault: &Fault, outcome: &Outcome) -> String {
    let mut parts = vec![if let Some(impact) = outcome.impact {
        format!(
            "duplicate singletons {}; two {} s; none {} s; lost {} of {}",
            impact.second_starts,
            seconds(impact.with_two),
            seconds(impact.with_none),
            impact.lost,
            impact.due
        )
    } else if fault.cold_start {
        outcome.wrongful.to_string()
    } else {
        format!("{} / {}", outcome.wrongful, seconds(outcome.apart))
    }];
    let label = label(fault.awaited);
    parts.extend(outcome.name.map(|wait| match wait {
        Wait::Seen(time) => format!("{label} {} s", seconds(time)),
        Wait::Never(time) => format!("{label} not in {} s", seconds(time)),
    }));
    match outcome.whole {
        Some(time) if fault.cold_start => parts.push(format!("whole {} s", seconds(time))),
        Some(_) => {}
        None => parts.push("whole never".to_owned()),
    }
    parts.extend(outcome.merged.map(|merged| {
        let what = if merged { "merged" } else { "not merged" };
        what.to_owned()
    }));
    parts.extend(outcome.partitioned.map(|partitioned| {
        let state = if partitioned { "partitioned" } else { "whole" };
        format!("Mnesia {state}")
    }));
    parts.join("; ")
}

const fn label(awaited: Awaited) -> &'static str {
    match awaited {
        Awaited::Name => "names",
        Awaited::Lock => "lock",
        Awaited::Application => "start",
    }
}

fn seconds(time: Duration) -> String {
    let tenths = tenths(time);
    format!("{}.{}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::super::{Impact, fault};
    use super::*;

    fn row(name: &str, outcomes: [Outcome; 3]) -> Vec<String> {
        let players = [Player::Agents, Player::Libcluster, Player::DnsCluster];
        let runs = players
            .into_iter()
            .zip(outcomes.map(|outcome| vec![outcome]));
        cells(fault(name).unwrap(), &Vec::from_iter(runs)).unwrap()
    }

    fn after(millis: u64) -> Outcome {
        let time = Duration::from_millis(millis);
        Outcome {
            name: Some(Wait::Seen(time)),
            whole: Some(time),
            ..Outcome::default()
        }
    }

    #[test]
    fn library_that_does_better_is_marked() {
        assert_eq!(
            row("dead-host-dns", [after(8000), after(2460), after(3000)]),
            [
                "0 / 0.0; lock 8.0 s",
                "**0 / 0.0; lock 2.5 s ‡**",
                "0 / 0.0; lock 3.0 s †"
            ]
        );
    }

    #[test]
    fn partition_with_agents_only_is_beyond_the_margin() {
        let outcomes = [true, true, false].map(|partitioned| Outcome {
            name: None,
            partitioned: Some(partitioned),
            ..after(0)
        });
        assert_eq!(
            row("blip-with-mnesia", outcomes)[1..],
            ["0 / 0.0; Mnesia partitioned", "**0 / 0.0; Mnesia whole ‡**"]
        );
    }

    #[test]
    fn cold_start_may_take_twice_as_long_as_with_a_library() {
        let start = |whole: Option<u64>| Outcome {
            whole: whole.map(Duration::from_secs),
            ..Outcome::default()
        };
        assert_eq!(
            row("cold-start-64", [Some(12), Some(6), Some(5)].map(start))[1..],
            ["0; whole 6.0 s †", "**0; whole 5.0 s ‡**"]
        );
        assert_eq!(
            row("cold-start-64", [None, None, Some(5)].map(start))[1..],
            ["0; whole never", "**0; whole 5.0 s ‡**"]
        );
    }

    #[test]
    fn figures_of_the_application_are_read_back() {
        use Figure::{SecondStarts, Start, WithNone, WithTwo};
        let impact = Some(Impact {
            second_starts: 1,
            with_two: Duration::from_secs(2),
            with_none: Duration::from_secs(3),
            due: 90,
            lost: 4,
        });
        let outcomes = [9000, 5000, 0].map(|millis| Outcome {
            impact,
            ..after(millis)
        });
        let cells = row("app-boot-beside-dead", outcomes);

        let read = |cell| [SecondStarts, WithTwo, WithNone, Start].map(|it| it.read(cell));
        assert_eq!(read(&cells[1]), ["1", "2.0 s", "3.0 s", "5.0 s"].map(Some));
        assert!(cells[1].contains("; lost 4 of 90; "), "{}", cells[1]);
        assert_eq!(read(UNMEASURED), [None; 4]);
    }
}
