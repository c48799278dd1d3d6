//! Evaluates an expression on a node.

use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use crate::failure::Failure;
use crate::peer::Peer;
use crate::{program, relay};

const RPC: &str = include_str!("rpc.erl");
const ERLANG: &str = include_str!("erlang.erl");
const ELIXIR: &str = include_str!("elixir.erl");
const GROUP_LEADER: &str = include_str!("group_leader.erl");

/// Larger values are formatted here: a node needs some hundred bytes of memory for each byte that it formats.
const LARGEST_FORMATTED: u32 = 64 << 10;

/// How long the node has to report that the time-out ended the evaluation.
const GRACE: Duration = Duration::from_secs(1);

/// An expression in one of the two languages.
#[derive(Clone, Copy)]
pub(super) struct Expression<'a> {
    pub(super) text: &'a str,
    pub(super) is_elixir: bool,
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
    /// Connects to `peer` and evaluates it there. The node ends it after the time-out.
    pub(super) async fn on(self, peer: &Peer) -> Result<Evaluated, Failure> {
        self.through(&peer.open().await?.node, peer, peer).await
    }

    /// Evaluates it on `peer`, which is `first` or connected to it. `me` is connected to `first`.
    pub(super) async fn through(
        self,
        me: &Node,
        first: &Peer,
        peer: &Peer,
    ) -> Result<Evaluated, Failure> {
        let limit = u32::try_from(peer.timeout.as_millis()).unwrap_or(u32::MAX);
        let evaluate = if self.is_elixir { ELIXIR } else { ERLANG };
        let evaluate = program::eval_args(
            evaluate,
            [("Code", self.code()), ("Largest", LARGEST_FORMATTED.into())],
        );
        let bindings = [
            ("Evaluate", Term::list(evaluate)),
            (
                "GroupLeader",
                Term::list(program::eval_args(GROUP_LEADER, [])),
            ),
            ("Limit", limit.into()),
        ];
        let args = program::eval_args(RPC, bindings);
        let hop = (peer.node != first.node).then_some(peer.node.as_str());
        let longest = peer.timeout + GRACE;
        let answer = relay::erl_eval(me, &first.node, hop.as_slice(), "expr", args, longest).await;
        read(
            answer.map_err(|why| peer.unanswered(&why))?,
            peer,
            self.is_elixir,
        )
    }

    /// Erlang's parser needs a full stop.
    fn code(self) -> Term {
        let text = self.text.trim_end();
        let stop = if self.is_elixir || text.ends_with('.') {
            ""
        } else {
            // The text may end with a comment.
            "\n."
        };
        Term::binary(format!("{text}{stop}").into_bytes())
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
