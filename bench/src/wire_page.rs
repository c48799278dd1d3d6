//! The wire's tables: our node beside OTP, and beside other libraries.

use crate::figure::{Better, Figure};
use crate::page::{markdown, median_and_spread, ratio};
use crate::run::{Report, Row, Table};
use crate::stats::median;

/// The machine and the tables.
pub(crate) fn tables(report: &Report) -> (String, String) {
    let all = || report.figures.iter();
    let plain = all().filter_map(|table| beside_otp(table, "", ""));
    let tls = all().filter_map(|table| beside_otp(table, "-tls", " over TLS 1.3"));
    let otp = markdown(
        "Trunkline and OTP | better | multi-thread | current-thread | OTP | multi-thread ÷ OTP | current-thread ÷ OTP",
        plain.chain(tls),
    );
    let others = markdown(
        "Trunkline and other libraries | better | fastest other library | multi-thread ÷ it | current-thread ÷ it \
         | bare tokio, multi-thread | bare tokio, current-thread",
        all().filter_map(beside_others),
    );
    (report.machine.join("; "), format!("{otp}\n{others}"))
}

fn beside_otp(table: &Table, pair_suffix: &str, title_suffix: &str) -> Option<Vec<String>> {
    let [multi, current] = runtimes(table, &format!("rust{pair_suffix}"));
    if multi.is_empty() && current.is_empty() {
        return None;
    }
    let otp = rounds(table, &format!("otp{pair_suffix}"));
    let mut cells = heading(table.figure, title_suffix);
    cells.extend([multi, current, otp].map(median_and_spread));
    cells.extend([multi, current].map(|ours| ratio(ours, otp)));
    Some(cells)
}

fn beside_others(table: &Table) -> Option<Vec<String>> {
    let (other, tokio) = (fastest_other(table), runtimes(table, "tokio"));
    if other.is_none() && tokio.iter().all(|rounds| rounds.is_empty()) {
        return None;
    }
    let theirs = other.map_or(&[][..], |row| &row.values);
    let mut cells = heading(table.figure, "");
    cells.push(other.map_or_else(String::new, |row| {
        let name = match row.pair.split_once(' ') {
            Some((library, runtime)) => format!("{library}, {runtime}-thread"),
            None => row.pair.clone(),
        };
        format!("{name}: {}", median_and_spread(theirs))
    }));
    cells.extend(runtimes(table, "rust").map(|ours| ratio(ours, theirs)));
    cells.extend(tokio.map(median_and_spread));
    Some(cells)
}

/// The first two cells of a row: what is measured, and which direction is better.
fn heading(figure: Figure, suffix: &str) -> Vec<String> {
    let better = match figure.better() {
        Better::Higher => "higher",
        Better::Lower => "lower",
    };
    let title = format!("{}{suffix}, {}", figure.title(), figure.unit());
    vec![title, better.to_owned()]
}

fn fastest_other(table: &Table) -> Option<&Row> {
    const OTHERS: [&str; 4] = ["libei", "erl_dist", "ractor multi", "ractor current"];
    let measured = |row: &&Row| OTHERS.contains(&row.pair.as_str()) && !row.values.is_empty();
    let rows = table.rows.iter().filter(measured);
    let order = |a: &&Row, b: &&Row| median(&a.values).total_cmp(&median(&b.values));
    match table.figure.better() {
        Better::Higher => rows.max_by(order),
        Better::Lower => rows.min_by(order),
    }
}

/// The rounds of a pair on tokio's multi-thread and current-thread runtimes.
fn runtimes<'a>(table: &'a Table, pair: &str) -> [&'a [f64]; 2] {
    ["multi", "current"].map(|runtime| rounds(table, &format!("{pair} {runtime}")))
}

/// Empty if the pair wasn't measured.
fn rounds<'a>(table: &'a Table, pair: &str) -> &'a [f64] {
    let row = table.rows.iter().find(|row| row.pair == pair);
    row.map_or(&[], |row| &row.values)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The rows of the table beside OTP, and of the table beside other libraries.
    fn rows(figure: &str, rows: &[(&str, &[f64])]) -> [Vec<String>; 2] {
        let rows: Vec<_> = rows
            .iter()
            .map(|(pair, values)| serde_json::json!({"pair": pair, "values": values, "more": {}, "syscalls": null}))
            .collect();
        let report = serde_json::json!({"machine": ["a machine", "OTP 25"], "figures": [{"figure": figure, "rows": rows}]});
        let (machine, tables) = tables(&serde_json::from_value(report).unwrap());
        assert_eq!(machine, "a machine; OTP 25");
        let (otp, others) = tables.split_once("\n\n").unwrap();
        [(otp, 8), (others, 8)].map(|(table, bars)| {
            let mut widths = table.lines().map(|line| line.matches('|').count());
            assert!(widths.all(|width| width == bars), "{table}");
            table.lines().skip(2).map(str::to_owned).collect()
        })
    }

    #[test]
    fn each_runtime_is_compared_by_its_median() {
        let [otp, others] = rows(
            "oneway",
            &[
                ("rust multi", &[3.0, 4.0, 6.0]),
                ("rust current", &[8.0, 12.0, 9.0]),
                ("rust-otp multi", &[99.0]),
                ("otp", &[1.0, 2.0, 3.0]),
                ("libei", &[2.5]),
                ("erl_dist", &[2.0]),
            ],
        );
        assert_eq!(
            otp,
            [
                "| Small messages, M/s | higher | 4.00 (3.00–6.00) | 9.00 (8.00–12.0) | 2.00 (1.00–3.00) | 2.00 | 4.50 |"
            ]
        );
        assert_eq!(
            others,
            ["| Small messages, M/s | higher | libei: 2.50 | 1.60 | 3.60 |  |  |"]
        );
    }

    #[test]
    fn the_fastest_other_library_has_the_shortest_time_and_names_its_runtime() {
        let [_, others] = rows(
            "pingpong",
            &[
                ("rust multi", &[13.0, 14.0]),
                ("libei", &[20.0]),
                ("ractor multi", &[15.0]),
                ("ractor current", &[10.0]),
                ("tokio multi", &[8.0]),
                ("tokio current", &[7.0]),
            ],
        );
        assert_eq!(
            others,
            ["| Round trip, µs | lower | ractor, current-thread: 10.0 | 1.35 |  | 8.00 | 7.00 |"]
        );
    }

    #[test]
    fn tls_is_compared_with_otp_over_tls() {
        let [otp, _] = rows(
            "bin64k",
            &[
                ("rust-tls multi", &[1.5]),
                ("otp", &[3.0]),
                ("otp-tls", &[0.03]),
            ],
        );
        assert_eq!(
            otp,
            ["| Binaries of 64 KiB over TLS 1.3, GB/s | higher | 1.50 |  | 0.030 | 50.0 |  |"]
        );
    }

    #[test]
    fn what_was_not_measured_has_no_row_and_no_ratio() {
        let [otp, others] = rows("oneway", &[("otp", &[1.0])]);
        assert!(otp.is_empty() && others.is_empty(), "{otp:?} {others:?}");
        let [otp, _] = rows("idle", &[("rust multi", &[8.0, 9.0])]);
        assert_eq!(
            otp,
            ["| Memory of an idle connection, KiB | lower | 8.50 (8.00–9.00) |  |  |  |  |"]
        );
    }
}
