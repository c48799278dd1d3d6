//! The options of the sending half: fragments and turns of senders. A failing test prints its
//! seed; `TRUNKLINE_SEED` runs only that one.

mod atom_cache;
mod reassembly;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::counting::measured;
use crate::mutate::{Random, seeds};
use crate::sample::sample;
use bytes::{BufMut, Bytes};
use trunkline_etf::{Limits as TermLimits, Pid, Term, atom};
use trunkline_proto::conn::{
    ConnectionError, DEFAULT_TICK_TIME, Inbound, Limits, Origin, Outbound, Payload, Portion,
    Sending, Signal,
};
use trunkline_proto::control::{Control, PidOrName};
use trunkline_proto::{Flags, Instant};

fn outbound(sending: Sending) -> Outbound {
    let flags = Flags::hidden_default();
    Outbound::new(Instant::ZERO, flags, flags, DEFAULT_TICK_TIME).with_sending(sending)
}

fn inbound() -> Inbound {
    let flags = Flags::hidden_default();
    Inbound::new(Instant::ZERO, flags, DEFAULT_TICK_TIME, Limits::default())
}

fn pid(id: u32) -> Pid {
    Pid {
        node: atom!("a@10.0.0.1"),
        id,
        serial: 0,
        creation: 1,
    }
}

fn send(from: u32, to: u32) -> Control {
    Control::SendSender {
        from: pid(from),
        to: pid(to),
        token: None,
    }
}

fn payload(signal: &Signal) -> Term {
    let raw = signal.payload.as_ref().unwrap();
    raw.decode(&TermLimits::default()).unwrap()
}

/// Reads like a socket, into the spare capacity and no more.
fn read(inbound: &mut Inbound, bytes: &mut &[u8], most: usize) -> usize {
    let buffer = inbound.read_buf();
    let room = (buffer.capacity() - buffer.len()).min(most).max(1);
    let (piece, rest) = bytes.split_at(room.min(bytes.len()));
    buffer.put_slice(piece);
    *bytes = rest;
    inbound.advance(Instant::ZERO);
    piece.len()
}

/// Everything that waits, as one stream.
fn drain(outbound: &mut Outbound) -> Vec<u8> {
    let mut wire = Vec::new();
    while !outbound.is_empty() {
        let bytes = outbound.segments().collect::<Vec<_>>().concat();
        outbound.sent(bytes.len());
        wire.extend(bytes);
    }
    assert_eq!(outbound.queued(), 0);
    wire
}

/// The frames of a stream: kind and length of the body.
fn frames(mut wire: &[u8]) -> Vec<(u8, usize)> {
    let mut frames = Vec::new();
    while let Some((length, rest)) = wire.split_first_chunk() {
        let length = u32::from_be_bytes(*length) as usize;
        frames.push((rest[1], length));
        wire = &rest[length..];
    }
    frames
}

fn signals(wire: &[u8]) -> Vec<Signal> {
    let mut inbound = inbound();
    inbound.read_buf().extend_from_slice(wire);
    inbound.map(Result::unwrap).collect()
}

const WHOLE: u8 = 68;
const FIRST: u8 = 69;
const NEXT: u8 = 70;

#[test]
fn payloads_up_to_256_kib_go_whole() {
    let mut outbound = outbound(Sending::default());
    let mut push = |len: usize| {
        let term = Term::binary(vec![1; len]);
        outbound
            .push(Instant::ZERO, &send(1, 2), Payload::Term(&term))
            .unwrap();
        let kinds: Vec<_> = frames(&drain(&mut outbound))
            .into_iter()
            .map(|(kind, _)| kind)
            .collect();
        kinds
    };
    let limit = 256 << 10;
    // Tag and length of the binary belong to the payload.
    assert_eq!(push(limit - 5), [WHOLE]);
    assert_eq!(push(limit - 4), [FIRST, NEXT]);
    assert_eq!(push(2 * limit), [FIRST, NEXT, NEXT]);

    let flags = Flags::hidden_default().without(Flags::FRAGMENTS);
    let mut outbound = Outbound::new(Instant::ZERO, flags, flags, DEFAULT_TICK_TIME);
    let term = Term::binary(vec![1; 2 * limit]);
    outbound
        .push(Instant::ZERO, &send(1, 2), Payload::Term(&term))
        .unwrap();
    assert_eq!(frames(&drain(&mut outbound)).len(), 1, "not negotiated");
}

