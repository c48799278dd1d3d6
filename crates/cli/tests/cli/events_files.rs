//! The files of events that released agents wrote still open, and tell the same incidents.
//!
//! Each folder in `events_files/` has the unedited files of three agents of that commit. They ran in
//! network namespaces beside OTP 28, with the strategy `file` and a tick time of 16 s. Node 1 had
//! `run`, and the others `exec`. The faults were, in this order:
//!
//! - a rolling restart of all nodes, `halt(3)` on node 2, and SIGKILL for node 1
//! - a missing list, SIGSTOP for node 3, and a firewall between nodes 1 and 2
//! - a pulled cable on host 3, under `dead_after = "4s"` where the agent has that key
//! - a listed node 4 with another cookie, and a graceful shutdown of all nodes
//!
//! `incidents.txt` and `incidents.jsonl` are the incidents that these files must tell.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{free_port, stdout, trunkline};

#[test]
fn files_of_151bda70_open_whole_and_tell_the_same_incidents() {
    open("151bda70");
}

#[test]
fn files_of_ef7c4025_open_whole_and_tell_the_same_incidents() {
    open("ef7c4025");
}

#[test]
fn files_of_893593d6_open_whole_and_tell_the_same_incidents() {
    open("893593d6");
}

#[test]
fn files_of_871d77f8_open_whole_and_tell_the_same_incidents() {
    open("871d77f8");
}

fn open(commit: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folder = folder.join("tests/cli/events_files").join(commit);
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let home = tempfile::tempdir().unwrap();
    let events = |flags: &str| {
        // No node has this short name, so the command reads the files of all three hosts.
        let mut command = trunkline(&format!("events recorded --since 100y {flags}"));
        command
            .env("XDG_RUNTIME_DIR", home.path())
            .env("STATE_DIRECTORY", home.path())
            .env("ERL_EPMD_PORT", free_port().to_string());
        stdout(&mut command)
    };
    let list = |flags: &str, key: &str| {
        let json: Value = serde_json::from_str(&events(flags)).unwrap();
        json[key].as_array().unwrap().clone()
    };
    let parse = |line: &str| serde_json::from_str::<Value>(line).unwrap();

    let mut written = Vec::new();
    for node in (1..=3).map(|n| format!("recorded@10.0.0.{n}")) {
        let name = format!("events-{node}.jsonl");
        let text = read(&name);
        let records = text.lines().skip(1).map(parse);
        written.extend(records.map(|it| (it["at_ms"].as_u64(), node.clone())));
        fs::write(home.path().join(name), text).unwrap();
    }
    let key = |it: Value| (it["at_ms"].as_u64(), it["node"].as_str().unwrap().into());
    let mut shown = Vec::from_iter(list("--raw --json", "events").into_iter().map(key));
    written.sort();
    shown.sort();
    assert_eq!(shown, written);

    // The notes below the incidents depend on today's date and on the folder.
    let text = events("");
    let (incidents, _) = text.split_once("no records before ").expect(&text);
    assert_eq!(incidents, read("incidents.txt"));

    let expected = Vec::from_iter(read("incidents.jsonl").lines().map(parse));
    let incidents = list("--json", "incidents");
    assert_eq!(incidents.len(), expected.len());
    for (incident, expected) in incidents.iter().zip(&expected) {
        assert_eq!(incident, expected);
    }
}
