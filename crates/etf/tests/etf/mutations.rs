//! Damaged terms give an error or a valid term, and memory use follows the input.
#![allow(missing_docs, clippy::unwrap_used, reason = "tests")]

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::counting::measured;
use crate::mutate::Random;
use crate::sample::sample;
use crate::support;
use crate::support::{malformed, release};
use bytes::Bytes;
use trunkline_etf::{Decoder, Limits, Term, atom};

const CASES: usize = 200_000;
/// As in `allocation.rs`: an element of 24 bytes, as a value, and in its list with room to grow.
const PER_BYTE: usize = 96;
const CONSTANT: usize = 64 << 10;
const INFLATED: usize = 64 << 10;

#[test]
fn damaged_terms_give_errors_or_valid_terms() {
    let mut random = Random::seeded();
    let limits = Limits::default().with_inflated(INFLATED);
    let vectors: Vec<Bytes> = ["25", "27", "29"]
        .into_iter()
        .flat_map(release)
        .chain(malformed())
        .map(|vector| vector.bytes())
        .filter(|bytes| bytes.len() < 1_000)
        .collect();
    let mut sound = 0;
    for _ in 0..sample(CASES) {
        let mut bytes = random.of(&vectors).to_vec();
        let other = random.of(&vectors).clone();
        random.damage(&mut bytes, &other);
        let bytes = Bytes::from(bytes);
        let (result, peak) = measured(|| Term::decode_prefix(&bytes, &limits));
        let inflated = if bytes.get(1) == Some(&80) {
            INFLATED
        } else {
            0
        };
        let allowed = (bytes.len() + inflated) * PER_BYTE + CONSTANT;
        assert!(peak <= allowed, "{peak} bytes for {bytes:?}: {result:?}");
        if let Ok((term, used)) = result {
            assert!(used <= bytes.len());
            check_valid(&term, &bytes);
            sound += 1;
        }
    }
    assert!(
        sound > sample(CASES) / 50,
        "only {sound} got through: too much damage"
    );
}

#[test]
fn damaged_frame_terms_give_errors_or_valid_terms() {
    let mut random = Random::seeded();
    let atoms = [
        atom!("a"),
        atom!("node@host"),
        atom!("an.atom.longer.than.inline"),
    ];
    let limits = Limits::default();
    let vectors: Vec<Bytes> = release("29").iter().map(support::Vector::bytes).collect();
    let vectors: Vec<Bytes> = vectors
        .into_iter()
        .filter(|bytes| bytes.len() < 300)
        .collect();
    for _ in 0..sample(CASES) / 4 {
        let mut bytes = random.of(&vectors).slice(1..).to_vec();
        // References to existing atoms and to missing ones.
        let at = random.below(bytes.len());
        let place = u8::try_from(random.below(5)).unwrap();
        bytes.splice(at..at, [82, place]);
        let other = random.of(&vectors).clone();
        random.damage(&mut bytes, &other);
        let bytes = Bytes::from(bytes);
        let mut decoder = Decoder::new(bytes.clone(), &limits).atoms(&atoms);
        while let Ok(term) = decoder.term() {
            check_valid(&term, &bytes);
            assert_eq!(decoder.used() + decoder.remaining().len(), bytes.len());
        }
    }
}

/// Encodes to bytes that decode to the same term. Can be printed, compared and hashed.
fn check_valid(term: &Term, bytes: &Bytes) {
    let encoded = Bytes::from(term.to_vec());
    assert_eq!(encoded.len(), 1 + term.encoded_len(), "{bytes:?}");
    let again = Term::decode(&encoded, &Limits::default());
    assert_eq!(again.as_ref(), Ok(term), "{bytes:?}");
    let again = again.unwrap();
    assert!(
        again.cmp(term).is_eq() && hash(&again) == hash(term),
        "{bytes:?}"
    );
    assert_eq!(again.to_string(), term.to_string(), "{bytes:?}");
    assert_eq!(again.to_vec(), encoded, "{bytes:?}");
}

fn hash(term: &Term) -> u64 {
    let mut hasher = DefaultHasher::new();
    term.hash(&mut hasher);
    hasher.finish()
}
