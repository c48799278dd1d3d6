//! Evaluates Erlang on a member that this command is not connected to. Each node on the route calls the next one.

use std::time::Duration;

use trunkline_etf::{Atom, Term};
use trunkline_node::{Node, RpcError};
use trunkline_proto::NodeName;

use crate::syntax_tree::{atom, bindings, call, expr_args, form, variable};

/// Calls a function of `erl_eval` on the last node of `hops`, or on `first` if there are none. No node dials: a missing
/// connection gives [`RpcError::Disconnected`].
pub(crate) async fn erl_eval(
    me: &Node,
    first: &NodeName,
    hops: &[&str],
    mut function: &'static str,
    mut args: Vec<Term>,
    limit: Duration,
) -> Result<Term, RpcError> {
    let millis = u32::try_from(limit.as_millis()).unwrap_or(u32::MAX);
    for hop in hops.iter().rev() {
        let variables = bindings([
            ("node", Atom::new(hop).map(Term::from).unwrap_or_default()),
            ("args", Term::list(args)),
            ("timeout", millis.into()),
        ]);
        args = expr_args(call_if_connected(function), variables);
        function = "expr";
    }
    // A dial by `erpc` would ignore `--via` and `--port`.
    me.connection(first).ok_or(RpcError::Disconnected)?;
    let answer = me.erpc(first, "erl_eval", function, args, limit).await;
    answer.map_err(innermost)
}

/// `(lists:member(Node, nodes()) orelse error({erpc, noconnection})) andalso erpc:call(Node, erl_eval, Function, Args, Timeout)`
fn call_if_connected(function: &'static str) -> Term {
    let is_connected = call(
        "lists",
        "member",
        [variable("node"), call("erlang", "nodes", [])],
    );
    let reason = form("tuple", [Term::list([atom("erpc"), atom("noconnection")])]);
    let check = form(
        "op",
        [
            Term::atom("orelse"),
            is_connected,
            call("erlang", "error", [reason]),
        ],
    );
    let args = [
        variable("node"),
        atom("erl_eval"),
        atom(function),
        variable("args"),
        variable("timeout"),
    ];
    form(
        "op",
        [Term::atom("andalso"), check, call("erpc", "call", args)],
    )
}

/// Each node wraps the error of the next in `{exception, Reason, Stack}`.
pub(crate) fn innermost(error: RpcError) -> RpcError {
    let RpcError::Error { reason, .. } = &error else {
        return error;
    };
    let mut reason = reason;
    while let Some([tag, inner, _]) = reason.as_tuple()
        && tag.is_atom("exception")
    {
        reason = inner;
    }
    match reason.as_tuple() {
        // A Rust node has no `erl_eval`.
        None if reason.is_atom("undef") => RpcError::NotSupported,
        Some([_, why]) if why.is_atom("timeout") => RpcError::Timeout,
        Some([_, why]) if why.is_atom("noconnection") => RpcError::Disconnected,
        Some([_, why]) if why.is_atom("notsup") => RpcError::NotSupported,
        _ => error,
    }
}
