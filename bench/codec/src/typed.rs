//! Decodes the shape `rows` into structs, beside `rmp-serde` and beside decoding to a term.

use std::hint::black_box;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use trunkline_bench_codec::shapes;
use trunkline_etf::{Limits, Term, from_bytes};

#[derive(Serialize, Deserialize, PartialEq)]
struct Row {
    id: u64,
    name: String,
    email: String,
    active: bool,
    role: Role,
    balance: f64,
    logins: u32,
    score: f64,
    inserted_at: Time,
    deleted_at: Option<Time>,
}

type Time = ((u16, u8, u8), (u8, u8, u8));

#[derive(Serialize, Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
enum Role {
    Admin,
    Member,
    Guest,
}

pub fn compare() -> Result<()> {
    let shape = shapes().into_iter().find(|shape| shape.name == "rows");
    let bytes = Bytes::from(shape.context("no shape rows")?.bytes);
    let limits = Limits::default();
    let rows: Vec<Row> = from_bytes(&bytes, &limits)?;
    // With the names of the fields, as the maps have them.
    let packed = rmp_serde::to_vec_named(&rows)?;
    ensure!(rmp_serde::from_slice::<Vec<Row>>(&packed)? == rows);
    let steps: [&dyn Fn(); 3] = [
        &|| {
            drop(black_box(from_bytes::<Vec<Row>>(
                black_box(&bytes),
                &limits,
            )))
        },
        &|| {
            drop(black_box(rmp_serde::from_slice::<Vec<Row>>(black_box(
                &packed,
            ))))
        },
        &|| drop(black_box(Term::decode(black_box(&bytes), &limits))),
    ];
    let mut best = [f64::MAX; 3];
    for _ in 0..200 {
        for (step, best) in steps.iter().zip(&mut best) {
            // Several in a row, so that no step pays for the heap that another one has left.
            for _ in 0..10 {
                let start = Instant::now();
                step();
                *best = best.min(start.elapsed().as_nanos() as f64 / rows.len() as f64);
            }
        }
    }
    let [typed, rmp, term] = best;
    println!("ns for each row: typed {typed:.0}, rmp-serde {rmp:.0}, Term {term:.0}");
    println!(
        "typed / rmp-serde {:.2}, typed / Term {:.2}",
        typed / rmp,
        typed / term
    );
    ensure!(typed <= 1.5 * rmp, "above 1.5 times the time of rmp-serde");
    ensure!(typed < term, "slower than decoding to a term");
    Ok(())
}
