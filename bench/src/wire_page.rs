//! The wire's table: what our node is compared with, and the goals.

use std::fmt::Write as _;

use crate::figure::{Better, Figure};
use crate::page::number;
use crate::run::{Report, Row, Table};
use crate::stats::{median, span};

/// One line of the table.
struct Line {
    figure: Figure,
    tls: bool,
    compared: Compared,
    goal: Option<f64>,
}

/// What the goal is about.
#[derive(Clone, Copy, PartialEq)]
enum Compared {
    ToOtp,
    /// OTP sends in both pairs, and only the receiver differs.
    ToOtpReceiver,
    ToTokio,
    /// The figure itself.
    Alone,
}

const LINES: &[Line] = &[
    plain(Figure::OneWay, Compared::ToOtp, Some(5.0)),
    plain(Figure::OneWay8, Compared::ToOtp, None),
    plain(Figure::PingPong, Compared::ToTokio, Some(1.25)),
    plain(Figure::Call, Compared::ToOtp, Some(1.5)),
    plain(Figure::Call8, Compared::ToOtp, Some(1.5)),
    plain(Figure::Call100, Compared::ToOtpReceiver, Some(1.0)),
    plain(Figure::Bin64k, Compared::ToOtp, Some(1.0)),
    plain(Figure::Bin16m, Compared::ToOtp, Some(2.0)),
    plain(Figure::Transfer, Compared::ToOtp, None),
    plain(Figure::Connect, Compared::ToOtp, Some(0.33)),
    plain(Figure::Idle, Compared::Alone, Some(16.0)),
    over_tls(Figure::OneWay),
    over_tls(Figure::PingPong),
    over_tls(Figure::Bin64k),
    over_tls(Figure::Connect),
];

const fn plain(figure: Figure, compared: Compared, goal: Option<f64>) -> Line {
    Line {
        figure,
        tls: false,
        compared,
        goal,
    }
}

const fn over_tls(figure: Figure) -> Line {
    Line {
        figure,
        tls: true,
        compared: Compared::ToOtp,
        goal: None,
    }
}

/// The machine and the table.
pub(crate) fn table(report: &Report) -> (String, String) {
    let mut text = String::from(
        "| | multi-thread | current-thread | OTP | fastest other | bare tokio | ratio | goal |\n\
         |---|---|---|---|---|---|---|---|\n",
    );
    for line in LINES {
        let found = report.figures.iter().find(|t| t.figure == line.figure);
        if let Some(table) = found {
            line.write(table, &mut text);
        }
    }
    (report.machine.join("; "), text)
}

impl Line {
    fn write(&self, table: &Table, text: &mut String) {
        let otp_sends = self.compared == Compared::ToOtpReceiver;
        let (own, otp, suffix) = match self.tls {
            true => ("rust-tls", "otp-tls", " over TLS 1.3"),
            false if otp_sends => ("otp-rust", "otp", " on OTP"),
            false => ("rust", "otp", ""),
        };
        let Some(ours) = best(table, &[own]) else {
            return;
        };
        let (otp, tokio) = (best(table, &[otp]), best(table, &["tokio"]));
        let other = match self.tls || otp_sends {
            true => None,
            false => best(table, &["libei", "erl_dist", "ractor"]),
        };
        let theirs = match self.compared {
            Compared::ToOtp | Compared::ToOtpReceiver => {
                otp.map(|row| (row.values.as_slice(), " × OTP"))
            }
            Compared::ToTokio => tokio.map(|row| (row.values.as_slice(), " × tokio")),
            Compared::Alone => Some((&[1.0][..], "")),
        };
        let ratio = theirs.map(|(theirs, name)| (Ratio::of(&ours.values, theirs), name));
        let cells = [
            format!("{}{suffix}, {}", self.figure.title(), self.figure.unit()),
            figure(best(table, &[&format!("{own} multi")])),
            figure(best(table, &[&format!("{own} current")])),
            figure(otp),
            other.map_or_else(String::new, |row| {
                format!("{} {}", name(row), figure(Some(row)))
            }),
            figure(tokio.filter(|_| !self.tls)),
            match &ratio {
                Some((ratio, name)) if self.compared != Compared::Alone => ratio.text(name),
                _ => String::new(),
            },
            ratio.map_or_else(String::new, |(ratio, _)| self.verdict(&ratio)),
        ];
        writeln!(text, "| {} |", cells.join(" | ")).expect("a String takes all text");
    }

