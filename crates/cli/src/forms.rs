//! Parses an Erlang program on a node without adding its variables to the node's atoms.
//!
//! The scanner makes an atom of each variable, and a node never frees one. The evaluator takes any atom as a variable's name.
//! So `Shell` is scanned as `?shell`, an atom that the node has, and these two tokens become one variable again.

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use crate::peer::Peer;

/// The expressions of `program`, for `erl_eval:exprs/2`. Their variables are in lower case.
pub(crate) async fn parse(me: &Node, peer: &Peer, program: &str) -> Result<Term, RpcError> {
    let call = async |module, function, argument| {
        let answer = me.erpc(&peer.node, module, function, vec![argument], peer.timeout);
        let answer = answer.await?;
        match answer.as_tuple() {
            Some([tag, value, ..]) if tag.is_atom("ok") => Ok(value.clone()),
            _ => Err(RpcError::Exit(answer)),
        }
    };
    let tokens = call("erl_scan", "string", Term::string(&mark_variables(program))).await?;
    call("erl_parse", "parse_exprs", restore_variables(&tokens)).await
}

/// The program must have no strings with capital letters.
fn mark_variables(program: &str) -> String {
    let mut marked = String::new();
    for c in program.chars() {
        let in_word = marked.ends_with(|last: char| last.is_alphanumeric() || last == '\'');
        if c.is_ascii_uppercase() && !in_word {
            marked.extend([' ', '?', c.to_ascii_lowercase()]);
        } else {
            marked.push(c);
        }
    }
    marked
}

fn restore_variables(tokens: &Term) -> Term {
    let mut restored = Vec::new();
    let mut is_marked = false;
    for token in tokens.as_list().unwrap_or_default() {
        match (token.as_tuple(), std::mem::take(&mut is_marked)) {
            (Some([kind, _]), _) if kind.is_atom("?") => is_marked = true,
            (Some([_, line, name]), true) => {
                restored.push(Term::tuple([&Term::atom("var"), line, name]));
            }
            _ => restored.push(token.clone()),
        }
    }
    Term::list(restored)
}
