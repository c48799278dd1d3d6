//! Strict mode, in which `nil` is not a string.

use std::fmt::Debug;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use trunkline_etf::Strict;

implements!(Strict<u32>: Clone + Copy + Debug + DeserializeOwned + Eq + PartialEq + Send + Sync);
implements!(Strict<&'static str>: Deserialize<'static>);
const _: fn(String) -> Strict<String> = Strict;