    fn verdict(&self, ratio: &Ratio) -> String {
        let Some(goal) = self.goal else {
            return String::new();
        };
        let (sign, reached) = match self.figure.better() {
            Better::Higher => ("≥", ratio.most >= goal),
            Better::Lower => ("≤", ratio.least <= goal),
        };
        let verdict = if reached { "reached" } else { "**missed**" };
        format!("{sign} {goal}: {verdict}")
    }
}

/// How our figure compares with another one.
struct Ratio {
    /// Of the medians.
    median: f64,
    /// The least and the most that the rounds allow. A goal is missed only when both miss it: overlapping ranges count as equal.
    least: f64,
    most: f64,
}

impl Ratio {
    fn of(ours: &[f64], theirs: &[f64]) -> Self {
        let ((least, most), (their_least, their_most)) = (span(ours), span(theirs));
        Self {
            median: median(ours) / median(theirs),
            least: least / their_most,
            most: most / their_least,
        }
    }

    fn text(&self, to: &str) -> String {
        let [median, least, most] = [self.median, self.least, self.most].map(|ratio| match ratio {
            many if many >= 10.0 => format!("{ratio:.0}"),
            few if few < 0.1 => format!("{ratio:.3}"),
            _ => format!("{ratio:.2}"),
        });
        format!("{median}{to} ({least} to {most})")
    }
}

/// The best row of these pairs. A pair's name without a runtime stands for both runtimes.
fn best<'a>(table: &'a Table, pairs: &[&str]) -> Option<&'a Row> {
    let rows = table.rows.iter().filter(|row| {
        let named = |pair: &&str| [row.pair.as_str(), name(row)].contains(pair);
        pairs.iter().any(named) && !row.values.is_empty()
    });
    let order = |a: &&Row, b: &&Row| median(&a.values).total_cmp(&median(&b.values));
    match table.figure.better() {
        Better::Higher => rows.max_by(order),
        Better::Lower => rows.min_by(order),
    }
}

/// A row's pair without the runtime.
fn name(row: &Row) -> &str {
    row.pair.split(' ').next().unwrap_or_default()
}

fn figure(row: Option<&Row>) -> String {
    row.map_or_else(String::new, |row| number(median(&row.values)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(figure: &str, rows: &[(&str, &[f64])]) -> String {
        let rows: Vec<_> = rows
            .iter()
            .map(|(pair, values)| serde_json::json!({"pair": pair, "values": values, "more": {}, "syscalls": null}))
            .collect();
        let report = serde_json::json!({"machine": ["a machine", "OTP 25"], "figures": [{"figure": figure, "rows": rows}]});
        let (machine, table) = table(&serde_json::from_value(report).unwrap());
        assert_eq!(machine, "a machine; OTP 25");
        table.lines().nth(2).unwrap_or_default().to_owned()
    }

    #[test]
    fn the_better_runtime_is_compared_by_medians() {
        let rows: &[(&str, &[f64])] = &[
            ("rust multi", &[3.0, 4.0, 6.0]),
            ("rust current", &[8.0, 12.0, 9.0]),
            ("rust-otp multi", &[99.0]),
            ("otp", &[1.0, 2.0, 3.0]),
            ("libei", &[2.5]),
            ("erl_dist", &[2.0]),
        ];
        assert_eq!(
            line("oneway", rows),
            "| Small messages, M/s | 4.00 | 9.00 | 2.00 | libei 2.50 |  | 4.50 × OTP (2.67 to 12) | ≥ 5: reached |"
        );
    }

    #[test]
    fn a_goal_outside_of_the_ranges_is_missed() {
        let rows: &[(&str, &[f64])] = &[
            ("rust multi", &[13.0, 14.0]),
            ("tokio multi", &[10.0]),
            ("tokio current", &[11.0]),
        ];
        let found = line("pingpong", rows);
        assert!(
            found.ends_with("| 10.0 | 1.35 × tokio (1.30 to 1.40) | ≤ 1.25: **missed** |"),
            "{found}"
        );
    }

    #[test]
    fn memory_is_compared_with_its_goal() {
        let found = line("idle", &[("rust multi", &[8.0, 9.0])]);
        assert!(
            found.ends_with("| 8.50 |  |  |  |  |  | ≤ 16: reached |"),
            "{found}"
        );
    }

    #[test]
    fn what_was_not_measured_has_no_line() {
        assert_eq!(line("oneway", &[("otp", &[1.0])]), "");
        let found = line("oneway", &[("rust multi", &[1.0])]);
        assert!(found.ends_with("| 1.00 |  |  |  |  |  |  |"), "{found}");
    }
}
