//! `Serialize` and `Deserialize` for this crate's types.
//!
//! serde has no atoms or pids. They pass through it as newtypes with reserved names, around the
//! text of an atom or the encoding of a term.
//!
//! For `untagged` and `flatten` serde buffers values and forgets those names. It does keep whether
//! data was borrowed. So the deserializer lends binaries, and never lends atoms or encoded terms.

use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use serde_core::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, SeqAccess, Visitor},
};

use crate::{Atom, Limits, Pid, Port, RawTerm, Reference, Term};

pub(super) const TERM: &str = "$trunkline::Term";
pub(super) const ATOM: &str = "$trunkline::Atom";
pub(super) const PID: &str = "$trunkline::Pid";
pub(super) const PORT: &str = "$trunkline::Port";
pub(super) const REFERENCE: &str = "$trunkline::Reference";

struct Encoding<'a>(&'a Term);

impl Serialize for Encoding<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(RawTerm::from(self.0).bytes())
    }
}

/// For [`to_term`](crate::to_term), not for other formats.
impl Serialize for Term {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(TERM, &Encoding(self))
    }
}

/// For [`from_term`](crate::from_term), not for other formats.
impl<'de> Deserialize<'de> for Term {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TERM, TermVisitor)
    }
}

impl Serialize for Atom {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(ATOM, self.as_str())
    }
}

macro_rules! serialize_as_term {
    ($($type:ty),*) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Term::from(self.clone()).serialize(serializer)
            }
        }
    )*};
}

serialize_as_term!(Pid, Port, Reference);

macro_rules! deserialize_as_term {
    ($type:ty, $name:expr, $get:ident, $error:literal) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let term = deserializer.deserialize_newtype_struct($name, TermVisitor)?;
                term.$get().cloned().ok_or_else(|| Error::custom($error))
            }
        }
    };
}

deserialize_as_term!(Atom, ATOM, as_atom, "expected an atom");
deserialize_as_term!(Pid, PID, as_pid, "expected a pid");
deserialize_as_term!(Port, PORT, as_port, "expected a port");
deserialize_as_term!(Reference, REFERENCE, as_reference, "expected a reference");

struct TermVisitor;

macro_rules! visit_with_from {
    ($($method:ident: $type:ty),*) => {$(
        fn $method<E: Error>(self, value: $type) -> Result<Term, E> {
            Ok(value.into())
        }
    )*};
}

impl<'de> Visitor<'de> for TermVisitor {
    type Value = Term;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a term")
    }

    visit_with_from!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_borrowed_str: &'de str);

    fn visit_f64<E: Error>(self, value: f64) -> Result<Term, E> {
        Term::try_from(value).map_err(E::custom)
    }

    fn visit_unit<E: Error>(self) -> Result<Term, E> {
        Ok(Term::atom("nil"))
    }

    fn visit_none<E: Error>(self) -> Result<Term, E> {
        Ok(Term::atom("undefined"))
    }

    fn visit_str<E: Error>(self, atom: &str) -> Result<Term, E> {
        Atom::new(atom).map(Term::from).map_err(E::custom)
    }

    fn visit_borrowed_bytes<E: Error>(self, binary: &'de [u8]) -> Result<Term, E> {
        Ok(Term::binary(binary.to_vec()))
    }

    fn visit_bytes<E: Error>(self, encoded: &[u8]) -> Result<Term, E> {
        RawTerm::new(Bytes::copy_from_slice(encoded))
            .decode(&Limits::NONE)
            .map_err(E::custom)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<Term, D::Error> {
        inner.deserialize_any(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, _: A) -> Result<Term, A::Error> {
        Err(Error::custom(
            "serde cannot tell a list from a tuple under `flatten`, `untagged` or `tag`: \
             use a Vec or a tuple there instead of a Term",
        ))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Term, A::Error> {
        let mut pairs = Vec::<(Term, Term)>::new();
        while let Some(pair) = map.next_entry()? {
            pairs.push(pair);
        }
        Ok(Term::map(pairs))
    }
}
