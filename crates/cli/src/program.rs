//! Runs a short Erlang program on a node. No code is loaded there.

use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use crate::peer::Peer;

/// The value of a program on the node that `me` is connected to, after at most `limit`. `bindings` are the variables that the program has
/// from the start.
pub(crate) async fn run(
    me: &Node,
    peer: &Peer,
    program: &str,
    bindings: &[(&'static str, Term)],
    limit: Duration,
) -> Result<Term, RpcError> {
    let args = eval_args(program, bindings);
    me.erpc(&peer.node, "erl_eval", "expr", args, limit).await
}

/// The arguments with which `erl_eval:expr/5` returns the value of a program, so that one call scans, parses and evaluates it:
///
/// ```erlang
/// element(2, erl_eval:exprs(element(2, erl_parse:parse_exprs(element(2, erl_scan:string(Text)))), Bindings, none))
/// ```
///
/// `exprs/3` doesn't run the linter, which takes longer than most programs.
pub(crate) fn eval_args(program: &str, bindings: &[(&'static str, Term)]) -> Vec<Term> {
    let variable = |name| form("var", [Term::atom(name)]);
    let text = call("unicode", "characters_to_list", [variable("Text")]);
    let tokens = second(call("erl_scan", "string", [text]));
    let forms = second(call("erl_parse", "parse_exprs", [tokens]));
    let value = second(call(
        "erl_eval",
        "exprs",
        [forms, variable("Bindings"), atom("none")],
    ));
    let outer = [
        ("Bindings", orddict(bindings)),
        ("Text", Term::binary(program.as_bytes().to_vec())),
    ];
    let none = || Term::atom("none");
    vec![value, orddict(&outer), none(), none(), Term::atom("value")]
}

fn orddict(bindings: &[(&'static str, Term)]) -> Term {
    let mut sorted = bindings.to_vec();
    sorted.sort_by_key(|(name, _)| *name);
    Term::list(
        sorted
            .into_iter()
            .map(|(name, value)| Term::tuple([Term::atom(name), value])),
    )
}

/// A node of Erlang's abstract format, on line 1.
fn form<const N: usize>(tag: &'static str, parts: [Term; N]) -> Term {
    Term::tuple([Term::atom(tag), 1.into()].into_iter().chain(parts))
}

fn atom(name: &'static str) -> Term {
    form("atom", [Term::atom(name)])
}

fn call<const N: usize>(module: &'static str, function: &'static str, args: [Term; N]) -> Term {
    let function = form("remote", [atom(module), atom(function)]);
    form("call", [function, Term::list(args)])
}

fn second(tuple: Term) -> Term {
    call("erlang", "element", [form("integer", [2.into()]), tuple])
}
