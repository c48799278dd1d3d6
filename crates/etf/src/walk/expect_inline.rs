//! Reads the usual encoding of an expected value directly. The bytes of a [`Walk`] are already
//! checked. Other encodings go to the general method, out of line.

use super::{AtomRef, Walk};
use crate::tag;

impl<'a> Walk<'a> {
    /// As [`int`](Self::int).
    #[inline(always)]
    pub(crate) fn quick_int(&mut self) -> Option<i64> {
        match *self.rest {
            [tag::SMALL_INTEGER, value, ref rest @ ..] => self.advance((value.into(), rest)),
            [tag::INTEGER, a, b, c, d, ref rest @ ..] => {
                self.advance((i32::from_be_bytes([a, b, c, d]).into(), rest))
            }
            _ => self.general(Self::int),
        }
    }

    /// As [`float`](Self::float).
    #[inline(always)]
    pub(crate) fn quick_float(&mut self) -> Option<f64> {
        match self.rest.split_first_chunk::<9>() {
            Some(([tag::NEW_FLOAT, value @ ..], rest)) => {
                self.advance((f64::from_be_bytes(*value), rest))
            }
            _ => self.general(Self::float),
        }
    }

    /// The text of an atom, as [`AtomRef::as_bytes`] has it.
    #[inline(always)]
    pub(crate) fn quick_atom(&mut self) -> Option<&'a [u8]> {
        match *self.rest {
            [tag::SMALL_ATOM_UTF8, length, ref rest @ ..] => {
                self.advance(rest.split_at_checked(length.into())?)
            }
            [tag::ATOM_CACHE_REF, index, ref rest @ ..] => {
                self.advance((self.raw.atoms().get(usize::from(index))?.as_bytes(), rest))
            }
            _ => self.general(|walk| walk.atom().and_then(AtomRef::as_bytes)),
        }
    }

    /// As [`binary`](Self::binary).
    #[inline(always)]
    pub(crate) fn quick_binary(&mut self) -> Option<&'a [u8]> {
        match *self.rest {
            [tag::BINARY, a, b, c, d, ref rest @ ..] => {
                let length = u32::from_be_bytes([a, b, c, d]).try_into().ok()?;
                self.advance(rest.split_at_checked(length)?)
            }
            _ => self.general(Self::binary),
        }
    }

    /// As [`tuple`](Self::tuple).
    #[inline(always)]
    pub(crate) fn quick_tuple(&mut self) -> Option<usize> {
        match *self.rest {
            [tag::SMALL_TUPLE, size, ref rest @ ..] => self.advance((size.into(), rest)),
            [tag::SMALL_ATOM_UTF8 | tag::ATOM_CACHE_REF, ..] => None,
            _ => self.general(Self::tuple),
        }
    }

    /// How many bytes are left. This is cheaper to keep than a copy of the cursor.
    #[inline(always)]
    pub(crate) fn position(&self) -> usize {
        self.rest.len()
    }

    /// The cursor at an earlier [`position`](Self::position). Only for a walk over a whole
    /// `RawTerm`.
    #[cold]
    pub(crate) fn at(&self, position: usize) -> Self {
        let bytes = self.raw.bytes();
        let rest = bytes
            .get(bytes.len().saturating_sub(position)..)
            .unwrap_or_default();
        Self { rest, ..*self }
    }

    #[inline(always)]
    fn advance<T>(&mut self, (value, rest): (T, &'a [u8])) -> Option<T> {
        self.rest = rest;
        Some(value)
    }

    /// Passes a copy of the cursor, so that this one stays in registers.
    #[inline(always)]
    fn general<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        self.advance(self.out_of_line(read)?)
    }

    #[cold]
    #[inline(never)]
    fn out_of_line<T>(
        mut self,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<(T, &'a [u8])> {
        Some((read(&mut self)?, self.rest))
    }
}
