//! What an Elixir application gets from a Rust service, beside what it gets from a BEAM node.

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use crate::line::Line;
use crate::machine;
use crate::page::{markdown, median_and_spread, ratio};
use crate::place::Place;
use crate::process::Process;

/// A title, how `peers/callers.exs` sends, its payload, and the number of callers.
type Case = (&'static str, &'static str, &'static str, u32);

/// The first case gets a new service in each round, whose allocator hasn't seen a larger message.
const CASES: &[Case] = &[
    ("Casts of 64 KiB to a new service", "cast", "size64", 1),
    ("1,000 structs and back, `call`", "call", "orders", 1),
    ("the same by 8 callers", "call", "orders", 8),
    ("the same by 100 callers", "call", "orders", 100),
    ("1,000 structs and back, `erpc`", "erpc", "orders", 1),
    ("the same by 8 callers", "erpc", "orders", 8),
    ("the same by 100 callers", "erpc", "orders", 100),
    ("Casts of 1,000 structs", "cast", "orders", 1),
    ("Broadcasts of 1,000 structs", "pubsub", "orders", 1),
    ("A small map and back, `call`", "call", "small", 1),
    ("A small map and back, `erpc`", "erpc", "small", 1),
    ("the same to `export_blocking`", "blocking", "small", 1),
    ("the same by 8 callers", "blocking", "small", 8),
    ("10,000 floats and back, `call`", "call", "floats", 1),
    (
        "A map of 1,000 strings and back, `call`",
        "call",
        "texts",
        1,
    ),
    ("100 KiB and back, `call`", "call", "echo100", 1),
    ("300 KiB and back, `call`", "call", "echo300", 1),
    ("1 MiB to the service, `call`", "call", "size1024", 1),
    ("16 MiB to the service, `call`", "call", "size16384", 1),
];

/// How long a run sends, in milliseconds.
const RUN: u32 = 250;

const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Serialize, Deserialize)]
pub(crate) struct Report {
    machine: String,
    /// A title, and the rates of each round with the Rust service and with the BEAM node.
    rows: Vec<(String, [Vec<f64>; 2])>,
}

/// `[--tls] [--rounds N] [--json FILE] [WORD…]`. A word chooses the cases that send in that way, or
/// have that payload.
pub(crate) fn run(args: &[String]) -> Result<()> {
    let (mut tls, mut rounds, mut json, mut words) = (false, 7, None, Vec::new());
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let mut value = || args.next().with_context(|| format!("{arg} wants a value"));
        match arg.as_str() {
            "--tls" => tls = true,
            "--rounds" => rounds = value()?.parse()?,
            "--json" => json = Some(value()?),
            word => words.push(word),
        }
    }

    let place = Place::without_peers(tls)?;
    let mut caller = place.start_elixir("caller@127.0.0.1")?;
    let _beam = place.start_elixir(BEAM)?;
    let mut service = Service::start(&place, 0)?;
    let mut rows = Vec::new();
    for (number, case @ (title, how, payload, _)) in CASES.iter().enumerate() {
        if !words.iter().all(|word| word == how || word == payload) {
            continue;
        }
        let mut rates = [Vec::new(), Vec::new()];
        for round in 0..rounds {
            if number == 0 {
                service = Service::start(&place, round + 1)?;
            }
            for (to, rates) in [&service.name, BEAM].into_iter().zip(&mut rates) {
                rates.push(rate(&mut caller, to, case).context(*title)?);
            }
        }
        rows.push(((*title).to_owned(), rates));
    }

    let machine = format!("{}; {}", machine::processor(), machine::otp());
    let report = Report { machine, rows };
    print!("{}", table(&report).1);
    if let Some(path) = json {
        std::fs::write(path, serde_json::to_vec_pretty(&report)?)?;
    }
    Ok(())
}

const BEAM: &str = "beam@127.0.0.1";

struct Service {
    name: String,
    _process: Process,
}

impl Service {
    fn start(place: &Place, number: u32) -> Result<Self> {
        let name = format!("rust{number}@127.0.0.1");
        let _process = place.start_service(&name)?;
        Ok(Self { name, _process })
    }
}

/// Requests in a second.
fn rate(caller: &mut Process, to: &str, (_, how, payload, callers): &Case) -> Result<f64> {
    let run = Line::new("run").with("to", to).with("how", how);
    caller.ask(
        &run.with("payload", payload)
            .with("callers", callers)
            .with("ms", RUN),
    )?;
    let ran = caller.answer("ran", PATIENCE)?;
    Ok(ran.number::<f64>("count")? * 1e9 / ran.number::<f64>("ns")?)
}

/// The machine and the table.
pub(crate) fn table(report: &Report) -> (String, String) {
    let rows = report.rows.iter().map(|(title, [rust, beam])| {
        vec![
            title.clone(),
            median_and_spread(rust),
            median_and_spread(beam),
            ratio(rust, beam),
        ]
    });
    let titles =
        "From an Elixir node, per second | to a Rust service | to a BEAM node | Rust ÷ BEAM";
    (report.machine.clone(), markdown(titles, rows))
}
