//! Restarts a server.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use serde::Deserialize;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use trunkline_etf::{Atom, Pid, Term, term};
use trunkline_node::{Message, Process};

use super::serve::{is_normal, panic_reason};
use super::{Context, GenServer, Reply, Servers, lifecycle};
use crate::Error;
use crate::library::exception;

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

impl Servers {
    /// Starts a supervisor for the servers that `new` makes. Above the restart limit it sends
    /// `name` to `given_up`.
    pub(crate) async fn supervise<S: GenServer>(
        &self,
        core: &trunkline_node::Node,
        name: Atom,
        restart: Restart,
        new: impl Fn() -> S + Send + 'static,
        stop_limit: Duration,
        given_up: watch::Sender<Option<Atom>>,
    ) -> Result<Pid, Error> {
        let (report, mut failure) = oneshot::channel();
        let supervisor = Supervisor {
            name,
            new: Box::new(new),
            restart,
            restarts: Vec::new(),
            child: None,
            stopper: core.process(),
            stop_limit,
            start_failure: Some(report),
            given_up,
        };

        let started = self.start_top_level(core, None, supervisor).await;
        started.map_err(|exit| failure.try_recv().unwrap_or(exit))
    }
}

struct Supervisor<S> {
    name: Atom,
    new: Box<dyn Fn() -> S + Send>,
    restart: Restart,
    /// The times of the restarts within the period.
    restarts: Vec<Instant>,
    child: Option<Pid>,
    /// Stops the child in `terminate`, which has no context.
    stopper: Process,
    /// `:shutdown` of a child specification. By default it is 5 s, as in Elixir.
    stop_limit: Duration,
    start_failure: Option<oneshot::Sender<Error>>,
    given_up: watch::Sender<Option<Atom>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    WhichChildren,
    CountChildren,
}

impl<S: GenServer> GenServer for Supervisor<S> {
    type Call = Request;
    type Cast = ();

    async fn init(&mut self, cx: &mut Context) {
        cx.process.trap_exit(true);
        if let Err(error) = self.start_child(cx).await {
            if let Some(report) = self.start_failure.take() {
                report.send(error).ok();
            }
            cx.stop(term!(shutdown));
        }
    }

    async fn call(&mut self, request: Request, _: &mut Context) -> Reply {
        let child = self.child.as_ref();
        match request {
            Request::WhichChildren => {
                let pid = child.map_or_else(|| term!(undefined), Term::from);
                term!([{(&self.name), (pid), worker, []}]).into()
            }
            Request::CountChildren => {
                let active = usize::from(child.is_some());
                term!([{specs, 1}, {active, (active)}, {supervisors, 0}, {workers, 1}]).into()
            }
        }
    }

    async fn info(&mut self, message: Message, cx: &mut Context) {
        if let Message::Exit { from, reason } = message
            && self.child.take_if(|child| *child == from).is_some()
            && (self.restart.after_normal_exit || !is_normal(&reason))
        {
            self.restart_child(exception::exit(&reason), cx).await;
        }
    }

    async fn terminate(&mut self, _: &Term) {
        if let Some(child) = &self.child {
            lifecycle::stop(&mut self.stopper, child, self.stop_limit).await;
        }
    }
}

impl<S: GenServer> Supervisor<S> {
    async fn start_child(&mut self, cx: &mut Context) -> Result<(), Error> {
        let server = catch_unwind(AssertUnwindSafe(&self.new))
            .map_err(|panic| Error::Exit(panic_reason(&*panic)))?;
        let parent = Some(cx.pid());
        let name = Some(self.name.clone());
        let child = lifecycle::start(&mut cx.process, &cx.replier, parent, name, server);
        self.child = Some(child.await?);
        Ok(())
    }

    /// A start that fails counts as a restart, as in OTP.
    async fn restart_child(&mut self, mut why: String, cx: &mut Context) {
        while self.count_restart() {
            tracing::warn!("restarting a server: {why} · {}", self.name);
            match self.start_child(cx).await {
                Ok(()) => return,
                Err(error) => why = error.to_string(),
            }
            tokio::task::yield_now().await;
        }
        let name = &self.name;
        tracing::error!("a server exited too often and is not restarted: {why} · {name}");
        self.given_up.send_replace(Some(name.clone()));
        cx.stop(term!(shutdown));
    }

    /// Returns whether the restart is within the limit.
    fn count_restart(&mut self) -> bool {
        let period = self.restart.period;
        self.restarts.retain(|at| at.elapsed() <= period);
        self.restarts.push(Instant::now());
        self.restarts.len() <= self.restart.max_restarts
    }
}
