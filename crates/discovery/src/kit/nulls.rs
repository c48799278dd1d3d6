//! Reads the `null` that APIs write for empty fields, so that it fails no listing.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};
use trunkline_reconcile::evidence::Labels;

/// Reads `null` as the empty value.
pub(crate) fn nullable<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    input: D,
) -> Result<T, D::Error> {
    Option::deserialize(input).map(Option::unwrap_or_default)
}

/// Reads tags or labels. The map and each value may be `null`.
pub(crate) fn nullable_labels<'de, D: Deserializer<'de>>(input: D) -> Result<Labels, D::Error> {
    let all: BTreeMap<String, Option<String>> = nullable(input)?;
    let all = all.into_iter();
    Ok(all
        .map(|(key, value)| (key, value.unwrap_or_default()))
        .collect())
}
