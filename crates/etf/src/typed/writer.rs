//! The bytes that the serializer writes, and their atoms.
//!
//! Atoms become references to a table. A BEAM node reads such a reference many times faster than
//! the atom's text, which it would have to look up.

use alloc::vec::Vec;

use bytes::Bytes;

use super::names::{hash, same};
use crate::{Atom, AtomError, Checked, RawTerm, Sink, Term, tag};

/// The most references that a distribution header can hold.
const MAX_ATOMS: usize = 255;

/// Twice [`MAX_ATOMS`], so that a search ends soon.
const SLOTS: usize = 512;

/// The length of a tag and a count of 32 bits.
pub(super) const HEAD: usize = 5;

pub(super) struct Writer {
    bytes: Vec<u8>,
    atoms: Vec<Atom>,
    /// A hash table with the position of each atom plus one, and 0 in a free slot.
    slots: [u8; SLOTS],
}

impl Writer {
    #[inline]
    pub(super) fn new() -> Self {
        Self {
            bytes: Vec::with_capacity(128),
            atoms: Vec::new(),
            slots: [0; SLOTS],
        }
    }

    pub(super) fn finish(self) -> Checked {
        Checked(match self.atoms.is_empty() {
            true => RawTerm::new(self.bytes.into()),
            false => RawTerm::with_atoms(self.bytes.into(), self.atoms.into()),
        })
    }

    #[inline]
    pub(super) const fn len(&self) -> usize {
        self.bytes.len()
    }

    /// What was written from `start` on.
    #[inline]
    pub(super) fn since(&self, start: usize) -> &[u8] {
        self.bytes.get(start..).unwrap_or_default()
    }

    #[inline]
    pub(super) fn truncate(&mut self, start: usize) {
        self.bytes.truncate(start);
    }

    /// The whole values from `start` on.
    pub(super) fn copy(&self, start: usize) -> Checked {
        let bytes = Bytes::copy_from_slice(self.since(start));
        Checked(RawTerm::with_atoms(bytes, self.atoms.as_slice().into()))
    }

    /// Replaces the `old` bytes at `start`, which are the head of a container.
    #[inline]
    pub(super) fn replace<const N: usize>(&mut self, start: usize, old: usize, head: [u8; N]) {
        match self
            .bytes
            .get_mut(start..)
            .and_then(<[u8]>::first_chunk_mut)
        {
            Some(place) if old == N => *place = head,
            _ => drop(self.bytes.splice(start..start.saturating_add(old), head)),
        }
    }

    #[inline]
    pub(super) fn term(&mut self, term: &Term) {
        term.encode_bare(self);
    }

    #[inline]
    pub(super) fn int<T: Copy + TryInto<u8> + TryInto<i32> + Into<Term>>(&mut self, value: T) {
        if let Ok(byte) = value.try_into() {
            self.put(&[tag::SMALL_INTEGER, byte]);
        } else if let Ok(word) = value.try_into() {
            let [a, b, c, d] = i32::to_be_bytes(word);
            self.put(&[tag::INTEGER, a, b, c, d]);
        } else {
            self.term(&value.into());
        }
    }

    #[inline]
    pub(super) fn binary(&mut self, bytes: &[u8]) {
        // What follows a large binary is often short, and shouldn't double the buffer.
        self.bytes.reserve(bytes.len().saturating_add(64));
        self.put(&head(tag::BINARY, bytes.len()));
        self.put(bytes);
    }

    #[inline(always)]
    pub(super) fn atom(&mut self, text: &str) -> Result<(), AtomError> {
        let Ok(place) = self.find(text.as_bytes()) else {
            return self.new_atom(text);
        };
        self.put(&[tag::ATOM_CACHE_REF, place]);
        Ok(())
    }

    #[cold]
    fn new_atom(&mut self, text: &str) -> Result<(), AtomError> {
        self.term(&Atom::new(text)?.into());
        Ok(())
    }

    /// The position of an atom, or else the free slot for it.
    #[inline(always)]
    pub(super) fn find(&self, text: &[u8]) -> Result<u8, usize> {
        let mut slot = hash(text) % SLOTS;
        while let Some(place) = self.slots.get(slot).and_then(|it| it.checked_sub(1)) {
            let atom = self.atoms.get(usize::from(place));
            if atom.is_some_and(|atom| same(atom.as_bytes(), text)) {
                return Ok(place);
            }
            slot = slot.wrapping_add(1) % SLOTS;
        }
        Err(slot)
    }
}

impl Sink for Writer {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    #[inline]
    fn buffer(&mut self) -> Option<&mut Vec<u8>> {
        Some(&mut self.bytes)
    }

    fn place_of(&mut self, atom: &Atom) -> Option<u8> {
        self.find(atom.as_bytes()).map_or_else(
            |slot| {
                let place = u8::try_from(self.atoms.len()).ok();
                let place = place.filter(|it| usize::from(*it) < MAX_ATOMS)?;
                *self.slots.get_mut(slot)? = place.saturating_add(1);
                self.atoms.push(atom.clone());
                Some(place)
            },
            Some,
        )
    }
}

/// A tag and a count. A larger count than 32 bits would need gigabytes of parts.
#[inline]
pub(super) fn head(tag: u8, count: usize) -> [u8; HEAD] {
    let [a, b, c, d] = u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes();
    [tag, a, b, c, d]
}
