//! Builds expressions in Erlang's abstract format, for code that must run on a node without a
//! parser.

use trunkline_etf::Term;

/// The arguments with which `erl_eval:expr/5` returns the value of `expression`. Unlike `exprs/2`
/// it doesn't run the linter, which takes longer than most programs.
pub(crate) fn expr_args(expression: Term, bindings: Term) -> Vec<Term> {
    let none = || Term::atom("none");
    vec![expression, bindings, none(), none(), Term::atom("value")]
}

/// A node of the tree, on line 1.
pub(crate) fn form<const N: usize>(tag: &'static str, parts: [Term; N]) -> Term {
    Term::tuple([Term::atom(tag), 1.into()].into_iter().chain(parts))
}

pub(crate) fn atom(name: &'static str) -> Term {
    form("atom", [Term::atom(name)])
}

/// Any atom can name a variable. One that the node already has adds nothing to its atom table.
pub(crate) fn variable(name: &'static str) -> Term {
    form("var", [Term::atom(name)])
}

pub(crate) fn tuple<const N: usize>(items: [Term; N]) -> Term {
    form("tuple", [Term::list(items)])
}

pub(crate) fn list<const N: usize>(items: [Term; N]) -> Term {
    let items = items.into_iter().rev();
    items.fold(form("nil", []), |tail, item| form("cons", [item, tail]))
}

pub(crate) fn operator(left: Term, name: &'static str, right: Term) -> Term {
    form("op", [Term::atom(name), left, right])
}

pub(crate) fn call<const N: usize>(
    module: &'static str,
    function: &'static str,
    args: [Term; N],
) -> Term {
    let function = form("remote", [atom(module), atom(function)]);
    form("call", [function, Term::list(args)])
}
