//! How many cases a test plays. The tests of other crates include this file too.

/// A fifth of these cases, or all with `ALL_CASES`, which the long tier sets.
pub(crate) fn sample<N: From<u8> + std::ops::Div<Output = N> + Ord>(all: N) -> N {
    match std::env::var_os("ALL_CASES") {
        Some(_) => all,
        None => (all / N::from(5)).max(N::from(1)),
    }
}
