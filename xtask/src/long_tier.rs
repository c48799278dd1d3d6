//! `cargo xtask test --all [PART…]`: every test, with a new seed. It includes those that take too
//! long for each change.

use std::env;
use std::hash::{BuildHasher as _, RandomState};

use anyhow::{Result, bail};

use crate::run::{cargo, shown};

/// The name of a part, its variables, and its arguments for cargo.
type Step = (
    &'static str,
    &'static [(&'static str, &'static str)],
    &'static str,
);

/// `.ci/run` has the first two parts, with a fixed seed and fewer cases.
#[rustfmt::skip]
const STEPS: &[Step] = &[
    ("crates", &[], "test --no-fail-fast"),
    ("topics", &[], "xtask test"),
    ("repeats", &[], "xtask test fleet --run-ignored only -- --skip day::hundred"),
    ("repeats", &[], "xtask test verbs --run-ignored only"),
    ("repeats", &[], "xtask test strategies --run-ignored only"),
    ("repeats", &[], "xtask test packaging --run-ignored only"),
    ("compare", &[], "xtask compare"),
    ("days", &[], "xtask test fleet --run-ignored only day::hundred"),
    ("dist", &[("REAL_DIST", "1")], "xtask test packaging"),
    ("dist", &[], "xtask test agent --run-ignored only"),
    ("platforms", &[], "xtask platforms"),
    ("sim", &[], "xtask sim"),
    ("soak", &[("SOAK_SECONDS", "3600")], "xtask test soak --no-capture"),
    ("quiet", &[("QUIET_SECONDS", "600")], "xtask test fleet planned::"),
    ("cookies", &[("ALL_ORDERS", "1")], "xtask test fleet new_cookie::"),
    ("clouds", &[], "xtask clouds"),
];

/// Runs these parts, or all. A failure doesn't stop the following parts.
pub(crate) fn run(parts: &[String]) -> Result<()> {
    let steps = steps(parts)?;
    let random = || (RandomState::new().hash_one(()) >> 32).to_string();
    let seed = env::var("TEST_SEED").unwrap_or_else(|_| random());
    eprintln!("xtask: TEST_SEED={seed}");
    let mut failed = Vec::new();
    for (part, variables, args) in steps {
        let mut step = cargo();
        step.args(args.split(' ')).envs(variables.iter().copied());
        step.env("TEST_SEED", &seed).env("PROPTEST_RNG_SEED", &seed);
        step.env("NEXTEST_PROFILE", "long").env("ALL_CASES", "1");
        if let Err(error) = shown(&mut step) {
            eprintln!("xtask: {error:#}");
            failed.push(*part);
        }
    }
    failed.dedup();
    if !failed.is_empty() {
        let failed = failed.join(" ");
        bail!("failed; to repeat it: TEST_SEED={seed} cargo xtask test --all {failed}");
    }
    Ok(())
}

fn steps(parts: &[String]) -> Result<Vec<&'static Step>> {
    let names = names();
    if let Some(unknown) = parts.iter().find(|it| !names.contains(&it.as_str())) {
        bail!("unknown part {unknown:?}; expected {}", names.join(", "));
    }
    let wanted = |(part, ..): &&Step| parts.is_empty() || parts.iter().any(|it| it == part);
    Ok(STEPS.iter().filter(wanted).collect())
}

fn names() -> Vec<&'static str> {
    let mut names: Vec<_> = STEPS.iter().map(|(part, ..)| *part).collect();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::run::root;

    #[test]
    fn part_selects_its_steps_and_an_unknown_one_is_refused() {
        assert_eq!(steps(&[]).unwrap().len(), STEPS.len());
        let dist = steps(&["dist".to_owned()]).unwrap();
        assert!(matches!(dist[..], [("dist", ..), ("dist", ..)]), "{dist:?}");
        let error = steps(&["fleet".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("expected crates, topics"), "{error}");
    }

    #[test]
    fn nightly_workflow_and_the_guide_name_every_part() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        let matrix = format!("part: [{}]", names().join(", "));
        assert!(
            read(".github/workflows/long.yml").contains(&matrix),
            "{matrix}"
        );
        let guide = read("CONTRIBUTING.md");
        for part in names() {
            assert!(guide.contains(&format!("| `{part}` |")), "{part}");
        }
    }
}
