//! The agent's table, from the report of `trunkline-bench-agent`.

use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub(crate) struct Report {
    cost: Cost,
    formation: Formation,
    rpc: Rpc,
    #[serde(default)]
    epmd: Vec<Epmd>,
}

#[derive(Debug, Deserialize)]
struct Epmd {
    program: String,
    names: u32,
    lookups_per_second: f64,
    resident_kib: u64,
}

/// Milliseconds of our command and of the other one.
#[derive(Debug, Deserialize)]
struct Rpc {
    call: [f64; 2],
    expression: [f64; 2],
    with_agent: [f64; 2],
    elixir: [f64; 2],
}

#[derive(Debug, Deserialize)]
struct Cost {
    hosts: u8,
    resident_kib: Vec<u64>,
    cpu_ms: u64,
    version_ms: f64,
    erl_version_ms: f64,
    binary_bytes: u64,
}

/// Seconds of each run, with a polling interval of 500 ms and with the default.
#[derive(Debug, Deserialize)]
struct Formation {
    hosts: u32,
    fast: Vec<f64>,
    default: Vec<f64>,
}

pub(crate) fn table(
    Report {
        cost,
        formation,
        rpc,
        epmd,
    }: &Report,
) -> String {
    let resident = cost.resident_kib.iter().max().copied().unwrap_or_default();
    let seconds = |times: &[f64]| {
        let texts: Vec<_> = times.iter().map(|time| format!("{time:.2}")).collect();
        texts.join(", ")
    };
    let beside =
        |[ours, other]: [f64; 2]| format!("{ours:.2} ms ({other:.2} ms): {:.2} ×", ours / other);
    format!(
        "| | |\n|---|---|\n\
         | resident memory, largest of {hosts} hosts | {resident} KiB |\n\
         | processor time in a quiet minute, mean of {hosts} hosts | {} ms |\n\
         | `trunkline --version` (`erl -version`) | {:.1} ms ({:.1} ms) |\n\
         | `trunkline rpc`, a call (`erl_call -a`) | {} |\n\
         | the same on a host with an agent | {} |\n\
         | `trunkline rpc`, an expression (`erl_call -e`) | {} |\n\
         | `trunkline rpc --elixir` (`bin/app rpc`) | {} |\n\
         | size of the stripped binary | {:.1} MiB |\n\
         | {nodes} nodes form a cluster, polling every 5 s (default) | {} s |\n\
         | the same, polling every 500 ms | {} s |\n",
        cost.cpu_ms,
        cost.version_ms,
        cost.erl_version_ms,
        beside(rpc.call),
        beside(rpc.with_agent),
        beside(rpc.expression),
        beside(rpc.elixir),
        cost.binary_bytes as f64 / f64::from(1 << 20),
        seconds(&formation.default),
        seconds(&formation.fast),
        hosts = cost.hosts,
        nodes = formation.hosts,
    ) + &epmd_rows(epmd)
}

fn epmd_rows(cases: &[Epmd]) -> String {
    let of = |program: &'static str| cases.iter().filter(move |case| case.program == program);
    let figures = |case: &Epmd| {
        format!(
            "{:.0} lookups/s, {} KiB",
            case.lookups_per_second, case.resident_kib
        )
    };
    let row = |ours: &Epmd| {
        let otp = of("otp").find(|otp| otp.names == ours.names);
        let otp = otp.map_or_else(|| "too many names".to_owned(), figures);
        format!(
            "| `trunkline epmd serve` (OTP's `epmd`), {} registered | {} ({otp}) |\n",
            ours.names,
            figures(ours)
        )
    };
    of("trunkline").map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_agent_and_every_formation_are_shown() {
        let report = r#"{"cost": {"hosts": 3, "resident_kib": [1, 3, 2], "cpu_ms": 3, "starts": 40,
            "version_ms": 1.1, "erl_version_ms": 12.1, "binary_bytes": 1048576},
            "rpc": {"call": [1.0, 2.0], "expression": [2.2, 2.0], "with_agent": [3.0, 2.0], "elixir": [2.5, 300.0]},
            "epmd": [{"program": "trunkline", "names": 500, "lookups_per_second": 9.0, "resident_kib": 5},
                {"program": "otp", "names": 500, "lookups_per_second": 4.0, "resident_kib": 2}],
            "formation": {"hosts": 5, "fast": [0.1], "default": [0.2, 0.3]}}"#;
        let table = table(&serde_json::from_str(report).unwrap());
        for line in [
            "| `trunkline epmd serve` (OTP's `epmd`), 500 registered | 9 lookups/s, 5 KiB (4 lookups/s, 2 KiB) |",
            "| `trunkline rpc`, a call (`erl_call -a`) | 1.00 ms (2.00 ms): 0.50 × |",
            "| resident memory, largest of 3 hosts | 3 KiB |",
            "| `trunkline --version` (`erl -version`) | 1.1 ms (12.1 ms) |",
            "| 5 nodes form a cluster, polling every 5 s (default) | 0.20, 0.30 s |",
        ] {
            assert!(
                table.lines().any(|found| found == line),
                "no {line:?} in\n{table}"
            );
        }
    }
}
