//! The agent's tables, from the report of `trunkline-bench-agent`.

use serde::Deserialize;

use crate::page::{markdown, median_and_spread, ratio};

#[derive(Debug, Deserialize)]
pub(crate) struct Report {
    cost: Cost,
    formation: Formation,
    rpc: Rpc,
    sampler: Sampler,
    epmd: Vec<Epmd>,
    events: [Events; 2],
}

/// Milliseconds of each run of `events`, on a file with this many failed dials.
#[derive(Debug, Deserialize)]
struct Events {
    dials: u32,
    ms: Vec<f64>,
}

/// What one reading of its links costs a node, in each round.
#[derive(Debug, Deserialize)]
struct Sampler {
    links: u32,
    reductions: Vec<f64>,
    cpu_ms: Vec<f64>,
}

#[derive(Debug, Deserialize)]
struct Epmd {
    program: String,
    names: u32,
    lookups_per_second: Vec<f64>,
    resident_kib: f64,
}

/// Milliseconds of each run, of our command and of the other one.
#[derive(Debug, Deserialize)]
struct Rpc {
    call: [Vec<f64>; 2],
    expression: [Vec<f64>; 2],
    with_agent: [Vec<f64>; 2],
    elixir: [Vec<f64>; 2],
}

#[derive(Debug, Deserialize)]
struct Cost {
    hosts: u8,
    own_kib: Vec<f64>,
    resident_kib: Vec<f64>,
    idle: [Idle; 2],
    version_ms: Vec<f64>,
    erl_version_ms: Vec<f64>,
    binary_bytes: f64,
}

/// The CPU time of an idle minute on one host.
#[derive(Debug, Deserialize)]
struct Idle {
    hosts: u8,
    agent_ms: u64,
    node_ms: u64,
}

/// Seconds of each run, with a polling interval of 500 ms and with the default.
#[derive(Debug, Deserialize)]
struct Formation {
    hosts: u32,
    fast: Vec<f64>,
    default: Vec<f64>,
}

pub(crate) fn tables(report: &Report) -> String {
    let Report { cost, rpc, .. } = report;
    let commands = [
        ("`rpc`, a call (`erl_call -a`)", &rpc.call),
        ("the same on a host with an agent", &rpc.with_agent),
        ("`rpc`, an expression (`erl_call -e`)", &rpc.expression),
        ("`rpc --elixir` (`bin/app rpc`)", &rpc.elixir),
    ];
    let mut rows = vec![compared(
        "`--version` (`erl -version`), ms",
        "lower",
        &cost.version_ms,
        &cost.erl_version_ms,
    )];
    for (title, [ours, theirs]) in commands {
        rows.push(compared(&format!("{title}, ms"), "lower", ours, theirs));
    }
    rows.extend(epmd_rows(&report.epmd));
    let titles =
        "The command (and the other tool) | better | Trunkline | other | Trunkline ÷ other";
    let commands = markdown(titles, rows);
    format!("{}\n{commands}", agent_table(report))
}

fn agent_table(report: &Report) -> String {
    let (cost, formation, sampler) = (&report.cost, &report.formation, &report.sampler);
    let own: Vec<_> = cost.own_kib.iter().map(|kib| kib / 1024.0).collect();
    let resident: Vec<_> = cost.resident_kib.iter().map(|kib| kib / 1024.0).collect();
    let (hosts, nodes) = (cost.hosts, formation.hosts);
    let [few, many] = &cost.idle;
    let sizes = format!("with {} / {} hosts", few.hosts, many.hosts);
    let rows = [
        vec![
            format!("own memory on {hosts} hosts, MiB"),
            median_and_spread(&own),
        ],
        vec![
            "resident memory, with the pages of its file, MiB".to_owned(),
            median_and_spread(&resident),
        ],
        vec![
            format!("CPU time in an idle minute {sizes}, ms"),
            format!("{} / {}", few.agent_ms, many.agent_ms),
        ],
        vec![
            "that of its node, ms".to_owned(),
            format!("{} / {}", few.node_ms, many.node_ms),
        ],
        vec![
            "size of the stripped binary, MiB".to_owned(),
            format!("{:.1}", cost.binary_bytes / f64::from(1 << 20)),
        ],
        vec![
            format!("{nodes} nodes form a cluster, polling every 5 s (default), s"),
            median_and_spread(&formation.default),
        ],
        vec![
            "the same, polling every 500 ms, s".to_owned(),
            median_and_spread(&formation.fast),
        ],
        vec![
            format!(
                "one reading of {} links, the node's CPU time, ms",
                sampler.links
            ),
            median_and_spread(&sampler.cpu_ms),
        ],
        vec![
            "the same, reductions".to_owned(),
            median_and_spread(&sampler.reductions),
        ],
    ];
    let events = report.events.iter().map(|it| {
        let title = format!("`events` on a file with {} failed dials, ms", it.dials);
        vec![title, median_and_spread(&it.ms)]
    });
    markdown(
        "The agent | lower is better",
        rows.into_iter().chain(events),
    )
}

