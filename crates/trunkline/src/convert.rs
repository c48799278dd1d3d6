//! Conversions between Rust values and terms that fail with [`Error`].

use serde::Serialize;
use trunkline_etf::{Atom, Term, to_term};

use crate::Error;

pub(crate) fn encode(value: impl Serialize) -> Result<Term, Error> {
    to_term(&value).map_err(|why| Error::Encode(why.to_string()))
}

pub(crate) fn atom(name: &str) -> Result<Atom, Error> {
    Atom::new(name).map_err(|why| Error::Invalid(format!("{name:?} is not a name: {why}")))
}