#[test]
fn a_large_binary_is_cut_and_not_copied() {
    let large = Bytes::from(vec![7; 3 << 20]);
    let mut outbound = outbound(Sending::default());
    let term = Term::tuple([Term::atom("data"), Term::binary(large.clone())]);
    let ((), peak) = measured(|| {
        let queued = outbound
            .push(Instant::ZERO, &send(1, 2), Payload::Term(&term))
            .unwrap();
        assert!(queued.bytes > large.len());
        let range = large.as_ptr_range();
        let mut shared = 0;
        while !outbound.is_empty() {
            let segments: Vec<_> = outbound.segments().collect();
            shared += segments
                .iter()
                .filter(|segment| range.contains(&segment.as_ptr()))
                .map(|segment| segment.len())
                .sum::<usize>();
            let ready = segments.iter().map(|segment| segment.len()).sum();
            assert!(ready <= 2 * (256 << 10) + 4096, "{ready}");
            outbound.sent(ready);
        }
        // The last piece is small and therefore copied.
        assert!(shared + 4096 > large.len(), "the very same memory");
    });
    assert!(peak < 64 << 10, "{peak}");
}

/// The number of frames of a message of `len` bytes, and the most bytes that were ready at once.
/// `between` says whether a message of another sender goes between.
fn frames_of(outbound: &mut Outbound, len: usize, between: bool) -> (usize, usize) {
    let now = Instant::ZERO;
    let (large, small) = (Term::binary(vec![1; len]), Term::atom("between"));
    outbound
        .push(now, &send(1, 2), Payload::Term(&large))
        .unwrap();
    if between {
        let small = Payload::Term(&small);
        outbound.push(now, &send(3, 2), small).unwrap();
    }
    let (mut wire, mut most) = (Vec::new(), 0);
    let mut portion = Portion::default();
    loop {
        outbound.take(&mut portion);
        if portion.is_empty() {
            break;
        }
        most = most.max(portion.len());
        for segment in portion.segments() {
            wire.extend_from_slice(segment);
        }
        portion.sent(portion.len());
    }
    let frames = frames(&wire);
    let fragments = frames.iter().filter(|(kind, _)| *kind != WHOLE);
    (fragments.count(), most)
}

/// Pieces are small while messages of others go between them. After a long time without any,
/// several are written at once.
#[test]
fn piece_size_follows_the_traffic() {
    let mut outbound = outbound(Sending::default());
    let mib = 1 << 20;
    let len = (8 << 20) - 100;
    // Ignores the few bytes of a head.
    let about = |(fragments, most): (usize, usize)| (fragments, most / 4096 * 4096);
    let mut next = |between| about(frames_of(&mut outbound, len, between));
    assert_eq!(next(false), (32, mib / 4));
    // The pieces and the first portion of this message were already chosen.
    let (fragments, most) = next(true);
    assert!(fragments == 32 && most <= mib / 4 + 8192, "{most}");
    // One frame is the rest of the previous sender's turn.
    assert_eq!(next(false), (128, mib / 16));
    // The answer to such a message may come much later.
    for _ in 0..29 {
        assert_eq!(next(false), (128, mib / 16));
    }
    for _ in 0..2 {
        next(false);
    }
    assert_eq!(next(false), (32, mib));
}

#[test]
fn later_messages_of_a_sender_wait_and_others_go_between() {
    let mut outbound = outbound(Sending::default().with_whole(1000).with_piece(1000));
    let large = Term::binary(vec![1; 10_000]);
    let link = Control::Link {
        from: pid(1),
        to: pid(2),
    };
    let now = Instant::ZERO;
    outbound
        .push(now, &send(1, 2), Payload::Term(&large))
        .unwrap();
    outbound.push(now, &link, Payload::None).unwrap();
    outbound
        .push(now, &send(3, 2), Payload::Term(&Term::atom("between")))
        .unwrap();
    outbound
        .push(now, &send(4, 2), Payload::Term(&large))
        .unwrap();
    let wire = drain(&mut outbound);
    let seen: Vec<_> = signals(&wire).into_iter().map(|s| s.control).collect();
    assert_eq!(seen, [send(3, 2), send(1, 2), link, send(4, 2)]);
    // Both large messages take turns: the second begins long before the first ends.
    let firsts: Vec<_> = frames(&wire)
        .iter()
        .enumerate()
        .filter(|(_, (kind, _))| *kind == FIRST)
        .map(|(at, _)| at)
        .collect();
    assert!(firsts[1] < 5, "{firsts:?}");
}

