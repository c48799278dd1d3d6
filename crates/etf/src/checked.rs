//! [`Checked`]: encoded values that are known to be valid.

use alloc::vec::Vec;
use core::slice;

use bytes::Bytes;

use crate::{DecodeError, Decoder, Limits, RawTerm, Term, Walk};

/// Encoded values, one after another. A [`Walk`] has checked them, or this crate has written them.
/// So they can wait in a queue, and be read later without another pass over their bytes.
#[derive(Clone, Debug)]
pub struct Checked(pub(crate) RawTerm);

impl Checked {
    /// A cursor at the first value.
    #[must_use]
    pub fn walk(&self) -> Walk<'_> {
        Walk::over(&self.0)
    }

    /// The bytes, and the atoms that they refer to.
    #[must_use]
    pub const fn raw(&self) -> &RawTerm {
        &self.0
    }

    /// Builds the first value.
    ///
    /// # Errors
    /// When there is none, or a map has a key twice.
    pub fn term(&self) -> Result<Term, DecodeError> {
        self.decoder().term()
    }

    /// Builds all values.
    ///
    /// # Errors
    /// When a map has a key twice.
    pub fn terms(&self) -> Result<Vec<Term>, DecodeError> {
        let (mut decoder, mut terms) = (self.decoder(), Vec::new());
        while decoder.used() < self.0.bytes().len() {
            terms.push(decoder.term()?);
        }
        Ok(terms)
    }

    /// A copy in memory of its own, which keeps no larger buffer alive.
    #[must_use]
    pub fn copied(self) -> Self {
        let (bytes, atoms) = self.0.into_parts();
        Self(RawTerm::with_atoms(Bytes::copy_from_slice(&bytes), atoms))
    }

    fn decoder(&self) -> Decoder<'_> {
        Decoder::new(self.0.bytes().clone(), &Limits::NONE).atoms(self.0.atoms())
    }
}

impl From<&[Term]> for Checked {
    fn from(terms: &[Term]) -> Self {
        let mut bytes = Vec::new();
        for term in terms {
            term.encode_bare(&mut bytes);
        }
        // The values may wait in a queue, whose limit counts only their length.
        bytes.shrink_to_fit();
        Self(RawTerm::new(bytes.into()))
    }
}

impl From<&Term> for Checked {
    fn from(term: &Term) -> Self {
        slice::from_ref(term).into()
    }
}

/// The elements of a list, still encoded.
#[derive(Clone, Debug)]
pub struct Elements {
    /// The elements.
    pub values: Checked,
    /// How many there are.
    pub count: usize,
    /// About their memory once they are read.
    pub size: usize,
}

impl From<&[Term]> for Elements {
    fn from(terms: &[Term]) -> Self {
        Self {
            values: terms.into(),
            count: terms.len(),
            size: terms.iter().map(Term::decoded_size).sum(),
        }
    }
}
