//! `cargo xtask stress FILTER`: runs tests of `interop/` many times, and prints how often each
//! failed. Nextest's own repetition never runs one test twice at once.

use std::path::PathBuf;
use std::process::{self, Command, Stdio};
use std::sync::Mutex;
use std::{fs, thread};

use anyhow::{Context, Result, bail, ensure};

use crate::run::{output, root};
use crate::{pauses, setup, test, test_runner};

const USAGE: &str = "usage: cargo xtask stress FILTER… [--runs N] [--jobs N] [--pause] [--ignored]";

#[derive(Debug, PartialEq, Eq)]
struct Options {
    /// Without any, all that are programs of `interop/tests/`.
    topics: Vec<String>,
    /// A test's name has one of these parts. Without any, all tests of the topics run.
    names: Vec<String>,
    runs: usize,
    jobs: usize,
    pause: bool,
    ignored: bool,
}

struct Test {
    program: PathBuf,
    name: String,
    outcomes: Mutex<Vec<Outcome>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    /// It failed while its agents were being paused. That doesn't count.
    Disturbed,
}

pub(crate) fn run(args: &[String]) -> Result<()> {
    let options = Options::parse(args)?;
    test::require_root()?;
    setup::install(None)?;
    test::build()?;

    let (chosen, alone) = ("package(trunkline-interop)", run_alone()?);
    let together = list(&format!("{chosen} and not ({alone})"), &options)?;
    let alone = list(&format!("{chosen} and ({alone})"), &options)?;
    let tests = Vec::from_iter(together.iter().chain(&alone));
    ensure!(!tests.is_empty(), "no test matches {:?}", options.names);
    repeat(&together, options.jobs, &options)?;
    repeat(&alone, 1, &options)?;

    for test in &tests {
        let (failed, runs) = (test.count(Outcome::Failed), options.runs);
        print!("{failed:>4} of {runs} failed  {}", test.name);
        match test.count(Outcome::Disturbed) {
            0 => println!(),
            more => println!(" ({more} more during pauses)"),
        }
    }
    let failed: usize = tests.iter().map(|it| it.count(Outcome::Failed)).sum();
    let runs = tests.len() * options.runs;
    ensure!(failed == 0, "{failed} of {runs} runs failed");
    Ok(())
}

impl Options {
    fn parse(args: &[String]) -> Result<Self> {
        let mut options = Self {
            topics: Vec::new(),
            names: Vec::new(),
            runs: 50,
            jobs: 5,
            pause: false,
            ignored: false,
        };
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let mut number = || {
                let number = args.next().and_then(|it| it.parse().ok());
                let number = number.filter(|it| *it > 0);
                number.with_context(|| format!("{arg} takes a number above 0"))
            };
            match arg.as_str() {
                "--runs" => options.runs = number()?,
                "--jobs" => options.jobs = number()?,
                "--pause" => options.pause = true,
                "--ignored" => options.ignored = true,
                _ if arg.starts_with('-') => bail!("unknown option {arg}; {USAGE}"),
                _ if test::programs().any(|it| it == arg) => options.topics.push(arg.clone()),
                _ => options.names.push(arg.clone()),
            }
        }

        if options.topics.is_empty() {
            ensure!(!options.names.is_empty(), USAGE);
            options.topics = test::programs().map(str::to_owned).collect();
        }
        Ok(options)
    }
}

/// The filterset of the tests that `cargo xtask test` runs without others beside them.
fn run_alone() -> Result<String> {
    let config = fs::read_to_string(root().join(".config/nextest.toml"))?;
    let overrides = config.split("[[");
    let overrides = overrides.filter(|it| it.contains("threads-required"));
    let filters = overrides.flat_map(str::lines);
    let filters = filters.filter_map(|line| line.strip_prefix("filter = '")?.strip_suffix('\''));
    Ok(Vec::from_iter(filters).join(" or "))
}

