//! Trunkline measured side by side with OTP and others: `bench/README.md` says how it is run and by
//! which rules.
//!
//! `cargo xtask bench` writes the tables of `bench/RESULTS.md` from its report and those of
//! `bench/codec` and `bench/agent`.
//!
//! One program has both sides: the harness starts peers, each an OS process of its own, and itself
//! as one (`trunkline-bench peer rust …`).

mod agent_page;
mod bytes;
mod callers;
mod certificates;
mod codec_page;
mod counted;
mod figure;
mod line;
mod machine;
mod options;
mod page;
mod pair;
mod peer;
mod place;
mod process;
mod run;
mod stats;
mod summary;
mod syscalls;
mod turn;
mod wire_page;

use std::process::ExitCode;

use anyhow::Result;

#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let result = match args.first().map(String::as_str) {
        Some("peer") => peer::run(args.get(1..).unwrap_or_default()),
        Some("page") => match args.get(1..) {
            Some([section, report]) => page::run(section, report),
            _ => Err(anyhow::anyhow!("usage: page SECTION REPORT")),
        },
        Some("callers") => callers::run(args.get(1..).unwrap_or_default()),
        Some("counted") => counted::run(),
        _ => measure(&args),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("trunkline-bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn measure(args: &[String]) -> Result<()> {
    let Some(options) = options::parse(args)? else {
        print!("{}", options::usage());
        return Ok(());
    };
    run::run(&options)?;
    Ok(())
}
