//! The receiving half puts fragments together, however the stream is cut.

use trunkline_etf::Term;
use trunkline_proto::Instant;
use trunkline_proto::conn::{ConnectionError, Payload, Sending};

use super::{FIRST, NEXT, drain, inbound, message, outbound, payload, read, send};
use crate::counting::measured;

/// One stream with fragments of two senders and cached atoms, cut in two at each byte.
#[test]
fn the_stream_may_be_cut_at_every_place() {
    let sending = Sending::default()
        .with_whole(300)
        .with_piece(200)
        .with_atom_cache(true);
    let mut outbound = outbound(sending);
    let mut expected = Vec::new();
    for number in 0..6 {
        let term = message(number, 400);
        let from = u32::try_from(number % 2).unwrap();
        outbound
            .push(Instant::ZERO, &send(from, 9), Payload::Term(&term))
            .unwrap();
        expected.push(term);
    }
    let wire = drain(&mut outbound);
    for cut in 0..wire.len() {
        let (before, after) = wire.split_at(cut);
        let mut inbound = inbound();
        let mut seen = Vec::new();
        for part in [before, after] {
            inbound.read_buf().extend_from_slice(part);
            seen.extend(inbound.by_ref().map(|signal| payload(&signal.unwrap())));
        }
        seen.sort();
        assert_eq!(seen, expected, "cut at {cut}");
    }
}

/// A fragment with many missing bytes is read straight into its message.
#[test]
fn a_large_fragment_is_read_to_its_place() {
    // Four fragments. The last one is large, too.
    let large = Term::binary(vec![5; (4 << 20) - 100]);
    let mut sender = outbound(Sending::default().with_piece(1 << 20));
    sender
        .push(Instant::ZERO, &send(1, 2), Payload::Term(&large))
        .unwrap();
    let wire = drain(&mut sender);
    let mut inbound = inbound();
    let mut rest = &wire[..];
    let mut last = std::ptr::null();
    let mut done = None;
    while !rest.is_empty() {
        last = inbound.read_buf().as_ptr();
        read(&mut inbound, &mut rest, 300_000);
        done = done.or_else(|| inbound.next().map(Result::unwrap));
    }
    let done = done.unwrap();
    let raw = done.payload.as_ref().unwrap();
    assert!(
        raw.bytes().as_ptr_range().contains(&last),
        "the last bytes were not moved"
    );
    assert_eq!(payload(&done), large);
}

/// Bytes that are read beyond the end of a large fragment belong to the next frame, however many
/// they are.
#[test]
fn bytes_beyond_a_large_fragment_are_the_next_frame() {
    let mut sender = outbound(Sending::default());
    let large = Term::binary(vec![5; 600_000]);
    for from in [1, 2] {
        sender
            .push(Instant::ZERO, &send(from, 9), Payload::Term(&large))
            .unwrap();
    }
    let wire = drain(&mut sender);
    for step in [70_000, 300_000, 500_000] {
        let mut inbound = inbound();
        let mut seen = Vec::new();
        for part in wire.chunks(step) {
            inbound.read_buf().extend_from_slice(part);
            seen.extend(inbound.by_ref().map(|signal| payload(&signal.unwrap())));
        }
        assert_eq!(seen, [large.clone(), large.clone()], "{step}");
    }
}

/// The memory of a fragmented message follows the received bytes, not the claimed length.
#[test]
fn reassembly_allocates_for_received_bytes() {
    let large = Term::binary(vec![5; 8 << 20]);
    let mut sender = outbound(Sending::default().with_piece(8 << 20));
    sender
        .push(Instant::ZERO, &send(1, 2), Payload::Term(&large))
        .unwrap();
    // A small first fragment, then one that claims 64 MiB and delivers 1 MiB.
    let mut control = Vec::new();
    send(1, 2).to_term().encode_bare(&mut control);
    let numbers = |fragment: u64| [7_u64.to_be_bytes(), fragment.to_be_bytes()].concat();
    let first = [&[131, FIRST][..], &numbers(2), &[0], &control].concat();
    let mut wire = u32::try_from(first.len()).unwrap().to_be_bytes().to_vec();
    wire.extend(first);
    wire.extend((60_u32 << 20).to_be_bytes());
    wire.extend([&[131, NEXT][..], &numbers(1), &[109]].concat());
    wire.resize(wire.len() + (1 << 20), 0);
    let (_, peak) = measured(|| {
        let mut inbound = inbound();
        let mut rest = &wire[..];
        while !rest.is_empty() {
            read(&mut inbound, &mut rest, usize::MAX);
            assert!(inbound.next().is_none());
        }
    });
    assert!(peak < 5 << 20, "{peak}");
}

#[test]
fn a_fragment_out_of_order_is_refused_before_it_has_come() {
    let mut inbound = inbound();
    let numbers = [7_u64.to_be_bytes(), 1_u64.to_be_bytes()].concat();
    let head = [&[131, NEXT][..], &numbers].concat();
    inbound
        .read_buf()
        .extend_from_slice(&(1_u32 << 20).to_be_bytes());
    inbound.read_buf().extend_from_slice(&head);
    assert_eq!(
        inbound.next().map(Result::unwrap_err),
        Some(ConnectionError::FragmentOutOfOrder {
            sequence: 7,
            fragment: 1
        })
    );
}
