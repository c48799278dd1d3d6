//! Serves SPAWN_REQUEST, which carries `spawn`, `erpc` and `rpc`.

use std::sync::Arc;

use trunkline_etf::{Atom, DecodeError, Term, atom, term};
use trunkline_proto::control::{Control, PidOrName};

use super::apply::{Call, NO_FUNS, SYSTEM_LIMIT, exit_reason};
use super::exports::Exception;
use crate::router::Router;

/// The arguments of a request. `None`: they were too long.
type Args = Option<Result<Term, DecodeError>>;

/// Starts the process, or refuses.
pub(crate) fn spawn_request(router: &Arc<Router>, control: Control, args: Args) {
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
        // `erpc` reads the result from the exit reason.
        Ok((call, Some(tag))) => call.run(move |outcome, stack| match outcome {
            Ok(value) => term!({(tag), return, (value)}),
            Err(Exception::Throw(value)) => term!({(tag), throw, (value)}),
            // It never began, so it gets the error of a refused request.
            Err(Exception::Exit(why)) if stack == term!([]) => term!({(tag), error, {erpc, (why)}}),
            Err(Exception::Exit(reason)) => term!({(tag), exit, (reason)}),
            Err(Exception::Error(reason)) => term!({(tag), error, (reason), (stack)}),
        }),
        Ok((call, None)) => call.run(exit_reason),
        Err(_) => {}
    }
}

/// The function to run, and the tag of the result if `erpc` waits for one.
fn parse(name: [Atom; 2], args: Args) -> Result<(Call, Option<Term>), Atom> {
    const BADARG: Atom = atom!("badarg");
    let args = args.ok_or(SYSTEM_LIMIT)?;
    let args = args.map_err(|why| if why.is_limit() { SYSTEM_LIMIT } else { BADARG })?;
    let args = args.as_list().ok_or(BADARG)?.to_vec();
    let call = Call { name, args };
    let (inner, tag) = match (call.name(), &call.args[..]) {
        (["erpc", "execute_call"], [tag, inner @ ..]) => (inner, Some(tag.clone())),
        (["erpc", "execute_cast"], inner) => (inner, None),
        // A refusal makes `spawn/2` raise. A process that only exits would go unnoticed.
        _ if call.is_fun() => return Err(NO_FUNS),
        _ => return Ok((call, None)),
    };
    Ok((Call::parse(inner).ok_or(BADARG)?, tag))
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
