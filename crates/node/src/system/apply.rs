//! Runs one call of an exported or built-in function as a process.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tracing::Instrument as _;
use trunkline_etf::{Atom, Pid, Term, View, atom, term};

use super::builtins;
use super::exports::{Exception, Outcome, Permit};
use crate::Process;
use crate::budget::Charge;
use crate::process::{Task, panicked};
use crate::router::Router;

/// The error for a request to run a fun.
pub(super) const NO_FUNS: Atom = atom!("rust_node_cannot_run_funs");

/// The error for a request above a limit.
pub(super) const SYSTEM_LIMIT: Atom = atom!("system_limit");

/// A function and its arguments.
pub(crate) struct Call {
    /// The module and the function.
    pub(crate) name: [Atom; 2],
    pub(crate) args: Vec<Term>,
}

impl Call {
    pub(super) fn parse(parts: &[Term]) -> Option<Self> {
        let [module, function, args] = parts else {
            return None;
        };
        Some(Self {
            name: [module.as_atom()?.clone(), function.as_atom()?.clone()],
            args: args.as_list()?.to_vec(),
        })
    }

    pub(super) fn name(&self) -> [&str; 2] {
        self.name.each_ref().map(Atom::as_str)
    }

    /// OTP sends a fun as a call of `erlang:apply/2`.
    pub(super) fn is_fun(&self) -> bool {
        self.name() == ["erlang", "apply"]
            && matches!(
                self.args.first().map(Term::view),
                Some(View::Fun(_) | View::Export(_))
            )
    }

    /// The stack trace for an error. It has the arity instead of the arguments, because it is logged.
    pub(crate) fn stack(&self) -> Term {
        let [module, function] = &self.name;
        term!([{(module), (function), (self.args.len()), []}])
    }

    /// Creates the process for a call from the node `caller`, or returns why it is refused.
    pub(crate) fn admit(self, router: &Arc<Router>, caller: &Atom) -> Result<Admitted, Atom> {
        // The token comes before the check, so that a stop either waits for the call or refuses it.
        let calls = &router.exports.of_program;
        let token = self.is_of_program(router).then(|| calls.token());
        // A running call may need another function of this node.
        if token.is_some() && calls.is_closed() && *caller != router.id.node {
            return Err(atom!("shutdown"));
        }
        let Some(permit) = router.exports.permit(token.is_some()) else {
            router.metrics.refused_calls.increment(1);
            return Err(SYSTEM_LIMIT);
        };
        router.metrics.calls.increment(1);
        let size = self.args.iter().map(Term::encoded_len).sum();
        let charge = router
            .connection(caller)
            .map(|connection| connection.account.charge(size));
        Ok(Admitted {
            call: self,
            caller: caller.clone(),
            task: router.new_task().holding(token),
            held: (permit, charge),
        })
    }

    /// The call that `erlang:apply/3` stands for.
    fn applied(&self) -> Option<Self> {
        (self.name() == ["erlang", "apply"]).then(|| Self::parse(&self.args))?
    }

    /// Tools and agents call the built-in functions and those of `trunkline`, also during a stop.
    fn is_of_program(&self, router: &Router) -> bool {
        let applied = self.applied();
        let name = &applied.as_ref().unwrap_or(self).name;
        name[0] != "trunkline" && router.exports.find(name).is_some()
    }

    async fn apply(mut self, router: &Router, process: Process) -> Outcome {
        if let Some(inner) = self.applied() {
            self = inner;
        }
        if self.is_fun() {
            return Err(Exception::Error(NO_FUNS.into()));
        }
        let Some(handler) = router.exports.find(&self.name) else {
            return builtins::call(router, &self);
        };
        let inner = Arc::clone(process.inner());
        let run = AssertUnwindSafe(async { handler(self.args, process).await });
        run.catch_unwind()
            .await
            .unwrap_or_else(|panic| Err(Exception::Error(panicked(router, &inner, &*panic))))
    }
}

/// A call whose process exists and does not run yet.
pub(crate) struct Admitted {
    call: Call,
    caller: Atom,
    task: Task,
    /// The arguments count against the caller's budget, like messages in a mailbox.
    held: (Permit, Option<Charge>),
}

impl Admitted {
    pub(super) fn pid(&self) -> Pid {
        self.task.pid()
    }

    /// Runs the function. `finish` gets the outcome and the stack trace, and returns the exit reason.
    /// It is dropped if an exit signal ends the process.
    pub(crate) fn run(self, finish: impl FnOnce(Outcome, Term) -> Term + Send + 'static) {
        let Self {
            call,
            caller,
            task,
            held,
        } = self;
        task.run(async move |process| {
            let _held = held;
            let (router, pid, stack) = (Arc::clone(process.router()), process.pid(), call.stack());
            let [module, function] = call.name();
            let span = tracing::debug_span!("call", module, function, caller = caller.as_str());
            let outcome = call.apply(&router, process).instrument(span).await;
            // Exit signals and answers bypass backpressure, so the result waits here.
            if let Some(connection) = router.connection(&caller) {
                connection.room(&pid).await;
            }
            finish(outcome, stack)
        });
    }
}

/// The exit reason of a cast or a spawned function. Logs a failure, because no caller waits for it.
pub(super) fn exit_reason(outcome: Outcome, stack: Term) -> Term {
    let error = match outcome {
        Ok(_) => return term!(normal),
        Err(Exception::Exit(reason)) => return reason,
        Err(Exception::Error(reason)) => reason,
        Err(Exception::Throw(value)) => term!({nocatch, (value)}),
    };
    // Only the tag: the rest may repeat the arguments.
    let tag = error.as_tuple().and_then(<[Term]>::first).unwrap_or(&error);
    match tag.as_atom().map_or("error", Atom::as_str) {
        "panic" => {}
        tag => tracing::warn!("a cast or spawned function failed with {tag:?} · {stack}"),
    }
    term!({(error), (stack)})
}
