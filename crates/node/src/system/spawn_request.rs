//! Serves SPAWN_REQUEST, which carries `spawn`, `erpc` and `rpc`.

use std::sync::Arc;

use trunkline_etf::{Atom, DecodeError, Pid, Term, Walk, atom, term};
use trunkline_proto::Flags;
use trunkline_proto::conn::Payload;
use trunkline_proto::control::{Control, PidOrName};

use super::apply::{Call, NO_FUNS, SYSTEM_LIMIT, exit_reason};
use super::exports::{Exception, Outcome, Value};
use crate::connection::Connection;
use crate::router::Router;

/// The arguments of a request. `None`: they were too long.
type Args<'a> = Option<Result<Walk<'a>, DecodeError>>;

/// Starts the process, or refuses.
pub(crate) fn spawn_request(router: &Arc<Router>, control: Control, args: Args<'_>) {
    let Control::SpawnRequest {
        request,
        from,
        module,
        function,
        options,
        ..
    } = control
    else {
        return;
    };

    let started = parse([module, function], args)
        .and_then(|(call, tag)| Ok((call.admit(router, &from.node, tag.is_some())?, tag)));
    let (result, flags) = match &started {
        Ok((call, _)) => (call.pid().into(), flags(&options)),
        Err(error) => (PidOrName::Name(error.clone()), 0),
    };
    // Answers before the process runs, because the reply must arrive before its messages.
    router.signals(|signals, fx| signals.answer_spawn(request, from, flags, result, fx));

    // A caller that times out or ends drops its monitor, and needs the result no more.
    if let Ok((call, Some(_))) = &started
        && flags & Control::SPAWNED_WITH_MONITOR != 0
    {
        call.drop_if_abandoned(router);
    }

    match started {
        Ok((call, Some(tag))) => {
            let (router, pid) = (Arc::clone(router), call.pid());
            call.run(move |outcome, stack| end_with_result(&router, &pid, tag, outcome, stack));
        }
        Ok((call, None)) => call.run(exit_reason),
        Err(_) => {}
    }
}

/// `erpc` reads the result from the exit reason. Returns that reason, unless the process has ended.
fn end_with_result(
    router: &Arc<Router>,
    pid: &Pid,
    tag: Term,
    outcome: Outcome,
    stack: Term,
) -> Term {
    let end = |reason: Payload<'_>| {
        let can_take = |to: &Arc<Connection>| to.info.flags.contains(Flags::EXIT_PAYLOAD);
        let ended = router.signals(|signals, fx| signals.end_for_caller(pid, can_take, fx));
        let Some((connection, down)) = ended else {
            return reason.to_term();
        };
        if let Err(why) = connection.send(pid, &down, reason) {
            tracing::debug!(node = %connection.node, %why, "a result is not sent");
        }
        term!(normal)
    };
    end(Payload::Term(&match outcome {
        Ok(Value::Encoded(value)) => return end(Payload::Tuple(&[tag, term!(return)], &value)),
        Ok(Value::Term(value)) => term!({(tag), return, (value)}),
        Err(Exception::Throw(value)) => term!({(tag), throw, (value)}),
        // It never began, so it gets the error of a refused request.
        Err(Exception::Exit(why)) if stack == term!([]) => term!({(tag), error, {erpc, (why)}}),
        Err(Exception::Exit(reason)) => term!({(tag), exit, (reason)}),
        Err(Exception::Error(reason)) => term!({(tag), error, (reason), (stack)}),
    }))
}

/// The function to run, and the tag of the result if `erpc` waits for one.
fn parse(name: [Atom; 2], args: Args<'_>) -> Result<(Call, Option<Term>), Atom> {
    const BADARG: Atom = atom!("badarg");
    let args = args.ok_or(SYSTEM_LIMIT)?;
    let mut args = args.map_err(|why| if why.is_limit() { SYSTEM_LIMIT } else { BADARG })?;
    let mut rest = args;
    let (call, tag) = match (name.each_ref().map(Atom::as_str), rest.list()) {
        (["erpc", "execute_call"], Some(4)) => {
            let tag = rest.term().ok_or(BADARG)?;
            (inner_call(rest), Some(tag))
        }
        (["erpc", "execute_cast"], Some(3)) => (inner_call(rest), None),
        (["erpc", "execute_call" | "execute_cast"], _) => (None, None),
        _ => match args.elements().map(|args| Call { name, args }) {
            // A refusal makes `spawn/2` raise. A process that only exits would go unnoticed.
            Some(call) if call.is_fun() => return Err(NO_FUNS),
            call => (call, None),
        },
    };
    Ok((call.ok_or(BADARG)?, tag))
}

/// The module, the function and the arguments that end a request of `erpc`.
fn inner_call(mut rest: Walk<'_>) -> Option<Call> {
    let name = [rest.atom()?.to_atom().ok()?, rest.atom()?.to_atom().ok()?];
    let args = rest.elements()?;
    rest.nil().then_some(Call { name, args })
}

/// Options other than `link` and `monitor` tune the BEAM, and are ignored.
fn flags(options: &Term) -> u32 {
    options
        .as_list()
        .unwrap_or_default()
        .iter()
        .fold(0, |flags, option| {
            let name = option
                .as_tuple()
                .and_then(<[Term]>::first)
                .unwrap_or(option);
            match name.as_atom().map(Atom::as_str) {
                Some("link") => flags | Control::SPAWNED_WITH_LINK,
                Some("monitor") => flags | Control::SPAWNED_WITH_MONITOR,
                _ => flags,
            }
        })
}
