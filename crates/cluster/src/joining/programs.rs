//! Runs a program on a node that the caller is connected to, or on a node linked to one of these.
//!
//! A program is a short Erlang text that `erl_eval` runs. No module is loaded. A Rust node has a
//! function of the same name in the module `trunkline` instead.

use std::sync::OnceLock;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt as _};
use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};
use trunkline_proto::NodeName;

use crate::MemberError;
use crate::attached::beam::{ANSWER_LIMIT, millis, name, second};

/// The module of a Rust node's functions.
pub(super) const MODULE: &str = "trunkline";

/// A node that the caller is connected to, and the node that runs the call: itself or a linked one.
pub(crate) type Route<'a> = [&'a NodeName; 2];

type Call = (&'static str, &'static str, Vec<Term>);

/// One program.
#[derive(Debug)]
pub(super) struct Program {
    name: &'static str,
    text: &'static str,
    /// The variables that take its arguments.
    variables: &'static [&'static str],
    /// The abstract form that `erl_eval:exprs/2` needs, parsed by the first node that ran it.
    parsed: OnceLock<Term>,
}

/// All programs.
#[derive(Debug)]
pub(crate) struct Programs {
    relay: Program,
    pub(super) look: Program,
    pub(super) test: Program,
    pub(super) claim: Program,
    pub(super) dial: Program,
    pub(super) cookie: Program,
    pub(super) knock: Program,
    pub(super) disconnect: Program,
}

macro_rules! program {
    ($name:literal $(, $variable:literal)*) => {
        Program {
            name: $name,
            text: include_str!(concat!("programs/", $name, ".erl")),
            variables: &[$($variable),*],
            parsed: OnceLock::new(),
        }
    };
}

impl Programs {
    pub(crate) const fn new() -> Self {
        Self {
            relay: program!("relay", "At", "Module", "Function", "Args", "Limit"),
            look: program!("look"),
            test: program!("test", "To"),
            claim: program!("claim", "Me", "Nodes"),
            dial: program!("dial", "To"),
            cookie: program!("cookie", "Node", "Salt"),
            knock: program!("knock", "Node"),
            disconnect: program!("disconnect", "Node"),
        }
    }

    /// Makes `node` parse all texts. Fails if its release has no `erl_scan` or `erl_parse`.
    pub(crate) async fn parsed_by(caller: &Node, node: &NodeName) -> Result<Self, MemberError> {
        let all = Self::new();
        let programs = [
            &all.relay,
            &all.look,
            &all.test,
            &all.claim,
            &all.dial,
            &all.cookie,
            &all.knock,
            &all.disconnect,
        ];
        for program in programs {
            all.parse(caller, [node, node], program, ANSWER_LIMIT)
                .await?;
        }
        Ok(all)
    }

    /// Runs a program and returns its value. [`MemberError::Detached`] means that there was no
    /// answer, [`MemberError::Failed`] that the node can't run it.
    pub(super) fn run<'a>(
        &'a self,
        caller: &'a Node,
        route: Route<'a>,
        (program, args): (&'a Program, Vec<Term>),
        limit: Duration,
    ) -> BoxFuture<'a, Result<Term, MemberError>> {
        async move {
            match self.eval(caller, route, (program, &args), limit).await {
                Err(failed @ MemberError::Failed(_)) => {
                    let native = self.call(caller, route, (MODULE, program.name, args), limit);
                    match native.await {
                        Err(MemberError::Failed(_)) => Err(failed),
                        result => result,
                    }
                }
                result => result,
            }
        }
        .boxed()
    }

    /// Calls a function, with the errors of [`run`](Self::run).
    pub(super) async fn call(
        &self,
        caller: &Node,
        [via, at]: Route<'_>,
        call: Call,
        limit: Duration,
    ) -> Result<Term, MemberError> {
        if via != at {
            let answer = self.relay(caller, [via, at], call, limit).await?;
            return answer.ok_or(MemberError::Detached);
        }
        let (module, function, args) = call;
        let answer = caller.erpc(at, module, function, args, limit).await;
        answer.map_err(|why| match &why {
            RpcError::Disconnected | RpcError::Timeout => MemberError::Detached,
            _ => MemberError::Failed(format!("{module}:{function} at {at}: {why}")),
        })
    }

    /// Makes `via` call a function on `at` over an existing link. `None` if `at` can't be asked.
    pub(crate) async fn relay(
        &self,
        caller: &Node,
        [via, at]: Route<'_>,
        (module, function, args): Call,
        limit: Duration,
    ) -> Result<Option<Term>, MemberError> {
        let (module, function) = (Term::atom(module), Term::atom(function));
        let args = vec![name(at)?, module, function, Term::list(args), millis(limit)];
        let relayed = self.run(caller, [via, via], (&self.relay, args), limit + limit / 4);
        match relayed.await?.as_tuple() {
            Some([ok, result]) if ok.is_atom("ok") => Ok(Some(result.clone())),
            Some([failed, why]) if failed.is_atom("failed") => {
                Err(MemberError::Failed(format!("{at}: {why}")))
            }
            _ => Ok(None),
        }
    }

    async fn eval(
        &self,
        caller: &Node,
        route: Route<'_>,
        (program, args): (&Program, &[Term]),
        limit: Duration,
    ) -> Result<Term, MemberError> {
        let parsed = self.parse(caller, route, program, limit).await?;
        let bindings = program.variables.iter().zip(args);
        let bindings = bindings.map(|(variable, value)| bind(variable, value.clone()));
        let call = ("erl_eval", "exprs", vec![parsed, Term::list(bindings)]);
        let answer = self.call(caller, route, call, limit).await?;
        let [_, at] = route;
        value(&answer).ok_or_else(|| MemberError::Failed(format!("erl_eval at {at} gave no value")))
    }

    async fn parse(
        &self,
        caller: &Node,
        route: Route<'_>,
        program: &Program,
        limit: Duration,
    ) -> Result<Term, MemberError> {
        if let Some(parsed) = program.parsed.get() {
            return Ok(parsed.clone());
        }
        let mut term = Term::string(program.text);
        for (module, function) in [("erl_scan", "string"), ("erl_parse", "parse_exprs")] {
            let answer = self.call(caller, route, (module, function, vec![term]), limit);
            let failed = || MemberError::Failed(format!("{module}:{function} there gave an error"));
            term = second(&answer.await?).ok_or_else(failed)?;
        }
        Ok(program.parsed.get_or_init(|| term).clone())
    }
}

/// The value in `{value, Value, Bindings}`.
pub(crate) fn value(answer: &Term) -> Option<Term> {
    match answer.as_tuple()? {
        [tag, value, _] if tag.is_atom("value") => Some(value.clone()),
        _ => None,
    }
}

/// Binds a variable of a program.
pub(crate) fn bind(variable: &'static str, value: Term) -> Term {
    Term::tuple([Term::atom(variable), value])
}
