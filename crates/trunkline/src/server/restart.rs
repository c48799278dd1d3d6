//! The rules and the count of a server's restarts.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;
use trunkline_etf::{Atom, Term};

use super::serve::is_normal;

/// When a server is restarted, and how often. The defaults are those of Elixir's `Supervisor`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub struct Restart {
    after_normal_exit: bool,
    max_restarts: usize,
    period: Duration,
}

impl Restart {
    /// Restarts after every exit. This is the default.
    pub const fn permanent() -> Self {
        Self {
            after_normal_exit: true,
            max_restarts: 3,
            period: Duration::from_secs(5),
        }
    }

    /// Restarts unless the reason is `:normal`, `:shutdown` or `{:shutdown, _}`.
    pub const fn transient() -> Self {
        Self {
            after_normal_exit: false,
            ..Self::permanent()
        }
    }

    /// Allows at most `count` restarts within `period`. Default: 3 in 5 s.
    pub const fn max_restarts(mut self, count: usize, period: Duration) -> Self {
        self.max_restarts = count;
        self.period = period;
        self
    }
}

impl Default for Restart {
    fn default() -> Self {
        Self::permanent()
    }
}

/// The restarts of one server.
pub(crate) struct Restarts {
    pub(super) name: Atom,
    rules: Restart,
    /// The times of the restarts within the period.
    times: Vec<Instant>,
    given_up: watch::Sender<Option<Atom>>,
}

impl Restarts {
    /// Above the limit, `name` is sent to `given_up`.
    pub(crate) const fn new(
        name: Atom,
        rules: Restart,
        given_up: watch::Sender<Option<Atom>>,
    ) -> Self {
        Self {
            name,
            rules,
            times: Vec::new(),
            given_up,
        }
    }

    /// Whether the rules want a restart after an exit for this reason.
    pub(super) fn is_due(&self, reason: &Term) -> bool {
        self.rules.after_normal_exit || !is_normal(reason)
    }

    /// Counts and logs a restart, and returns whether it is within the limit.
    pub(super) fn count(&mut self, why: &str) -> bool {
        self.times.retain(|at| at.elapsed() <= self.rules.period);
        self.times.push(Instant::now());

        let name = &self.name;
        let is_allowed = self.times.len() <= self.rules.max_restarts;
        if is_allowed {
            tracing::warn!("restarting a server: {why} · {name}");
        } else {
            self.give_up(why);
        }
        is_allowed
    }

    /// Makes the node's `run` fail.
    pub(super) fn give_up(&self, why: &str) {
        let name = &self.name;
        tracing::error!("a server exited too often and is not restarted: {why} · {name}");
        self.given_up.send_replace(Some(name.clone()));
    }
}
