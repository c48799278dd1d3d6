//! Two nodes with one name.

use super::*;

const TURNS: &str =
    "0 a wait_pending b; 1 a link_up b; 5 c disconnect a; 5 a closed c; 900 a link_up c
    4000 a closed b; 4500 a link_up b";
const REPORT: &str = "two nodes have the name b: one at x, and one at y · b · rename one";
const CAUSE: &str = "! two nodes have the name b: one at x, and one at y, so 3 links fell";

/// The texts after `a` has reported the name in a record of this kind.
fn after_report(kind: Kind, prefix: &str, more: &str) -> Vec<String> {
    let records = format!("1500 a alarm duplicate_name b; {TURNS}; {more}");
    let mut records = parse(&records);
    records[0].1.event = kind;
    records[0].1.text = format!("{prefix}{REPORT}").into();
    texts(&records)
}

#[test]
fn links_that_fall_while_a_name_is_a_duplicate_are_one_incident() {
    let alarm = |more| after_report(Kind::Alarm, "alarm (duplicate_name): ", more);
    assert_eq!(
        alarm(""),
        [format!("{CAUSE}; no end is recorded · rename one")]
    );

    let ended = format!("{CAUSE}; whole again after 5 s");
    let crash =
        "! b closed its connections to a and c: it crashed, was stopped or disconnected; not back";
    assert_eq!(
        alarm("30000 a alarm_over duplicate_name b; 40000 a closed b; 40001 c closed b"),
        [ended.as_str(), crash]
    );
    assert_eq!(
        alarm("30000 a agent_started; 40000 a closed b; 40001 c closed b"),
        [ended.as_str(), "the agent of a started", crash]
    );
}

#[test]
fn log_lines_of_an_older_agent_name_the_duplicate_too() {
    let over = "30000 a log two+nodes+no+longer+answer+with+this+name+·+b";
    assert_eq!(
        after_report(Kind::Log, "", over),
        [format!("{CAUSE}; whole again after 5 s")]
    );
}
