//! Waiting for a condition, with a deadline. A wait that runs out shows what its last look saw.

use std::cell::RefCell;
use std::fmt::{Debug, Display};
use std::fs;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::folder;

/// The shortest polling interval. Tests measure how long a change takes.
const STEP: Duration = Duration::from_millis(20);

/// The shortest one in a long wait.
const LATE_STEP: Duration = Duration::from_millis(100);

/// The longest one, after a look that has run a command.
const LONG_STEP: Duration = Duration::from_millis(500);

/// How long a state has to become right when the pauses of `cargo xtask stress --pause` have ended.
const AFTER_PAUSES: Duration = Duration::from_secs(20);

thread_local! {
    /// What the running look has seen, if it is the last one of its wait.
    static SEEN: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Polls `look` until it gives a value.
///
/// # Panics
/// When `limit` passes without a value, with `what` and all that the last look [`saw`].
#[track_caller]
pub fn until<T>(what: impl Display, limit: Duration, look: impl FnMut() -> Option<T>) -> T {
    match poll(limit, look) {
        Ok(value) => value,
        Err(seen) => panic!("waited {limit:?} in vain for: {what}{seen}"),
    }
}

/// As [`until`], without blocking the runtime's other tasks.
///
/// # Panics
/// As [`until`].
pub async fn until_async(what: impl Display, limit: Duration, mut holds: impl FnMut() -> bool) {
    let mut wait = Wait::new(limit);
    loop {
        match wait.look(|| holds().then_some(())) {
            ControlFlow::Break(Ok(())) => return,
            ControlFlow::Break(Err(seen)) => panic!("waited {limit:?} in vain for: {what}{seen}"),
            ControlFlow::Continue(()) => tokio::time::sleep(STEP).await,
        }
    }
}

/// Polls `look` until it gives a value; `None` when `limit` is over. A test's output then has what
/// the last look [`saw`].
#[track_caller]
pub fn within<T>(limit: Duration, look: impl FnMut() -> Option<T>) -> Option<T> {
    let result = poll(limit, look);
    if let (Err(seen), Some(_)) = (&result, folder::of_test()) {
        let place = std::panic::Location::caller();
        eprintln!("the wait of {limit:?} at {place} ran out{seen}");
    }
    result.ok()
}

/// Notes what a look has found. The laboratory does so for each answer of a node, each command's
/// output and each log that it reads.
pub fn saw(what: impl Display) {
    SEEN.with_borrow_mut(|seen| {
        if let Some(seen) = seen {
            *seen += &format!("\nits last look saw: {what}");
        }
    });
}

/// Returns `value`, which a look [`saw`] in another way.
pub fn seen<T: Debug>(value: T) -> T {
    saw(format_args!("{value:?}"));
    value
}

fn poll<T>(limit: Duration, mut look: impl FnMut() -> Option<T>) -> Result<T, String> {
    let (mut wait, begun) = (Wait::new(limit), Instant::now());
    loop {
        let looked = Instant::now();
        if let ControlFlow::Break(result) = wait.look(&mut look) {
            return result;
        }
        std::thread::sleep(interval(looked.elapsed(), begun.elapsed()));
    }
}

/// Looks cost CPU time, most of all those that run a command. So the pauses grow, but they add at
/// most a twentieth to the time that the test has `waited`.
fn interval(look: Duration, waited: Duration) -> Duration {
    (look * 9)
        .clamp(LATE_STEP, LONG_STEP)
        .min(waited / 20)
        .max(STEP)
}

struct Wait {
    end: Instant,
    /// The file that allows pauses, after this wait has removed it (`xtask/src/pauses.rs`).
    pauses: Option<PathBuf>,
}

impl Wait {
    fn new(limit: Duration) -> Self {
        let end = Instant::now() + limit;
        Self { end, pauses: None }
    }

    /// Ends with the value, or with what the first look after the deadline saw.
    fn look<T>(&mut self, look: impl FnOnce() -> Option<T>) -> ControlFlow<Result<T, String>> {
        let is_last = Instant::now() >= self.end && !self.end_pauses();
        let outer = SEEN.replace(is_last.then(String::new));
        let value = look();
        match (value, SEEN.replace(outer)) {
            (Some(value), _) => {
                if let Some(file) = &self.pauses {
                    fs::write(file, "").expect("the test's folder is writable");
                }
                ControlFlow::Break(Ok(value))
            }
            (None, Some(seen)) => ControlFlow::Break(Err(seen)),
            (None, None) => ControlFlow::Continue(()),
        }
    }

    /// If the agents are being paused, stops that and extends the wait.
    fn end_pauses(&mut self) -> bool {
        let file = folder::of_test().map(|folder| folder.join("pauses"));
        let Some(file) = file.filter(|file| fs::remove_file(file).is_ok()) else {
            return false;
        };
        (self.end, self.pauses) = (Instant::now() + AFTER_PAUSES, Some(file));
        true
    }
}

/// Polls `look` for the whole of `span`, to show that something does *not* happen.
///
/// # Panics When `look` reports a problem.
pub fn stays(what: impl Display, span: Duration, mut look: impl FnMut() -> Result<(), String>) {
    let start = Instant::now();
    while start.elapsed() < span {
        let looked = Instant::now();
        if let Err(complaint) = look() {
            panic!(
                "{what} lasted {:?} of {span:?}: {complaint}",
                start.elapsed()
            );
        }
        std::thread::sleep(interval(looked.elapsed(), start.elapsed()));
    }
}

/// Prints how long a test took when it is dropped, even if the test's output is captured.
#[derive(Debug)]
pub struct Took {
    what: String,
    start: Instant,
}

impl Took {
    /// Starts the clock.
    pub fn new(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            start: Instant::now(),
        }
    }
}

impl Drop for Took {
    fn drop(&mut self) {
        // Bypasses the capture of test output. A closed stream is not an error.
        let (what, took) = (&self.what, self.start.elapsed().as_secs_f32());
        writeln!(std::io::stderr(), "{what}: {took:.1} s").ok();
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::process::run;

    #[test]
    fn wait_that_runs_out_shows_only_its_last_look() {
        let mut looks = 0;
        let result = poll(STEP * 3, || {
            looks += 1;
            let script = format!("echo look {looks}; exit 3");
            run(Command::new("sh").args(["-c", &script])).ok()
        });
        let last = format!("\nits last look saw: exit status: 3: look {looks}\n");
        assert_eq!(result, Err(last));
    }
}
