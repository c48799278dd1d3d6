//! `cargo xtask compare`: boots releases of the working tree and of the last release in generated
//! cases, and prints where the tree is worse.

mod boot;
mod case;
mod outcome;
mod report;
mod site;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::PathBuf;
use std::sync::Mutex;
use std::{fs, thread};

use anyhow::{Context as _, Result, bail, ensure};
use trunkline_interop::{hex, otp, release, workspace};
use trunkline_released::RELEASE;

use crate::case::{Case, Pattern};
use crate::outcome::{Outcome, RUNS, Runs};
use crate::report::{PRICES, Price};

const PROJECT: &str = "compare_app";

/// A case mostly waits.
const JOBS_PER_CORE: usize = 12;

const USAGE: &str = "usage: cargo xtask compare [CASES…] [--tree COMMIT] [--release COMMIT]";

/// A build of the application.
struct Version {
    /// `tree`, or the release's commit.
    name: String,
    built: PathBuf,
}

struct Comparison {
    tree: Version,
    release: Version,
    /// Has the logs, and the release's outcomes.
    folder: PathBuf,
    /// Changes with the code that an outcome depends on.
    stamp: u64,
}

fn main() -> Result<()> {
    let (mut tree, mut release, mut patterns) = (None, RELEASE.to_owned(), Vec::new());
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--tree" => tree = Some(args.next().context("--tree needs a commit")?),
            "--release" => release = args.next().context("--release needs a commit")?,
            _ if arg.starts_with('-') => bail!("{USAGE}"),
            _ => patterns.push(Pattern::parse(&arg)?),
        }
    }
    let prices = Price::parse_all(&fs::read_to_string(workspace::root().join(PRICES))?)?;
    let mut cases = Case::all();
    cases.retain(|case| patterns.is_empty() || patterns.iter().any(|it| it.matches(case)));
    ensure!(
        !cases.is_empty(),
        "no case has these values: each has at most two from different dimensions, or is fly or droplets with a fault and an application"
    );

    let comparison = Comparison::new(tree, &release)?;
    let mut results = Vec::from_iter(cases.iter().map(|case| (case, Runs::default())));
    for round in 0..RUNS {
        comparison.play_round(round, &mut results, &prices)?;
    }
    let worse = report::print(&results, &prices);
    println!(
        "\n{} cases, {worse} worse. Their logs are in {}",
        cases.len(),
        comparison.folder.display()
    );
    if worse > 0 {
        bail!("the tree is worse than the release: fix that, or write the price into {PRICES}");
    }
    Ok(())
}

impl Comparison {
    fn new(tree: Option<String>, release: &str) -> Result<Self> {
        let mut stamp = DefaultHasher::new();
        let code = [
            include_str!("boot.rs"),
            include_str!("case.rs"),
            include_str!("site.rs"),
        ];
        let fixture = release::text_of(&workspace::root().join("interop/fixtures").join(PROJECT))?;
        (code, fixture).hash(&mut stamp);

        eprintln!("compare: building both versions");
        // A branch moves, so nothing is kept under its name.
        let name = workspace::commit(release)?;
        let tree = match tree {
            Some(commit) => hex::old_release(PROJECT, &workspace::commit(&commit)?)?,
            None => hex::release(PROJECT)?,
        };
        Ok(Self {
            tree: Version {
                name: "tree".to_owned(),
                built: tree,
            },
            release: Version {
                built: hex::old_release(PROJECT, &name)?,
                name,
            },
            folder: otp::Release::default().folder().join("compared"),
            stamp: stamp.finish(),
        })
    }

    /// The first round plays each case, and a later one those that are still worse than their price.
    fn play_round(
        &self,
        round: usize,
        results: &mut [(&Case, Runs)],
        prices: &[Price],
    ) -> Result<()> {
        let mut jobs = Vec::new();
        for (case, runs) in results {
            let is_paid = |difference| prices.iter().any(|price| price.covers(case, difference));
            if round == 0 || !runs.differences().iter().all(is_paid) {
                jobs.push((*case, &self.tree, &mut runs.tree));
                jobs.push((*case, &self.release, &mut runs.release));
            }
        }
        if jobs.is_empty() {
            return Ok(());
        }
        eprintln!("compare: round {} has {} cases", round + 1, jobs.len() / 2);

        let jobs = Mutex::new(jobs);
        let next = || jobs.lock().expect("no job panics with the lock").pop();
        let work = || {
            while let Some((case, version, outcomes)) = next() {
                match self.outcome(case, version, round) {
                    Ok(outcome) => outcomes.push(outcome),
                    Err(error) => {
                        while next().is_some() {}
                        return Err(error);
                    }
                }
            }
            Ok(())
        };
        let count = JOBS_PER_CORE * thread::available_parallelism()?.get();
        thread::scope(|scope| {
            let workers = Vec::from_iter((0..count).map(|_| scope.spawn(work)));
            workers
                .into_iter()
                .try_for_each(|worker| worker.join().expect("no job panics"))
        })
    }

    fn outcome(&self, case: &Case, version: &Version, round: usize) -> Result<Outcome> {
        let folder = self.folder.join(case.name());
        fs::create_dir_all(&folder)?;
        let is_release = version.name == self.release.name;
        let kept = folder.join(format!("{}-{:x}.json", version.name, self.stamp));
        if is_release
            && round == 0
            && let Ok(bytes) = fs::read(&kept)
        {
            return serde_json::from_slice(&bytes)
                .with_context(|| format!("delete {}", kept.display()));
        }

        let peers = if case.has_old_peers {
            &self.release
        } else {
            version
        };
        let log = folder.join(format!("{}-{}.log", version.name, round + 1));
        let outcome = boot::play(case, &version.built, &peers.built, &log);
        let outcome = outcome.with_context(|| format!("see {}", log.display()))?;
        if is_release {
            fs::write(kept, serde_json::to_vec(&outcome)?)?;
        }
        Ok(outcome)
    }
}