fn list(filterset: &str, options: &Options) -> Result<Vec<Test>> {
    let mut list = test::nextest("list");
    list.args(["--message-format", "json", "--filterset", filterset]);
    list.args(options.ignored.then_some("--run-ignored=all"));
    list.args(options.topics.iter().flat_map(|topic| ["--test", topic]));
    list.args(&options.names);
    let listed: serde_json::Value = output(list.stderr(Stdio::inherit()))?.parse()?;

    let mut tests = Vec::new();
    for (_, suite) in listed["rust-suites"].as_object().into_iter().flatten() {
        let program = suite["binary-path"].as_str().context("no binary-path")?;
        let cases = suite["testcases"].as_object().into_iter().flatten();
        let cases = cases.filter(|(_, case)| case["filter-match"]["status"] == "matches");
        tests.extend(cases.map(|(name, _)| Test {
            program: program.into(),
            name: name.clone(),
            outcomes: Mutex::default(),
        }));
    }
    Ok(tests)
}

/// Runs the tests round after round, `jobs` at a time.
fn repeat(tests: &[Test], jobs: usize, options: &Options) -> Result<()> {
    let queue = Mutex::new((0..options.runs).flat_map(|_| tests));
    let next = || queue.lock().expect("no job panics").next();
    let job = || std::iter::from_fn(next).try_for_each(|test| test.run(options.pause));
    thread::scope(|scope| {
        let jobs = Vec::from_iter((0..jobs).map(|_| scope.spawn(job)));
        jobs.into_iter()
            .try_for_each(|job| job.join().expect("no job panics"))
    })
}

impl Test {
    fn run(&self, pause: bool) -> Result<()> {
        // A pipe would also wait for a process that the test has leaked.
        let log = tempfile::NamedTempFile::new()?;
        let mut runner = Command::new(test_runner::program());
        test::set_variables(&mut runner)
            .arg(test_runner::VERB)
            .arg(&self.program)
            .args(["--exact", &self.name, "--include-ignored", "--nocapture"])
            .current_dir(root().join("interop"))
            // The tests of one run share their builds.
            .env("NEXTEST_RUN_ID", format!("stress-{}", process::id()))
            .envs(pause.then_some((pauses::SETTING, "true")))
            .stdin(Stdio::null())
            .stdout(log.as_file().try_clone()?)
            .stderr(log.as_file().try_clone()?);
        let mut runner = runner.spawn()?;
        let folder = test_runner::folder(runner.id());

        let outcome = match runner.wait()?.success() {
            true => Outcome::Passed,
            false if pause && !pauses::have_ended(&folder) => Outcome::Disturbed,
            false => Outcome::Failed,
        };
        if outcome == Outcome::Passed {
            eprintln!("{outcome:?}: {}", self.name);
        } else {
            let kept = folder.join("test.log");
            fs::copy(log.path(), &kept)?;
            eprintln!("{outcome:?}: {} · {}", self.name, kept.display());
        }
        self.outcomes.lock().expect("no job panics").push(outcome);
        Ok(())
    }

    fn count(&self, outcome: Outcome) -> usize {
        let outcomes = self.outcomes.lock().expect("no job panics");
        outcomes.iter().filter(|it| **it == outcome).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Options> {
        Options::parse(&Vec::from_iter(line.split(' ').map(str::to_owned)))
    }

    #[test]
    fn filter_is_a_topic_or_a_part_of_a_name() {
        let options = parse("verbs --runs 3 wrong_names:: --pause").unwrap();
        assert_eq!((options.runs, options.jobs, options.pause), (3, 5, true));
        assert_eq!(
            [options.topics, options.names],
            [["verbs"], ["wrong_names::"]]
        );
        assert!(parse("wrong_names::").unwrap().topics.len() > 1);
        for wrong in ["--pause", "verbs --runs 0", "verbs --jobs", "verbs -x"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn tests_that_run_alone_come_from_the_configuration_of_nextest() {
        let alone = run_alone().unwrap();
        assert!(alone.contains("crowd_of_dead::") && !alone.contains("all()"));
    }
}
