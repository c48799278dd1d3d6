//! A service: takes a struct with a date, a decimal and options, computes on a thread of its own,
//! and answers with a struct. At SIGTERM it finishes the calls that are running.
//!
//! ```text
//! RELEASE_COOKIE=secret cargo run -p trunkline --features chrono,rust_decimal --example interest -- bank@127.0.0.1
//! iex> deposit = %Deposit{amount: Decimal.new("100.00"), on: ~D[2026-01-01], options: [basis_points: 500]}
//! iex> :erpc.call(:"bank@127.0.0.1", Interest, :payout, [deposit])
//! {:ok, %Payout{amount: Decimal.new("105.13"), on: ~D[2027-01-01]}}
//! ```

use std::time::Duration;

use anyhow::{Context as _, Result};
use chrono::{Days, NaiveDate};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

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
    #[serde(with = "trunkline::elixir")]
    amount: Decimal,
    #[serde(with = "trunkline::elixir")]
    on: NaiveDate,
}

fn payout(deposit: Deposit) -> Result<Payout> {
    let days = deposit.options.days.unwrap_or(365);
    let on = deposit.on.checked_add_days(Days::new(days.into()));
    let on = on.context("the term is too long")?;
    let rate = Decimal::new(deposit.options.basis_points.into(), 4);
    let daily = Decimal::ONE + rate / Decimal::from(365);
    let amount = (0..days).try_fold(deposit.amount, |amount, _| amount.checked_mul(daily));
    let amount = amount.context("the amount is too large")?.round_dp(2);
    Ok(Payout { amount, on })
}

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt().init();
    let name = std::env::args().nth(1).context("usage: interest NAME")?;
    let cookie = std::env::var("RELEASE_COOKIE").context("RELEASE_COOKIE")?;
    let node = trunkline::Node::builder(name).cookie(cookie).strict();
    // Kubernetes waits 30 s after SIGTERM.
    let node = node.shutdown_limit(Duration::from_secs(30)).start().await?;
    let cores = std::thread::available_parallelism()?.get();
    node.try_export_blocking("Elixir.Interest", "payout", cores, payout);
    Ok(node.run().await?)
}
