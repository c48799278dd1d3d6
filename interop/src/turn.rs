//! Limits how many BEAMs start at once, across all running test programs.
//!
//! A BEAM needs seconds of processor time to start. If twenty start at once on two cores, none is
//! up for twenty seconds, and tests time out. With turns each one starts quickly, and the last one
//! is up no later.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use crate::workspace;

/// How often a waiting test checks for a free slot.
const STEP: Duration = Duration::from_millis(20);

/// Permission to start BEAMs, held until it is dropped. The kernel releases it if the test is
/// killed.
#[derive(Debug)]
pub struct Turn {
    _places: Vec<File>,
}

impl Turn {
    /// Waits for permission to start this many BEAMs at once. There is one slot per core. A larger
    /// group takes all slots.
    ///
    /// # Errors When the files of the slots cannot be opened or locked.
    pub fn of(count: usize) -> Result<Self> {
        Self::in_queue("turns", count)
    }

    /// A turn for one bare `erl`, which needs a fifth of a release's time. It has a queue of its
    /// own: behind fleets of releases a node that a test restarts would be away for so long that
    /// its agent warns.
    ///
    /// # Errors
    /// As [`Turn::of`].
    pub fn of_erl() -> Result<Self> {
        Self::in_queue("erl_turns", 1)
    }

    fn in_queue(name: &str, count: usize) -> Result<Self> {
        let cores = thread::available_parallelism().map_or(2, usize::from);
        Self::among(
            &workspace::target().join("interop").join(name),
            cores,
            count,
        )
    }

    fn among(folder: &Path, places: usize, count: usize) -> Result<Self> {
        let wanted = count.clamp(1, places);
        fs::create_dir_all(folder)?;
        // Only one test takes slots at a time. That prevents deadlock, and keeps large groups from
        // starving.
        let gate = File::create(folder.join("gate"))?;
        flock(&gate, FlockOperation::LockExclusive)?;
        let mut taken: BTreeMap<usize, File> = BTreeMap::new();
        loop {
            for n in 0..places {
                if taken.len() < wanted && !taken.contains_key(&n) {
                    let place = free(&folder.join(n.to_string()))?;
                    taken.extend(place.map(|file| (n, file)));
                }
            }
            if taken.len() == wanted {
                let places = taken.into_values().collect();
                return Ok(Self { _places: places });
            }
            thread::sleep(STEP);
        }
    }
}

/// Locks the file of a slot, unless another test holds it.
fn free(path: &Path) -> Result<Option<File>> {
    let file = File::create(path).with_context(|| path.display().to_string())?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(Errno::WOULDBLOCK) => Ok(None),
        Err(why) => Err(io::Error::from(why)).with_context(|| path.display().to_string()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{self, RecvTimeoutError};

    use super::*;

    #[test]
    fn large_group_waits_until_all_slots_are_free() {
        let dir = tempfile::tempdir().expect("a folder");
        let one = Turn::among(dir.path(), 2, 1).expect("a place");
        let other = Turn::among(dir.path(), 2, 1).expect("another place");
        let (send, taken) = mpsc::channel();
        let folder = dir.path().to_owned();
        let group = thread::spawn(move || {
            let turn = Turn::among(&folder, 2, 5);
            send.send(()).expect("the test waits");
            turn
        });
        for turn in [one, other] {
            let early = taken.recv_timeout(STEP * 5);
            assert_eq!(early, Err(RecvTimeoutError::Timeout));
            drop(turn);
        }
        let group = group.join().expect("no panic").expect("both places");
        assert_eq!(group._places.len(), 2);
        assert!(free(&dir.path().join("0")).expect("a file").is_none());
    }
}
