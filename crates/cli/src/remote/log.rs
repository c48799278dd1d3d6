//! Shows the log events of the processes that a shell has started.
//!
//! OTP sends such events to the node of the group leader. Ours runs on the shell's own node, so
//! `log.erl` adds a handler there.

use trunkline_cluster::eval::{Program, Route};
use trunkline_etf::{Atom, Term};
use trunkline_node::RpcError;

use super::shell::{Language, Shell};
use crate::console::failure::Failure;
use crate::console::output::visible;

static LOG: Program = Program::new(include_str!("log.erl"));
static ELIXIR: Program = Program::new(include_str!("log_elixir.erl"));

/// Follows the log until the shell ends. A failure is a warning: a user needs the shell most when
/// the node's logger is stuck.
pub(crate) async fn follow(shell: &Shell<'_>) {
    let why = match add_handler(shell).await {
        Ok(answer) if answer.is_atom("ok") => return,
        Ok(answer) => answer.to_string(),
        Err(why) => why.to_string(),
    };
    let what = visible(&format!("the shell may show no log lines: {why}"));
    Failure::operation(
        what,
        shell.peer.node.as_str(),
        "read them in the node's log",
    )
    .warn();
}

async fn add_handler(shell: &Shell<'_>) -> Result<Term, RpcError> {
    let route = Route::new(shell.me, &shell.peer.node, shell.peer.timeout);
    let elixir = match shell.language {
        Language::Elixir => ELIXIR.load(route, &[]).await?,
        Language::Erlang => Vec::new(),
    };
    // The node has this atom already, and no other shell has this name.
    let id = Atom::new(shell.me.name().as_str()).expect("a node's name fits into an atom");
    let variables = [
        ("Server", shell.group_leader.clone().into()),
        ("Id", id.into()),
        ("Args", Term::list(elixir)),
    ];
    LOG.run(route, &variables).await
}
