//! A run fails when its misses differ from the known ones.

use std::process::Command;

use trunkline_sim::{KNOWN, Known, Rule, Subject, Verdict};

const SEED: Subject = Subject::Seed(7);
const MISS: &str = "keeps 2 peers out";
const LIST: &[Known] = &[Known {
    subject: SEED,
    rules: &[Rule::Auto],
    miss: "peers out",
    ceiling: Some(2.0),
    reason: "rare",
}];

/// Runs the simulator, checks its exit code, and returns what it printed.
#[track_caller]
fn run(args: &str, code: i32) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_trunkline-sim"));
    let output = command.args(args.split(' ')).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(code), "{args}: {text}");
    text
}

#[test]
fn entry_excuses_only_its_subject_rule_and_message() {
    let new = [Verdict::New(MISS)];
    assert_eq!(Subject::Seed(8).judge(Rule::Auto, &[MISS], LIST), new);
    assert_eq!(Subject::Case(7).judge(Rule::Auto, &[MISS], LIST), new);
    assert_eq!(SEED.judge(Rule::Tested, &[MISS], LIST), new);
    assert_eq!(
        SEED.judge(Rule::Auto, &[MISS, "panicked"], LIST),
        [Verdict::Known(MISS, "rare"), Verdict::New("panicked")]
    );
}

#[test]
fn known_miss_that_is_gone_fails() {
    let verdicts = SEED.judge(Rule::Auto, &[""; 0], LIST);
    assert_eq!(verdicts, [Verdict::Gone("peers out")]);
    assert!(verdicts[0].fails());
}

#[test]
fn known_seeds_miss_as_listed() {
    for known in KNOWN {
        if let Subject::Seed(seed) = known.subject {
            assert!(run(&format!("--seed {seed}"), 0).contains(known.reason));
        }
    }
}

/// Agents that only redial drop no dead host.
#[test]
fn new_miss_fails_the_run() {
    let text = run("--seeds 2 --only cases --rule redial", 1);
    assert!(text.contains("Row(DeadHost, Api) NEW: names"), "{text}");
}

#[test]
fn partial_run_passes_without_the_known_seeds() {
    run("--seeds 2 --only scenarios", 0);
}

#[test]
fn miss_above_its_ceiling_is_new() {
    let worse = "keeps 3 peers out";
    assert_eq!(
        SEED.judge(Rule::Auto, &[worse], LIST),
        [Verdict::New(worse)]
    );
}
