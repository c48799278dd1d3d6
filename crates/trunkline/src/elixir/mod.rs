//! Elixir's own types, in both directions. The [guide](crate::guide::elixir_types) has examples.
//!
//! [`Range`], [`Charlist`], [`Iodata`] and [`Ip`] are types to use as they are. The types of other
//! crates need a Cargo feature, and `#[serde(with = "trunkline::elixir")]` on the field:
//!
//! | Elixir | Rust | feature |
//! |---|---|---|
//! | `Date` | `chrono::NaiveDate` | `chrono` |
//! | `NaiveDateTime` | `chrono::NaiveDateTime` | `chrono` |
//! | `DateTime` | `chrono::DateTime<Utc>` | `chrono` |
//! | `Decimal` | `rust_decimal::Decimal` | `rust_decimal` |

#[cfg(feature = "chrono")]
mod calendar;
mod charlist;
#[cfg(feature = "rust_decimal")]
mod decimal;
mod iodata;
mod ip;
mod range;
mod struct_key;
mod with;

pub use charlist::Charlist;
pub use iodata::Iodata;
pub use ip::Ip;
pub use range::Range;
pub use with::{Value, deserialize, serialize};
