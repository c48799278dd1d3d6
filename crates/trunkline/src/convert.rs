//! Conversions between Rust values and terms that fail with [`Error`].

use serde::Serialize;
use serde::de::DeserializeOwned;
use trunkline_etf::{Atom, Term, from_term, to_term};

use crate::Error;

pub(crate) fn encode(value: impl Serialize) -> Result<Term, Error> {
    to_term(&value).map_err(|why| Error::Encode(why.to_string()))
}

pub(crate) fn decode<T: DeserializeOwned>(term: &Term) -> Result<T, Error> {
    from_term(term).map_err(|why| Error::Decode(why.to_string()))
}

pub(crate) fn atom(name: &str) -> Result<Atom, Error> {
    Atom::new(name).map_err(|why| Error::Invalid(format!("{name:?} is not a name: {why}")))
}
