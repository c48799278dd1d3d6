//! Stops the agents of one test at random, as an overloaded host does. That widens their races.
//!
//! Pauses go on while the test's folder has the file `pauses`. A wait that runs out removes it, and
//! restores it if the state then becomes right (`interop/src/wait.rs`).

use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::process::Child;
use std::time::Duration;
use std::{fs, thread};

use anyhow::Result;
use rustix::process::{Pid, Signal, kill_process};

/// The variable that asks the test runner for pauses.
pub(crate) const SETTING: &str = "INTEROP_PAUSES";

const FILE: &str = "pauses";

/// The longest pause, and the longest time between two.
const LONGEST_MS: u64 = 2000;
const BETWEEN_MS: u64 = 500;

/// Pauses some of the agents that `test` has started, again and again, until it ends.
pub(crate) fn until_end(test: &mut Child, folder: &Path) -> Result<()> {
    fs::write(folder.join(FILE), "")?;
    while test.try_wait()?.is_none() {
        thread::sleep(Duration::from_millis(below(BETWEEN_MS)));
        if have_ended(folder) {
            continue;
        }
        let mut agents = descendants(test.id().cast_signed());
        agents.retain(|pid| is_running_agent(*pid) && below(3) > 0);
        thread::scope(|scope| {
            for agent in agents.into_iter().filter_map(Pid::from_raw) {
                scope.spawn(move || pause(agent));
            }
        });
    }
    Ok(())
}

/// Whether a wait has ended the pauses, and has not seen the right state since.
pub(crate) fn have_ended(folder: &Path) -> bool {
    !folder.join(FILE).exists()
}

/// The agent may end at any time, so a failed signal is no error.
fn pause(agent: Pid) {
    if kill_process(agent, Signal::STOP).is_ok() {
        thread::sleep(Duration::from_millis(below(LONGEST_MS)));
        kill_process(agent, Signal::CONT).ok();
    }
}

fn descendants(ancestor: i32) -> Vec<i32> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let parent = |pid: &i32| status(*pid, "PPid:")?.parse().ok();
    pids.filter(|pid| std::iter::successors(parent(pid), parent).any(|it| it == ancestor))
        .collect()
}

/// An agent that the test itself has stopped must stay so.
fn is_running_agent(pid: i32) -> bool {
    let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let is_verb = |word| matches!(word, "run" | "exec" | "elixir-port");
    status(pid, "Name:").is_some_and(|name| name == "trunkline")
        && status(pid, "State:").is_some_and(|state| !state.starts_with('T'))
        && line.split('\0').any(is_verb)
}

fn status(pid: i32, key: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(key))?;
    Some(value.trim().to_owned())
}

/// A seed would repeat nothing here, because the scheduler decides what a pause meets.
fn below(limit: u64) -> u64 {
    RandomState::new().hash_one(()) % limit
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_processes_below_the_test_are_found() {
        let mut test = Command::new("sh");
        test.args(["-c", "sh -c 'echo $$; read line'; true"]);
        test.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut test = test.spawn().unwrap();
        let line = BufReader::new(test.stdout.take().unwrap()).lines().next();
        let inner: i32 = line.unwrap().unwrap().parse().unwrap();

        assert_eq!(descendants(test.id().cast_signed()), [inner]);
        assert!(!is_running_agent(inner));
        test.wait().unwrap();
    }
}
