//! The group leader of the processes that this node spawns on other nodes, except for `Node::erpc`.

use std::sync::Arc;

use trunkline_etf::{Term, atom};

use crate::Dest;
use crate::router::Router;

/// Answers an I/O request. Output is dropped, any other request gets an error.
pub(super) fn receive(router: &Arc<Router>, message: &Term) {
    let Some([tag, from, reply_as, request]) = message.as_tuple() else {
        return;
    };
    let Some(to) = from.as_pid().filter(|_| tag.is_atom("io_request")) else {
        return;
    };
    let kind = request.as_tuple().and_then(|parts| parts.first());
    let is_output = kind.is_some_and(|it| it.is_atom("put_chars") || it.is_atom("requests"));
    let result = if is_output {
        Term::atom("ok")
    } else {
        Term::tuple([atom!("error"), atom!("request")])
    };
    let reply = Term::tuple([Term::atom("io_reply"), reply_as.clone(), result]);
    router.answer(&Dest::Pid(to), reply);
}
