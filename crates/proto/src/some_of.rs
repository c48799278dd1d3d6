//! Lists in messages.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;

/// `a, b`, or `a, b and 3 more` if there are more than `most` items.
pub fn some_of(most: usize, items: impl IntoIterator<Item = impl Display>) -> String {
    let mut items = items.into_iter().fuse();
    let named = items.by_ref().take(most).map(|item| item.to_string());
    let named = Vec::from_iter(named).join(", ");
    match items.count() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::some_of;

    #[test]
    fn items_past_the_limit_are_counted() {
        let lists = [0, 2, 3].map(|count| some_of(2, 0..count));
        assert_eq!(lists, ["", "0, 1", "0, 1 and 1 more"]);
    }
}
