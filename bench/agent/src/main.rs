//! What the agent costs and how fast a cluster forms, as JSON on standard output.
//!
//! `cargo xtask bench` runs it on the static binary; `bench/RESULTS.md` has the figures. With
//! the argument `cost`, `epmd`, `events`, `formation`, `rpc` or `sampler` it runs only that part.
//! `TRUNKLINE_BINARY` names the binary.

mod cost;
mod epmd;
mod events;
mod formation;
mod process;
mod rpc;
mod sampler;

use anyhow::Result;
use serde::Serialize;

#[derive(Debug, Serialize)]
struct Agent {
    cost: cost::Cost,
    formation: formation::Formation,
    rpc: rpc::Rpc,
    sampler: sampler::Sampler,
    epmd: Vec<epmd::Case>,
    events: [events::Case; 2],
}

fn main() -> Result<()> {
    match std::env::args().nth(1).as_deref() {
        None => print(&Agent {
            cost: cost::measure()?,
            formation: formation::measure()?,
            rpc: rpc::measure()?,
            sampler: sampler::measure()?,
            epmd: epmd::measure()?,
            events: events::measure()?,
        }),
        Some("cost") => print(&cost::measure()?),
        Some("epmd") => print(&epmd::measure()?),
        Some("events") => print(&events::measure()?),
        Some("formation") => print(&formation::measure()?),
        Some("rpc") => print(&rpc::measure()?),
        Some("sampler") => print(&sampler::measure()?),
        Some(other) => {
            anyhow::bail!(
                "unknown part {other:?}: give cost, epmd, events, formation, rpc, sampler, or nothing for all"
            )
        }
    }
}

fn print(report: &impl Serialize) -> Result<()> {
    println!("{}", serde_json::to_string(report)?);
    Ok(())
}
