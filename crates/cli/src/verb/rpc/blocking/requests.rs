//! Answers to the peer's requests. An expression may call all of `nodes(connected)`, and must not wait for this command.

use trunkline_etf::{Limits, Pid, Term, atom};
use trunkline_proto::conn::Signal;
use trunkline_proto::control::{Control, PidOrName};

/// The answer of a node that has only the process `me` and `net_kernel`.
pub(super) fn answer(signal: Signal, me: &Pid) -> Option<(Control, Option<Term>)> {
    match signal.control {
        Control::SpawnRequest { request, from, .. } => {
            let refusal = Control::SpawnReply {
                request,
                to: from,
                flags: 0,
                result: PidOrName::Name(atom!("notsup")),
                token: None,
            };
            Some((refusal, None))
        }
        Control::MonitorP {
            from,
            to,
            reference,
        } if !exists(&to, me) => {
            let down = Control::PayloadMonitorPExit {
                from: to,
                to: from,
                reference,
            };
            Some((down, Some(Term::atom("noproc"))))
        }
        Control::RegSend { to, .. } if to == NET_KERNEL => {
            pong(&signal.payload?.decode(&Limits::default()).ok()?)
        }
        _ => None,
    }
}

fn exists(process: &PidOrName, me: &Pid) -> bool {
    match process {
        PidOrName::Pid(pid) => pid == me,
        PidOrName::Name(name) => *name == NET_KERNEL,
    }
}

/// `net_adm:ping/1` sends `{'$gen_call', {Pid, Tag}, {is_auth, Node}}`, and disconnects after any answer but `yes`.
fn pong(message: &Term) -> Option<(Control, Option<Term>)> {
    let [_, from, request] = message.as_tuple()? else {
        return None;
    };
    let ([caller, tag], [name, _]) = (from.as_tuple()?, request.as_tuple()?) else {
        return None;
    };
    let to = caller.as_pid()?.clone();
    let reply = Term::tuple([tag.clone(), Term::atom("yes")]);
    name.is_atom("is_auth")
        .then_some((Control::Send { to, token: None }, Some(reply)))
}

const NET_KERNEL: &str = "net_kernel";
