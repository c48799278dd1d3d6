//! Atoms that the sending half caches.

use trunkline_etf::{Atom, Limits as TermLimits, Term, atom};
use trunkline_proto::conn::{
    ConnectionError, DEFAULT_TICK_TIME, Inbound, Limits, Payload, Sending,
};
use trunkline_proto::control::Control;
use trunkline_proto::{Flags, Instant};

use super::{drain, inbound, outbound, payload, pid};
use crate::mutate::Random;

/// Atoms of any number and length, slots that are overwritten, and funs that contain their own
/// length.
#[test]
fn atoms_survive_the_cache() {
    let mut random = Random::seeded();
    let sending = Sending::default()
        .with_atom_cache(true)
        .with_whole(2000)
        .with_piece(500);
    let mut outbound = outbound(sending);
    let mut inbound = inbound();
    let names: Vec<_> = (0..6000)
        .map(|number| {
            let text = match number % 7 {
                0 => format!("{number}"),
                1 => "é".repeat(200) + &number.to_string(),
                2 => "x".repeat(number % 250),
                _ => format!("Elixir.Some.Module{number}.Name"),
            };
            Atom::new(&text).unwrap()
        })
        .collect();
    let fun = Term::decode(&FUN.to_vec().into(), &TermLimits::default()).unwrap();
    for round in 0..600 {
        let few = if round % 3 == 0 { names.len() } else { 300 };
        let count = random.below(400);
        let mut items: Vec<Term> = (0..count)
            .map(|_| Term::from(names[random.below(few)].clone()))
            .collect();
        if random.below(4) == 0 {
            items.push(fun.clone());
            items.extend(items.clone().into_iter().take(9));
        }
        let term = Term::list(items);
        let to = names[random.below(few)].clone();
        let control = Control::RegSend {
            from: pid(u32::try_from(random.below(5)).unwrap()),
            to,
            token: None,
        };
        outbound
            .push(Instant::ZERO, &control, Payload::Term(&term))
            .unwrap();
        let wire = drain(&mut outbound);
        inbound.read_buf().extend_from_slice(&wire);
        let signal = inbound.next().unwrap().unwrap();
        assert_eq!(signal.control, control);
        assert_eq!(payload(&signal), term);
        assert!(inbound.next().is_none());
    }
}

/// `fun erl_eval:…` as OTP sends it: module, free variables, a pid; see the etf vectors.
const FUN: &[u8] = &[
    131, 112, 0, 0, 0, 76, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 0, 0, 0, 1, 0,
    0, 0, 1, 119, 3, b'm', b'o', b'd', 97, 1, 97, 2, 88, 119, 3, b'a', b'@', b'h', 0, 0, 0, 1, 0,
    0, 0, 0, 0, 0, 0, 1, 119, 18, b'f', b'r', b'e', b'e', b'_', b'v', b'a', b'r', b'i', b'a', b'b',
    b'l', b'e', b'_', b'a', b't', b'o', b'm',
];

/// The second time, an atom is sent as a number.
#[test]
fn an_atom_is_sent_once() {
    let mut outbound = outbound(Sending::default().with_atom_cache(true));
    let control = Control::RegSend {
        from: pid(1),
        to: atom!("some_registered_name"),
        token: None,
    };
    let term = Term::tuple([Term::atom("some_word"), Term::atom("some_word")]);
    let mut sizes = Vec::new();
    for _ in 0..3 {
        outbound
            .push(Instant::ZERO, &control, Payload::Term(&term))
            .unwrap();
        sizes.push(drain(&mut outbound).len());
    }
    // Four atoms of 39 bytes, each with a length byte. The unused cookie of a message is `''`.
    assert_eq!(sizes[0] - sizes[1], 39 + 4);
    assert_eq!(sizes[1], sizes[2]);
}

#[test]
fn the_peers_cache_is_limited() {
    let flags = Flags::hidden_default();
    let limits = Limits::default().with_atoms(4);
    let mut inbound = Inbound::new(Instant::ZERO, flags, DEFAULT_TICK_TIME, limits);
    let mut outbound = outbound(Sending::default().with_atom_cache(true));
    let mut push = |text: &str| {
        let control = Control::RegSend {
            from: pid(1),
            to: Atom::new(text).unwrap(),
            token: None,
        };
        outbound
            .push(Instant::ZERO, &control, Payload::Term(&Term::nil()))
            .unwrap();
        inbound.read_buf().extend_from_slice(&drain(&mut outbound));
        inbound.next().unwrap().map(drop)
    };
    assert_eq!((push("first"), push("second")), (Ok(()), Ok(())));
    assert_eq!(push("second"), Ok(()));
    assert_eq!(
        push("third"),
        Err(ConnectionError::TooManyAtoms { limit: 4 })
    );
}
