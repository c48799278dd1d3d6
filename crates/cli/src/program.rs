//! Runs a short Erlang program on a node. No code is loaded there.

use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use crate::peer::Peer;
use crate::syntax_tree::{atom, bindings, call, expr_args, form, variable};

/// The value of a program on the node that `me` is connected to, after at most `limit`. The program has `variables` from the start.
pub(crate) async fn run<const N: usize>(
    me: &Node,
    peer: &Peer,
    program: &str,
    variables: [(&'static str, Term); N],
    limit: Duration,
) -> Result<Term, RpcError> {
    let args = eval_args(program, variables);
    me.erpc(&peer.node, "erl_eval", "expr", args, limit).await
}

/// The arguments with which `erl_eval:expr/5` returns the value of a program, so that one call scans, parses and evaluates it:
///
/// ```erlang
/// element(2, erl_eval:exprs(element(2, erl_parse:parse_exprs(element(2, erl_scan:string(Text)))), Bindings, none))
/// ```
///
/// `exprs/3` doesn't run the linter, which takes longer than most programs.
pub(crate) fn eval_args<const N: usize>(
    program: &str,
    variables: [(&'static str, Term); N],
) -> Vec<Term> {
    let text = call("unicode", "characters_to_list", [variable("Text")]);
    let tokens = second(call("erl_scan", "string", [text]));
    let forms = second(call("erl_parse", "parse_exprs", [tokens]));
    let value = second(call(
        "erl_eval",
        "exprs",
        [forms, variable("Bindings"), atom("none")],
    ));
    let outer = bindings([
        ("Bindings", bindings(variables)),
        ("Text", Term::binary(program.as_bytes().to_vec())),
    ]);
    expr_args(value, outer)
}

fn second(tuple: Term) -> Term {
    call("erlang", "element", [form("integer", [2.into()]), tuple])
}
