//! [`Strict`].

use core::{fmt, marker::PhantomData};

use serde_core::{Deserialize, Deserializer, de::Visitor};

pub(super) const STRICT: &str = "$trunkline::Strict";

/// Reads a `T` in strict mode: `nil`, `undefined`, `true` and `false` are not read as strings.
/// Without it, `%User{name: nil}` gives the name `"nil"`.
///
/// ```
/// use trunkline_etf::{Strict, from_term, term};
///
/// #[derive(serde::Deserialize, Debug)]
/// struct User {
///     name: String,
/// }
///
/// let error = from_term::<Strict<User>>(&term!(#{name => nil})).unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     "name: expected a binary, got nil · use Option for a value that can be missing"
/// );
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strict<T>(pub T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Strict<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(STRICT, StrictVisitor(PhantomData))
    }
}

struct StrictVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for StrictVisitor<T> {
    type Value = Strict<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a term")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<Strict<T>, D::Error> {
        T::deserialize(inner).map(Strict)
    }
}
