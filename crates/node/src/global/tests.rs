//! Limits, and orders of messages that real nodes rarely produce.

use std::mem;

use trunkline_etf::{Atom, Pid, Term, atom, term};

use super::state::{Effect, MAX_DIALS, State};
use crate::service::{Input, cast};

fn pid(node: &str) -> Pid {
    Pid {
        node: Atom::new(node).unwrap(),
        id: 50,
        serial: 0,
        creation: 1,
    }
}

fn receive(state: &mut State, message: Term) -> Vec<Effect> {
    state.effects.clear();
    state.handle(Input::Message(message));
    mem::take(&mut state.effects)
}

fn init_connect() -> Term {
    term!({init_connect, {8, 7}, b, {locker, none, [], (pid("b"))}})
}

/// Node `a` has locked its partition to join `b`, with the tag 1.
fn locked() -> State {
    let mut state = State::new(pid("a"), 0);
    state.handle(Input::NodeUp {
        node: atom!("b"),
        visible: true,
    });
    receive(&mut state, cast(init_connect()));
    let partner = state.partners().next().unwrap().0.clone();
    state.locked(&partner, true);
    state
}

fn call(request: Term) -> Term {
    term!({(atom!("$gen_call")), {(pid("b")), tag}, (request)})
}

#[test]
fn interrupted_join_releases_the_lock() {
    for message in [
        term!({cancel_connect, b, 1}),
        term!({remove_connection, b}),
        term!({lost_connection, c, 1, 1, b}),
        term!({lock_set, (pid("b")), false, []}),
        cast(term!({in_sync, b, true})),
        cast(term!({new_nodes, c, [], [], [{b, 8}], []})),
        cast(init_connect()),
    ] {
        let mut state = locked();
        receive(&mut state, term!({cancel_connect, b, 0}));
        assert!(state.exchange.is_some(), "a stale tag is ignored");
        receive(&mut state, message.clone());
        assert!(state.exchange.is_none(), "{message}");
    }
}

#[test]
fn report_of_a_loss_is_forwarded_once() {
    let mut state = locked();
    for (incarnation, number, is_new) in [
        (1, 5, true),
        (1, 5, false),
        (1, 4, false),
        (1, 6, true),
        (2, 1, true),
    ] {
        let report = term!({lost_connection, c, (incarnation), (number), d});
        let effects = receive(&mut state, report.clone());
        assert_eq!(effects == [Effect::Send(atom!("b"), report)], is_new);
    }
}

#[test]
fn unreachable_node_is_reported_and_loses_its_names() {
    let mut state = locked();
    receive(
        &mut state,
        cast(term!({new_nodes, b, [{insert, {name, (pid("c")), method}}], [], [{c, 8}], []})),
    );
    assert_eq!(
        (state.unsynced().len(), state.table.entries().count()),
        (2, 1)
    );
    state.unreachable(&atom!("c"));
    assert_eq!(
        (state.unsynced().len(), state.table.entries().count()),
        (1, 0)
    );
    assert!(state.effects.contains(&Effect::Send(
        atom!("b"),
        term!({lost_connection, a, 0, 1, c})
    )));
}

#[test]
fn names_locks_and_dials_are_bounded() {
    let mut state = locked();
    for n in 0..1000 {
        receive(&mut state, call(term!({register, (n), (pid("b")), method})));
    }
    assert!((100..200).contains(&state.table.entries().count()));
    let locks = |state: &mut State, resource| {
        state.table.set_lock(
            &Term::atom(resource),
            &term!(requester),
            &pid("a"),
            &mut Vec::new(),
        )
    };
    assert!(!locks(&mut state, "door") && locks(&mut state, "global"));
    state.handle(Input::Down(pid("b")));
    assert!(locks(&mut state, "door"));
    let nodes = Term::list((0..2 * MAX_DIALS).map(|n| pid(&format!("n{n}")).node));
    let dials = receive(&mut state, cast(term!({new_nodes, b, [], [], (nodes), []})));
    assert_eq!((dials.len(), state.known.len()), (MAX_DIALS, MAX_DIALS));
}

#[test]
fn malformed_messages_leave_nothing_after_the_peer_is_gone() {
    let join = [
        term!({lock_set, (pid("b")), true, [], 1}),
        term!({exchange, b, [{name, (pid("b")), method}], [], 1}),
        term!({resolved, b, [], [], unused, [], 1}),
        term!({new_nodes, b, [], [], [b], []}),
        term!({set_lock, {door, me}}),
        term!({register, other, (pid("b")), method}),
        term!({lost_connection, b, 1, 1, a}),
    ];
    let odd = term!([a, -1, {}, [a], [{}], [b | b], "text", (u128::MAX)]);

    for (step, message) in join.iter().enumerate() {
        let fields = message.as_tuple().unwrap();
        for (at, odd) in
            (0..fields.len()).flat_map(|at| odd.as_list().unwrap().iter().map(move |odd| (at, odd)))
        {
            let mut state = locked();
            let mut messages = join.clone();
            let mut fields = fields.to_vec();
            fields[at] = odd.clone();
            messages[step] = Term::tuple(fields);

            for message in messages
                .into_iter()
                .flat_map(|it| [cast(it.clone()), call(it.clone()), it])
            {
                receive(&mut state, message);
            }

            state.handle(Input::NodeDown(atom!("b")));
            assert!(state.known.is_empty() && state.exchange.is_none());
            assert_eq!(state.table.owners_on(&atom!("b")), []);
        }
    }
}
