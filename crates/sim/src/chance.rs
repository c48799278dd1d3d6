//! Randomness that doesn't depend on order.

use std::time::Duration;

/// Answers each question from the seed and the question alone. Two runs of one seed draw the same
/// delays, even if one of them has agents and asks more questions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Chance(u64);

impl Chance {
    /// The same seed gives the same answers.
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// A pseudo-random number.
    pub(crate) fn draw(self, question: &[u64]) -> u64 {
        question.iter().fold(mix(self.0), |hash, part| {
            mix(hash ^ part.wrapping_mul(0x9E37_79B9_7F4A_7C15))
        })
    }

    /// A number below `end`, which is not 0.
    pub(crate) fn below(self, end: usize, question: &[u64]) -> usize {
        (self.draw(question) % end as u64) as usize
    }

    /// A duration from `low` to `high`, in microseconds.
    pub(crate) fn between(self, low: Duration, high: Duration, question: &[u64]) -> Duration {
        let width = high.saturating_sub(low).as_micros() as u64 + 1;
        low + Duration::from_micros(self.draw(question) % width)
    }
}

/// Draws one number after the other.
pub(crate) struct Generator {
    chance: Chance,
    drawn: u64,
}

impl Generator {
    pub(crate) const fn new(seed: u64) -> Self {
        let chance = Chance::new(seed);
        Self { chance, drawn: 0 }
    }

    /// A number from `low` to `high`.
    pub(crate) fn from(&mut self, low: usize, high: usize) -> usize {
        self.drawn += 1;
        low + self.chance.below(high - low + 1, &[self.drawn, 5])
    }

    pub(crate) fn once_in(&mut self, times: usize) -> bool {
        self.from(1, times) == 1
    }

    pub(crate) fn seconds(&mut self, low: usize, high: usize) -> Duration {
        Duration::from_millis(self.from(low * 1000, high * 1000) as u64)
    }
}

/// The finalizer of SplitMix64.
const fn mix(z: u64) -> u64 {
    let z = z.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}
