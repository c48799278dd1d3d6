//! The functions that `#[serde(with = "trunkline::elixir")]` calls.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A type for `#[serde(with = "trunkline::elixir")]`: one of the [table](super), or an `Option` or
/// a `Vec` of one. Other crates can't implement it.
#[diagnostic::on_unimplemented(
    message = "`trunkline::elixir` does not convert `{Self}`",
    note = "`NaiveDate`, `NaiveDateTime` and `DateTime<Utc>` need the feature `chrono` of trunkline",
    note = "`Decimal` needs the feature `rust_decimal` of trunkline"
)]
pub trait Value: Sealed {}

/// Seals [`Value`], because other crates can't name it.
pub trait Sealed: Sized {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;
    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error>;
}

/// Writes a value as Elixir's struct. Nanoseconds are truncated to microseconds.
///
/// # Errors
/// For a leap second, and a year outside -9999 to 9999.
pub fn serialize<T: Value, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    value.write(serializer)
}

/// Reads a value from Elixir's struct.
///
/// # Errors
/// For any other term, and a value that `T` can't hold exactly.
pub fn deserialize<'de, T: Value, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::read(deserializer)
}

/// A value inside an `Option` or a `Vec`.
struct Item<T>(T);

impl<T: Value> Serialize for Item<&T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.write(serializer)
    }
}

impl<'de, T: Value> Deserialize<'de> for Item<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::read(deserializer).map(Self)
    }
}

impl<T: Value> Value for Option<T> {}

impl<T: Value> Sealed for Option<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.as_ref().map(Item).serialize(serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Option::<Item<T>>::deserialize(deserializer)?.map(|item| item.0))
    }
}

impl<T: Value> Value for Vec<T> {}

impl<T: Value> Sealed for Vec<T> {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter().map(Item))
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let items = Vec::<Item<T>>::deserialize(deserializer)?;
        Ok(items.into_iter().map(|item| item.0).collect())
    }
}