/// Only the name of the ended process is known, so any waiting message may be its own.
#[test]
fn message_of_unknown_sender_comes_after_everything() {
    let mut outbound = outbound(Sending::default().with_whole(1000).with_piece(1000));
    let large = Term::binary(vec![1; 10_000]);
    let reference = trunkline_etf::Reference::new(atom!("b@h"), 1, &[1, 2, 3]).unwrap();
    let down = Control::PayloadMonitorPExit {
        from: PidOrName::Name(atom!("server")),
        to: pid(9),
        reference,
    };
    for from in [1, 2] {
        outbound
            .push(Instant::ZERO, &send(from, 9), Payload::Term(&large))
            .unwrap();
    }
    let reason = Term::atom("normal");
    outbound
        .push(Instant::ZERO, &down, Payload::Term(&reason))
        .unwrap();
    let seen: Vec<_> = signals(&drain(&mut outbound))
        .into_iter()
        .map(|s| s.control)
        .collect();
    assert_eq!(seen, [send(1, 9), send(2, 9), down]);
}

/// Small messages without a pause and a large one don't starve each other.
#[test]
fn senders_do_not_starve_each_other() {
    let mut outbound = outbound(Sending::default().with_piece(10_000).with_whole(10_000));
    let large = Term::binary(vec![1; 200_000]);
    let small = Term::binary(vec![2; 1000]);
    outbound
        .push(Instant::ZERO, &send(1, 2), Payload::Term(&large))
        .unwrap();
    let mut between = 0;
    let mut inbound = inbound();
    for _ in 0..1000 {
        // More is queued than written, so the queue never gets short.
        for _ in 0..2 {
            outbound
                .push(Instant::ZERO, &send(3, 2), Payload::Term(&small))
                .unwrap();
        }
        let bytes = outbound.segments().collect::<Vec<_>>().concat();
        let bytes = &bytes[..bytes.len().min(1500)];
        inbound.read_buf().extend_from_slice(bytes);
        outbound.sent(bytes.len());
        for signal in inbound.by_ref() {
            if signal.unwrap().control == send(1, 2) {
                // The large message gets about half of the connection.
                assert!((100..400).contains(&between), "{between}");
                return;
            }
            between += 1;
        }
    }
    panic!("the large message never came");
}

/// A number for sender, receiver and position, and bytes to find losses.
fn message(number: u64, len: usize) -> Term {
    let fill = number.to_be_bytes()[7];
    Term::tuple([
        Term::from(number),
        Term::atom("message"),
        Term::binary(vec![fill; len]),
        Term::list(vec![Term::from(number % 1000); len / 50]),
    ])
}

/// Senders of messages of any size, stalls, and a stream that is cut anywhere. For each sender and
/// receiver the messages arrive in order, once, and without losses.
#[test]
fn between_two_processes_order_is_kept() {
    for seed in seeds(sample(40)) {
        one_run(&mut Random(seed));
    }
}

type Message = (Control, Option<Term>);

