//! What the agent costs and how fast a cluster forms, as JSON on standard output.
//!
//! `cargo xtask bench` runs it on the static binary; `docs/performance.md` has the figures.

mod cost;
mod formation;
mod process;
mod rpc;

use anyhow::Result;
use serde::Serialize;

#[derive(Debug, Serialize)]
struct Agent {
    cost: cost::Cost,
    formation: formation::Formation,
    rpc: rpc::Rpc,
}

fn main() -> Result<()> {
    let agent = Agent {
        cost: cost::measure()?,
        formation: formation::measure()?,
        rpc: rpc::measure()?,
    };
    println!("{}", serde_json::to_string_pretty(&agent)?);
    Ok(())
}
