//! One call over a blocking socket. With tokio and a node, `trunkline rpc` is slower than `erl_call` (ADR 18).
//!
//! It covers plain TCP to an address that needs no DNS query, with a `--timeout` of up to a minute.

mod connection;
mod handshake;
mod requests;

use std::time::{Duration, Instant};

use trunkline_etf::{Limits, Reference, Term, atom};
use trunkline_node::RpcError;
use trunkline_proto::control::{Control, PidOrName};

use self::connection::Connection;
use crate::failure::Failure;
use crate::peer::Peer;
use crate::relay;

/// Returns `None` if the command's node should dial instead.
pub(super) fn connect(peer: &Peer) -> Result<Option<Connection>, Failure> {
    let connection = handshake::connect(peer, &peer.cookie()?);
    let connection = connection.map_err(|why| peer.unreachable(&why))?;
    if connection.is_some() {
        tracing::debug!("connected over a blocking socket");
    }
    Ok(connection)
}

/// Calls `erl_eval:expr/5` as `erpc:call/5` does: it spawns a process whose exit reason has the value.
pub(super) fn erl_eval(
    mut connection: Connection,
    args: Vec<Term>,
    limit: Duration,
) -> Result<Term, RpcError> {
    let me = connection.me.clone();
    let id = Reference::new(me.node.clone(), me.creation, &[1, 0, 0]).expect("three words");
    let request = Control::SpawnRequest {
        request: id.clone(),
        from: me.clone(),
        group_leader: me,
        module: atom!("erpc"),
        function: atom!("execute_call"),
        arity: 4,
        options: Term::list([Term::atom("monitor")]),
        token: None,
    };
    let call = [
        Term::from(&id),
        Term::atom("erl_eval"),
        Term::atom("expr"),
        Term::list(args),
    ];
    connection.send(&request, Some(&Term::list(call)))?;
    let start = Instant::now();
    loop {
        let signal = connection.receive(start, limit)?;
        match signal.control {
            Control::SpawnReply {
                result: PidOrName::Name(error),
                ..
            } if error == "notsup" => return Err(RpcError::NotSupported),
            Control::SpawnReply {
                result: PidOrName::Name(error),
                ..
            } => return Err(RpcError::Refused(error)),
            Control::PayloadMonitorPExit { .. } => {
                let reason = signal.payload.map(|raw| raw.decode(&Limits::default()));
                return outcome(reason.and_then(Result::ok).ok_or_else(too_large)?);
            }
            _ => {
                if let Some((control, message)) = requests::answer(signal, &connection.me) {
                    connection.send(&control, message.as_ref())?;
                }
            }
        }
    }
}

fn outcome(reason: Term) -> Result<Term, RpcError> {
    match reason.as_tuple() {
        Some([_, kind, value]) if kind.is_atom("return") => Ok(value.clone()),
        Some([_, kind, error, stack]) if kind.is_atom("error") => {
            Err(relay::innermost(RpcError::Error {
                reason: error.clone(),
                stack: stack.clone(),
            }))
        }
        _ => Err(RpcError::Exit(reason)),
    }
}

/// A node reports an exit reason above its limits in the same way.
fn too_large() -> RpcError {
    RpcError::Exit(Term::atom("system_limit"))
}
