//! Measures several codecs on the same bytes: see README.md.
//!
//! `trunkline-bench-codec` prints the figures as JSON, and `--json FILE` writes them to a file.
//! `spin OPERATION SHAPE TIMES` repeats one operation for a profiler. `typed` compares decoding
//! into structs.

mod peers;
mod typed;

use std::hint::black_box;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use trunkline_bench_codec::{shapes, visit, walk};
use trunkline_etf::{Limits, RawTerm, Term};

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match *arguments {
        [] => println!("{}", serde_json::to_string_pretty(&peers::measure()?)?),
        ["--json", file] => {
            let report = peers::measure()?;
            std::fs::write(file, serde_json::to_string_pretty(&report)?)?;
        }
        ["typed"] => typed::compare()?,
        ["spin", operation, shape, times] => spin(operation, shape, times.parse()?)?,
        _ => {
            bail!("usage: trunkline-bench-codec [--json FILE | typed | spin OPERATION SHAPE TIMES]")
        }
    }
    Ok(())
}

fn spin(operation: &str, shape: &str, times: usize) -> Result<()> {
    let shape = shapes().into_iter().find(|known| known.name == shape);
    let bytes = Bytes::from(shape.context("no such shape")?.bytes);
    let limits = Limits::default();
    let raw = RawTerm::new(bytes.slice(1..));
    let term = Term::decode(&bytes, &limits)?;
    let checked = raw.walk(&limits)?;
    let theirs = eetf::Term::decode(&*bytes)?;
    let mut buffer = Vec::with_capacity(1 << 20);
    for _ in 0..times {
        match operation {
            "check" => {
                black_box(black_box(&raw).walk(&limits)?);
            }
            "visit" => {
                black_box(visit(black_box(&raw), &limits));
            }
            "walk" => {
                black_box(walk(black_box(checked)));
            }
            "decode" => {
                black_box(Term::decode(black_box(&bytes), &limits)?);
            }
            "encode" => {
                buffer.clear();
                black_box(&term).encode(black_box(&mut buffer));
            }
            "vec" => {
                black_box(black_box(&term).to_vec());
            }
            "eetf-decode" => {
                black_box(eetf::Term::decode(black_box(&*bytes))?);
            }
            "eetf-encode" => {
                buffer.clear();
                black_box(&theirs).encode(black_box(&mut buffer))?;
            }
            "eetf-vec" => {
                let mut out = Vec::with_capacity(128);
                black_box(&theirs).encode(&mut out)?;
                drop(black_box(out));
            }
            other => bail!(
                "no operation {other}: check, visit, walk, decode, encode, vec, eetf-decode, eetf-encode, eetf-vec"
            ),
        }
    }
    Ok(())
}
