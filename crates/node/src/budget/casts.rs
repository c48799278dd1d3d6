//! The memory of the casts that wait or run.
//!
//! A cast counts on its sender's account, as a message does. So while a function finishes casts,
//! their sender is throttled, and none is lost.
//!
//! A function is stuck when it has finished none for [`STUCK_AFTER`]. Throttling would then never
//! end, and `global` would wait behind the casts. So once the memory is used up, further casts of
//! that function are dropped, and those that it holds stop throttling their sender.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;
use trunkline_etf::Atom;

use super::{Account, Budget, Charge};
use crate::lock::lock;

/// The default timeout of a call.
pub(crate) const STUCK_AFTER: Duration = Duration::from_secs(5);

/// A sender whose casts hold less than the limit divided by this loses none. With the default limit
/// that is 16 MiB, or about 2,700 small casts.
const LITTLE: usize = 64;

/// The module and the name of a function, and its arity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Function(pub(crate) [Atom; 2], pub(crate) usize);

/// The functions that have casts.
#[derive(Debug, Default)]
pub(super) struct Backlogs(Mutex<HashMap<Function, Backlog>>);

#[derive(Debug)]
struct Backlog {
    bytes: usize,
    /// When a cast last finished, or the first one arrived.
    progress: Instant,
    /// By sender, since half of the memory was last free.
    dropped: BTreeMap<Atom, u64>,
}

/// Counts a cast until it has finished.
#[derive(Debug)]
pub(crate) struct Cast {
    function: Function,
    charge: Charge,
}

impl Backlog {
    fn is_stuck(&self) -> bool {
        self.progress.elapsed() >= STUCK_AFTER
    }
}

impl Account {
    /// The error is the number of casts that this node has lost there, with this one.
    pub(crate) fn admit_cast(
        self: &Arc<Self>,
        function: &Function,
        size: usize,
    ) -> Result<Cast, u64> {
        let budget = &self.budget;
        let mut backlogs = lock(&budget.backlogs.0);
        let backlog = backlogs.entry(function.clone()).or_insert_with(|| Backlog {
            bytes: 0,
            progress: Instant::now(),
            dropped: BTreeMap::new(),
        });

        let is_full = budget.used().saturating_add(size) > budget.limit;
        let has_little = self.casts.load(Relaxed) <= budget.limit / LITTLE;
        if is_full && !has_little && backlog.is_stuck() {
            let dropped = backlog.dropped.entry(self.node.clone()).or_default();
            *dropped += 1;
            return Err(*dropped);
        }

        backlog.bytes += size;
        self.casts.fetch_add(size, Relaxed);
        self.new_casts.fetch_add(size, Relaxed);
        Ok(Cast {
            function: function.clone(),
            charge: self.charge(size),
        })
    }
}

impl Budget {
    /// The bytes that throttle no sender. Stuck casts count with at most half of the limit, so that
    /// their sender's other messages still have room.
    pub(super) fn excused(&self) -> usize {
        let backlogs = lock(&self.backlogs.0);
        let stuck = backlogs.values().filter(|it| it.is_stuck());
        let stuck: usize = stuck.map(|it| it.bytes).sum();
        stuck.saturating_sub(self.limit / 2)
    }

    /// Each function and sender that has lost casts in a flood that isn't worked off, and how many.
    pub(crate) fn dropped_casts(&self) -> Vec<(Function, Atom, u64)> {
        let backlogs = lock(&self.backlogs.0);
        let mut all = Vec::new();
        for (function, backlog) in &*backlogs {
            let dropped = backlog.dropped.iter();
            all.extend(dropped.map(|(sender, count)| (function.clone(), sender.clone(), *count)));
        }
        all.sort();
        all
    }
}

impl Drop for Cast {
    fn drop(&mut self) {
        let Charge { account, bytes } = &self.charge;
        account.casts.fetch_sub(*bytes, Relaxed);
        let budget = &account.budget;
        let mut backlogs = lock(&budget.backlogs.0);
        let Some(backlog) = backlogs.get_mut(&self.function) else {
            return;
        };

        backlog.bytes -= bytes;
        backlog.progress = Instant::now();
        if backlog.bytes == 0 {
            backlogs.remove(&self.function);
        } else if budget.used() <= budget.limit / 2 {
            backlog.dropped.clear();
        }
    }
}

impl fmt::Display for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self([module, name], arity) = self;
        write!(f, "{module}:{name}/{arity}")
    }
}