fn one_run(random: &mut Random) {
    let largest_piece = if random.below(4) == 0 { 200 } else { 40_000 };
    let sending = Sending::default()
        .with_whole(1 + random.below(40_000))
        .with_piece(1 + random.below(largest_piece))
        .with_atom_cache(random.below(2) == 0);
    let mut outbound = outbound(sending);
    let mut inbound = inbound();
    let mut sent: BTreeMap<(u32, u32), VecDeque<Message>> = BTreeMap::new();
    // The network: written and not yet read.
    let mut network = VecDeque::new();
    let senders = 1 + random.below(5);
    // Whether this is a SEND, which does not name its sender, and whether the caller does.
    let (anonymous, named) = (random.below(3) == 0, random.below(2) == 0);
    let mut left = 20 + random.below(60);
    let mut number = 0;
    // The senders, by message number.
    let mut senders_of = vec![0];
    let mut received = 0;
    let mut expected = 0;
    while left > 0 || !outbound.is_empty() || !network.is_empty() {
        // Sometimes a burst, sometimes no message at all.
        for _ in 0..random.below(4).min(left) {
            left -= 1;
            let from = u32::try_from(random.below(senders)).unwrap();
            let to = 100 + u32::try_from(random.below(2)).unwrap();
            number += 1;
            let (control, term) = if random.below(5) == 0 {
                let control = Control::UnlinkId {
                    id: number,
                    from: pid(from),
                    to: pid(to),
                };
                (control, None)
            } else {
                let largest = *random.of(&[10, 1000, 60_000, 400_000]);
                let len = random.below(largest);
                let control = if anonymous && random.below(3) == 0 {
                    let (to, token) = (pid(to), None);
                    Control::Send { to, token }
                } else {
                    send(from, to)
                };
                (control, Some(message(number, len)))
            };
            let payload = term.as_ref().map_or(Payload::None, Payload::Term);
            let from_pid = pid(from);
            let origin = Origin {
                from: named.then_some(&from_pid),
                waited: random.below(2) == 0,
            };
            outbound
                .push_of(Instant::ZERO, origin, &control, payload)
                .unwrap();
            senders_of.push(from);
            expected += 1;
            sent.entry((from, to))
                .or_default()
                .push_back((control, term));
        }
        // The socket accepts part of it, or nothing.
        if random.below(3) > 0 {
            let ready = outbound.segments().collect::<Vec<_>>().concat();
            assert_eq!(ready.is_empty(), outbound.is_empty());
            let taken = random.below(2 * ready.len() + 1).min(ready.len());
            network.extend(&ready[..taken]);
            outbound.sent(taken);
        }
        if random.below(3) > 0 {
            let some = random.below(network.len() + 1);
            let bytes: Vec<u8> = network.drain(..some).collect();
            let mut rest = &bytes[..];
            while !rest.is_empty() {
                read(&mut inbound, &mut rest, 1 + random.below(70_000));
                for signal in inbound.by_ref() {
                    let signal = signal.unwrap();
                    let (from, to) = ends(&signal, &senders_of);
                    let (control, term) = sent
                        .get_mut(&(from, to))
                        .and_then(VecDeque::pop_front)
                        .expect("only what was sent, and once");
                    assert_eq!(signal.control, control);
                    assert_eq!(signal.payload.is_some(), term.is_some());
                    if let Some(term) = term {
                        assert_eq!(payload(&signal), term);
                    }
                    received += 1;
                }
            }
        }
    }
    assert_eq!(received, expected, "nothing is lost");
    assert_eq!(outbound.queued(), 0);
}

/// Sender and receiver. A message without a sender has a number.
fn ends(signal: &Signal, senders_of: &[u32]) -> (u32, u32) {
    match &signal.control {
        Control::SendSender { from, to, .. } | Control::UnlinkId { from, to, .. } => {
            (from.id, to.id)
        }
        Control::Send { to, .. } => {
            let message = payload(signal);
            let number = message.as_tuple().unwrap()[0].as_u64().unwrap();
            (senders_of[usize::try_from(number).unwrap()], to.id)
        }
        other => panic!("nobody sent {other:?}"),
    }
}

#[test]
fn tick_intensity() {
    let at = |millis| Instant::at(Duration::from_millis(millis));
    let flags = Flags::hidden_default();
    let time = Duration::from_secs(40);
    for (intensity, interval) in [(4, 10_000), (10, 4000), (1000, 40), (5000, 40), (0, 40_000)] {
        let outbound =
            Outbound::new(Instant::ZERO, flags, flags, time).with_tick_intensity(intensity);
        assert_eq!(outbound.poll_timeout(), Some(at(interval)));
        let mut inbound = Inbound::new(Instant::ZERO, flags, time, Limits::default())
            .with_tick_intensity(intensity);
        assert_eq!(inbound.poll_timeout(), Some(at(40_000 + interval)));
        inbound.handle_timeout(at(40_000 + interval));
        assert_eq!(
            inbound.next().map(Result::unwrap_err),
            Some(ConnectionError::TickTimeout)
        );
    }
}

/// A sender waits for its own large message, not for those of others.
#[test]
fn large_message_delays_only_its_own_sender() {
    let mut outbound = outbound(Sending::default());
    let large = Term::binary(vec![5; 4 << 20]);
    let now = Instant::ZERO;
    let first = outbound
        .push(now, &send(1, 9), Payload::Term(&large))
        .unwrap();
    assert_eq!(first.before, 0);
    assert!(outbound.before(&pid(1)) > 4 << 20);
    assert!(outbound.before(&pid(2)) <= 512 << 10, "what is ready");
    let small = Term::atom("small");
    let other = outbound
        .push(now, &send(2, 9), Payload::Term(&small))
        .unwrap();
    assert!(other.before <= 512 << 10);
    assert!(other.bytes > 4 << 20);
    drain(&mut outbound);
    assert_eq!(outbound.before(&pid(1)), 0);
}
