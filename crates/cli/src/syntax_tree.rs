//! Builds expressions in Erlang's abstract format, which `erl_eval` runs without parsing.

use trunkline_etf::Term;

/// The arguments with which `erl_eval:expr/5` returns the value of `expression`.
pub(crate) fn expr_args(expression: Term, bindings: Term) -> Vec<Term> {
    let none = || Term::atom("none");
    vec![expression, bindings, none(), none(), Term::atom("value")]
}

/// As [`expr_args`], for an expression in the external term format. Only the node decodes it.
pub(crate) fn encoded_expr_args(expression: &'static [u8], variables: Term) -> Vec<Term> {
    let decoded = call("erlang", "binary_to_term", [variable("code")]);
    let args = [
        decoded,
        variable("args"),
        atom("none"),
        atom("none"),
        atom("value"),
    ];
    expr_args(
        call("erl_eval", "expr", args),
        bindings([("code", Term::binary(expression)), ("args", variables)]),
    )
}

/// The variables that an expression has from the start.
pub(crate) fn bindings<const N: usize>(values: [(&'static str, Term); N]) -> Term {
    Term::map(values.map(|(name, value)| (Term::atom(name), value)))
}

/// A node of the tree, on line 1.
pub(crate) fn form<const N: usize>(tag: &'static str, parts: [Term; N]) -> Term {
    Term::tuple([Term::atom(tag), 1.into()].into_iter().chain(parts))
}

pub(crate) fn atom(name: &'static str) -> Term {
    form("atom", [Term::atom(name)])
}

/// Any atom can name a variable. One in lower case that the node already has adds nothing to its atom table.
pub(crate) fn variable(name: &'static str) -> Term {
    form("var", [Term::atom(name)])
}

pub(crate) fn call<const N: usize>(
    module: &'static str,
    function: &'static str,
    args: [Term; N],
) -> Term {
    let function = form("remote", [atom(module), atom(function)]);
    form("call", [function, Term::list(args)])
}
