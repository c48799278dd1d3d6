//! The memory that a term takes.

use alloc::vec::Vec;
use core::slice;

use super::Repr;
use crate::{Term, fields};

impl Term {
    /// About how many bytes of memory the term holds: what [`Limits::size`](crate::Limits::size)
    /// counts, and its binaries. A part that occurs twice counts twice.
    #[must_use]
    pub fn decoded_size(&self) -> usize {
        let mut size = 0_usize;
        let mut level = slice::from_ref(self).iter();
        // What is left of the outer levels.
        let mut outer = Vec::new();
        loop {
            while let Some(term) = level.next() {
                size = size.saturating_add(term.size_without_parts());
                if !term.is_flat() {
                    if level.len() > 0 {
                        outer.push(level);
                    }
                    level = term.parts().iter();
                }
            }
            match outer.pop() {
                Some(rest) => level = rest,
                None => return size,
            }
        }
    }

    /// A container counts the places of its parts, but not what these hold.
    fn size_without_parts(&self) -> usize {
        match &self.0 {
            Repr::Int(_) | Repr::Float(_) | Repr::Nil => 0,
            Repr::ShortBinary(_) | Repr::ShortBig(_) => 0,
            Repr::Atom(atom) => atom.heap_bytes(),
            Repr::String(list) => fields::string_cost(list.bytes().len()),
            _ if self.is_flat() => self.encoded_len().saturating_add(fields::OVERHEAD),
            _ => fields::cost(self.parts().len()),
        }
    }
}