fn epmd_rows(cases: &[Epmd]) -> Vec<Vec<String>> {
    let of = |program: &'static str| cases.iter().filter(move |case| case.program == program);
    let rows = |ours: &Epmd| {
        let otp = of("otp").find(|otp| otp.names == ours.names);
        let title = format!("`epmd serve` (OTP's `epmd`), {} registered", ours.names);
        let mib = |case: &Epmd| case.resident_kib / 1024.0;
        [
            compared(
                &format!("{title}, lookups/s"),
                "higher",
                &ours.lookups_per_second,
                otp.map_or(&[], |otp| &otp.lookups_per_second),
            ),
            compared(
                "its resident memory, MiB",
                "lower",
                &[mib(ours)],
                otp.map(mib).as_slice(),
            ),
        ]
    };
    of("trunkline").flat_map(rows).collect()
}

fn compared(title: &str, better: &str, ours: &[f64], theirs: &[f64]) -> Vec<String> {
    vec![
        title.to_owned(),
        better.to_owned(),
        median_and_spread(ours),
        median_and_spread(theirs),
        ratio(ours, theirs),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_have_their_median_spread_and_ratio() {
        let report = r#"{"cost": {"hosts": 3, "own_kib": [1024, 3072, 2048], "resident_kib": [8192],
            "idle": [{"hosts": 3, "agent_ms": 4, "node_ms": 5}, {"hosts": 12, "agent_ms": 6, "node_ms": 7}],
            "version_ms": [1.1], "erl_version_ms": [11.0], "binary_bytes": 1048576},
            "rpc": {"call": [[1.0, 0.9, 4.0], [2.0]], "expression": [[2.2], [2.0]], "with_agent": [[3.0], [2.0]], "elixir": [[2.5], [300.0]]},
            "epmd": [{"program": "trunkline", "names": 500, "lookups_per_second": [900.0], "resident_kib": 5120},
                {"program": "otp", "names": 500, "lookups_per_second": [400.0], "resident_kib": 2048},
                {"program": "trunkline", "names": 10000, "lookups_per_second": [800.0], "resident_kib": 7168}],
            "events": [{"dials": 500, "ms": [3.0]}, {"dials": 5000, "ms": [20.0]}],
            "sampler": {"links": 100, "reductions": [50000.0], "cpu_ms": [2.5]},
            "formation": {"hosts": 5, "fast": [0.1], "default": [0.2, 0.4]}}"#;
        let tables = tables(&serde_json::from_str(report).unwrap());
        for line in [
            "| own memory on 3 hosts, MiB | 2.00 (1.00–3.00) |",
            "| resident memory, with the pages of its file, MiB | 8.00 |",
            "| CPU time in an idle minute with 3 / 12 hosts, ms | 4 / 6 |",
            "| `events` on a file with 5000 failed dials, ms | 20.0 |",
            "| that of its node, ms | 5 / 7 |",
            "| one reading of 100 links, the node's CPU time, ms | 2.50 |",
            "| size of the stripped binary, MiB | 1.0 |",
            "| 5 nodes form a cluster, polling every 5 s (default), s | 0.30 (0.20–0.40) |",
            "| `--version` (`erl -version`), ms | lower | 1.10 | 11.0 | 0.10 |",
            "| `rpc`, a call (`erl_call -a`), ms | lower | 1.00 (0.90–4.00) | 2.00 | 0.50 |",
            "| `epmd serve` (OTP's `epmd`), 500 registered, lookups/s | higher | 900 | 400 | 2.25 |",
            "| its resident memory, MiB | lower | 5.00 | 2.00 | 2.50 |",
            "| `epmd serve` (OTP's `epmd`), 10000 registered, lookups/s | higher | 800 |  |  |",
        ] {
            assert!(
                tables.lines().any(|found| found == line),
                "no {line:?} in\n{tables}"
            );
        }
    }
}
