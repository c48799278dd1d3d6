//! A firewall separates b and c, and c joins a and b. The recorded scenarios are from three nodes.

use super::{check, check_from, parse, texts};

const DROPPED: &str = "16206 c link_up a; 16210 a link_up c; 21190 c log SILENT b
    23447 a closed b; 23447 b disconnect a; 25478 a log BROKEN; 25498 b log BROKEN
    26825 c log BROKEN; 35499 b log KEPT_OUT";
const OPENED: &str = "51822 b log REPAIRED; 51838 b log BROKEN; 51893 a link_up b
    51893 c link_up b; 51899 b link_up c; 51900 b log REPAIRED; 51904 c log REPAIRED
    51908 b link_up a; 51916 a log REPAIRED";
const REJECTED: &str = "16165 a link_up c; 16172 c link_up a; 16400 b disconnect a
    16404 a closed b; 16732 b log BROKEN; 16931 a log BROKEN; 24994 c log BROKEN
    26733 b log KEPT_OUT; 42489 b log REFUSED c";
const JOIN: &str = "a and c connected";

/// Puts in the lines of the log, with shorter fixes.
fn logged(records: &str) -> String {
    let lines = [
        (
            "BROKEN",
            "b and c can't connect, so the nodes can't all be in one cluster · a · open it",
        ),
        ("REPAIRED", "b and c can connect again · a"),
        (
            "SILENT",
            "cannot connect (epmd_unreachable): epmd at 10.0.9.2:4369 does not answer · b · check it",
        ),
        (
            "KEPT_OUT",
            "cannot connect (kept_out): this node is alone, gets no broadcasts and runs its own singletons: b and c can't connect · a · repair it",
        ),
        (
            "REFUSED",
            "cannot connect (epmd_unreachable): epmd at 10.0.9.3:4369 refuses the connection · c · open it",
        ),
    ];
    lines
        .into_iter()
        .fold(records.to_owned(), |text, (name, line)| {
            text.replace(name, &line.replace(' ', "+"))
        })
}

fn incident(effect: &str) -> String {
    format!("! b and c can't connect, so {effect} · open it")
}

#[test]
fn recorded_firewall_at_a_join_is_one_incident_on_both_sides() {
    let fell = incident("1 link fell; 1 link is not back");
    let cut = incident("`global` cut 1 link; 1 link is not back");
    for records in [DROPPED, REJECTED].map(logged) {
        check_from("ac", &records, &[JOIN, &fell]);
        check_from("b", &records, &[&cut]);
    }
}

#[test]
fn recorded_repair_ends_the_incident() {
    let whole = "! b and c can't connect, so `global` cut 1 link; whole again after 28 s";
    check(&logged(&format!("{DROPPED}; {OPENED}")), &[JOIN, whole]);
}

#[test]
fn cuts_that_the_application_undoes_are_one_incident() {
    let records = "0 b disconnect a; 100 b link_up a; 3000 b log BROKEN
        7100 b disconnect a; 7200 b link_up a";
    let cuts = incident("`global` cut 2 links; no repair is recorded");
    check(&logged(records), &[&cuts]);

    let told = texts(&parse(&logged(&format!("{records}; 3600000 b link_up c"))));
    assert!(
        told[0].ends_with("2 links; whole again after 1 h"),
        "{told:?}"
    );
}

#[test]
fn cut_after_a_refused_cookie_blames_no_crash_or_firewall() {
    let line =
        "a join is held back: b and c have different cookies for each other · a · align them";
    let records = format!("0 a closed c; 2000 a log {}", line.replace(' ', "+"));
    let told = texts(&parse(&records)).join("\n");
    assert!(
        told.contains("b and c can't connect, so 1 link fell"),
        "{told}"
    );
    assert!(told.contains("different cookies"), "{told}");
    assert!(!told.contains("firewall"), "{told}");
}

#[test]
fn broken_path_hides_no_other_cause() {
    for (records, cause) in [
        ("0 a closed d", "d crashed"),
        ("0 a closed d; 0 b closed d", "d closed its connections"),
        ("0 a closed b; 0 b crashed", "b crashed: it ended"),
        ("0 a closed b planned", "b stopped in order"),
        ("0 a timeout b", "a heard nothing from b"),
        ("0 b disconnect c", "b disconnected from c"),
        (
            "0 a closed b; 5000 a closed c; 9000 b log BROKEN",
            "c crashed",
        ),
        (
            "0 a closed b; 5000 b log cannot+connect+(cookie_mismatch)+·+c",
            "cookie_mismatch",
        ),
    ] {
        let told = texts(&parse(&logged(&format!("{records}; 2000 a log BROKEN"))));
        assert!(told.iter().any(|it| it.contains(cause)), "{told:?}");
    }
}
