//! Evaluates an expression on a node.

use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use super::blocking;
use super::call::Call;
use crate::failure::Failure;
use crate::peer::Peer;
use crate::relay;
use crate::syntax_tree::{bindings, encoded_expr_args};

// Parsing these programs would take the node longer than most expressions. `parse.escript` makes them from the `.erl` files.
const RPC: &[u8] = include_bytes!("rpc.etf");
const SUPERVISE: &[u8] = include_bytes!("supervise.etf");
const ERLANG: &[u8] = include_bytes!("erlang.etf");
const EXPLAIN: &[u8] = include_bytes!("explain.etf");
const ELIXIR: &[u8] = include_bytes!("elixir.etf");

/// Larger values are formatted here: a node needs some hundred bytes of memory for each byte that it formats.
const LARGEST_FORMATTED: u32 = 64 << 10;

/// The node parses longer texts, within the timeout. Here the work can grow with the square of the length.
const LONGEST_PARSED: usize = 1024;

/// How long the node has to report that the time-out ended the evaluation.
const GRACE: Duration = Duration::from_secs(1);

/// What a node evaluates.
pub(super) enum Expression<'a> {
    Code(Code<'a>),
    /// With `--direct`.
    Call(Call),
}

/// A text for the node's evaluator.
pub(super) enum Code<'a> {
    Erlang(&'a str),
    Elixir(&'a str),
}

/// What came of it.
pub(super) struct Evaluated {
    /// What it printed.
    pub(super) printed: String,
    pub(super) outcome: Outcome,
}

pub(super) enum Outcome {
    /// The value, and how its language writes it.
    Value(Term, String),
    /// A mistake in the expression, or an exception with its stack trace.
    Failed(String),
}

impl Expression<'_> {
    /// Evaluates the expression on `peer` without a runtime. Returns `None` if that is not possible; the peer has then evaluated nothing.
    pub(super) fn blocking(&self, peer: &Peer) -> Option<Result<Evaluated, Failure>> {
        let Self::Code(code) = self else {
            return None;
        };
        Some(blocking::connect(peer).transpose()?.and_then(|connection| {
            let (args, longest) = (code.args(peer, false), peer.timeout + GRACE);
            code.read(blocking::erl_eval(connection, args, longest), peer)
        }))
    }

    /// Connects to `peer` and evaluates it there.
    pub(super) async fn on(&self, peer: &Peer) -> Result<Evaluated, Failure> {
        self.through(&peer.open().await?.node, peer, peer).await
    }

    /// Evaluates it on `peer`, which is `first` or connected to it. `me` is connected to `first`.
    pub(super) async fn through(
        &self,
        me: &Node,
        first: &Peer,
        peer: &Peer,
    ) -> Result<Evaluated, Failure> {
        let code = match self {
            Self::Call(call) => return call.run(me, peer).await,
            Self::Code(code) => code,
        };
        let hop = (peer.node != first.node).then_some(peer.node.as_str());
        let (args, longest) = (code.args(peer, hop.is_some()), peer.timeout + GRACE);
        let answer = relay::erl_eval(me, &first.node, hop.as_slice(), "expr", args, longest);
        code.read(answer.await, peer)
    }
}

impl Code<'_> {
    /// The arguments of `erl_eval:expr/5` that run `rpc.erl` for this text.
    fn args(&self, peer: &Peer, is_relayed: bool) -> Vec<Term> {
        let (program, code, call) = match self {
            Self::Erlang(text) => (ERLANG, with_full_stop(text), simple_call(text)),
            Self::Elixir(text) => (ELIXIR, Term::binary(text.as_bytes().to_vec()), None),
        };
        let limit = u32::try_from(peer.timeout.as_millis()).unwrap_or(u32::MAX);
        let input = bindings([
            (
                "Call",
                call.map_or_else(|| Term::atom("none"), Call::into_term),
            ),
            ("Code", code),
            ("Explain", Term::binary(EXPLAIN)),
            ("Largest", LARGEST_FORMATTED.into()),
            ("Limit", limit.into()),
            ("Relayed", is_relayed.into()),
        ]);
        let variables = bindings([
            ("Evaluate", Term::binary(program)),
            ("Input", input),
            ("Supervise", Term::binary(SUPERVISE)),
        ]);
        encoded_expr_args(RPC, variables)
    }

    fn read(&self, answer: Result<Term, RpcError>, peer: &Peer) -> Result<Evaluated, Failure> {
        match answer {
            Ok(answer) => read(answer, peer, matches!(self, Self::Elixir(_))),
            Err(RpcError::NotSupported) => Err(Failure::operation(
                "the node cannot evaluate code",
                peer.node.to_string(),
                "call a function that it exports: --direct 'module:function(1, 2)'",
            )),
            Err(RpcError::Exit(reason)) if is_above_limit(&reason) => Err(too_large(peer)),
            Err(why) => Err(unanswered(peer, &why)),
        }
    }
}

/// The failure when no value came. It warns that the code may have run, because a second try could repeat its effects.
pub(super) fn unanswered(peer: &Peer, why: &RpcError) -> Failure {
    let what = match why {
        RpcError::Disconnected => "the connection ended before the answer, the code may have run",
        RpcError::Timeout => "no answer in time, the code may still run",
        _ => return peer.unanswered(why),
    };
    Failure::operation(what, peer.node.to_string(), peer.cure_unanswered(why))
}

pub(super) fn too_large(peer: &Peer) -> Failure {
    Failure::operation(
        "the value is too large or nested too deeply",
        peer.node.to_string(),
        "return a part of it, or its size",
    )
}

/// The command's node puts these in place of an exit reason that it can't receive or decode.
pub(super) fn is_above_limit(reason: &Term) -> bool {
    let tag = reason.as_tuple().and_then(<[Term]>::first);
    reason.is_atom("system_limit") || tag.is_some_and(|tag| tag.is_atom("undecodable"))
}

/// A call that the node need not parse. Releases differ in escapes (`$\^?`) and in map keys (`0.0`, `-0.0`), so those are left to the node.
fn simple_call(text: &str) -> Option<Call> {
    let is_simple = text.len() <= LONGEST_PARSED && !text.contains(['\\', '#']);
    is_simple.then(|| Call::parse(text)).flatten()
}

/// Erlang's parser needs a full stop.
fn with_full_stop(text: &str) -> Term {
    match text.trim_end() {
        text if text.ends_with('.') => Term::string(text),
        // The text may end with a comment.
        text => Term::string(&format!("{text}\n.")),
    }
}

fn read(answer: Term, peer: &Peer, is_elixir: bool) -> Result<Evaluated, Failure> {
    let odd = || peer.unanswered(&RpcError::Exit(Term::atom("no_answer")));
    let [printed, outcome] =
        <[Term; 2]>::try_from(answer.into_tuple().unwrap_or_default()).map_err(|_| odd())?;
    let text =
        |term: &Term| String::from_utf8_lossy(term.as_binary().unwrap_or_default()).into_owned();
    let outcome = match outcome.as_tuple() {
        Some([_, value, written]) => {
            let written = match written.as_binary() {
                Some(_) => text(written),
                None if is_elixir => value.elixir().to_string(),
                None => value.to_string(),
            };
            Outcome::Value(value.clone(), written)
        }
        Some([_, why]) => Outcome::Failed(text(why)),
        _ if outcome.is_atom("late") => Outcome::Failed(format!(
            "no value after {:?}, the evaluation was ended · give a longer --timeout",
            peer.timeout
        )),
        _ => return Err(odd()),
    };
    Ok(Evaluated {
        printed: text(&printed),
        outcome,
    })
}
