//! A service: computes on threads, refuses the calls that it has no room for, and at SIGTERM
//! finishes the calls that it took. `Failover` is the module of `docs/guides/rust.md`.
//!
//! ```text
//! RELEASE_NODE=bank@127.0.0.1 RELEASE_COOKIE=secret cargo run -p trunkline --features chrono,rust_decimal --example interest
//! iex> :pg.start_link(:services); Node.connect(:"bank@127.0.0.1")
//! iex> deposit = %Deposit{amount: Decimal.new("100.00"), on: ~D[2026-01-01], options: [basis_points: 500]}
//! iex> Failover.call(:interest, Interest, :payout, [deposit])
//! {:ok, %Payout{number: 1, amount: Decimal.new("105.13"), on: ~D[2027-01-01]}}
//! ```

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use chrono::{Days, NaiveDate};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use trunkline::{Node, atom};

#[derive(Deserialize)]
#[serde(rename = "Elixir.Deposit")]
struct Deposit {
    #[serde(with = "trunkline::elixir")]
    amount: Decimal,
    #[serde(with = "trunkline::elixir")]
    on: NaiveDate,
    options: Options,
}

/// A keyword list. 100 basis points are 1% a year.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    basis_points: u16,
    days: Option<u32>,
}

#[derive(Serialize)]
#[serde(rename = "Elixir.Payout")]
struct Payout {
    number: u64,
    #[serde(with = "trunkline::elixir")]
    amount: Decimal,
    #[serde(with = "trunkline::elixir")]
    on: NaiveDate,
}

fn payout(next: &AtomicU64, deposit: Deposit) -> Result<Payout> {
    let days = deposit.options.days.unwrap_or(365);
    let on = deposit.on.checked_add_days(Days::new(days.into()));
    let on = on.context("the term is too long")?;
    let rate = Decimal::new(deposit.options.basis_points.into(), 4);
    let daily = Decimal::ONE + rate / Decimal::from(365);
    let amount = (0..days).try_fold(deposit.amount, |amount, _| amount.checked_mul(daily));
    let amount = amount.context("the amount is too large")?.round_dp(2);
    let number = next.fetch_add(1, Ordering::Relaxed);
    Ok(Payout { number, amount, on })
}

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt().init();
    let limit = Duration::from_secs(30); // Kubernetes waits that long after SIGTERM
    let node = Node::from_env()?.shutdown_limit(limit).start().await?;

    let next = AtomicU64::new(1); // all calls share it
    let run = move |deposit| payout(&next, deposit);
    node.try_export_blocking("Elixir.Interest", "payout", 2, run);
    node.max_waiting("Elixir.Interest", "payout", 8);

    let member = node.process(); // callers find the node by this member of the group
    node.pg("services").join(atom!("interest"), &member.pid())?;
    Ok(node.run().await?)
}
