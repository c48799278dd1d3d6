//! Hands the parts of tuples, lists and `MapSet`s to serde.

use serde_core::{
    de::{self, DeserializeSeed, SeqAccess, Visitor, value::SeqAccessDeserializer},
    forward_to_deserialize_any,
};

use super::{
    ConvertError,
    de::{Deserializer, Result},
    structs,
};
use crate::{Token, Walk};

/// Reads the next `count` values.
#[inline(always)]
pub(super) fn elements<'de, V: Visitor<'de>>(
    from: &mut Deserializer<'de>,
    count: usize,
    visitor: V,
) -> Result<V::Value> {
    let mut indices = 0..count;
    let value = visitor.visit_seq(Tuple {
        from,
        indices: &mut indices,
    })?;
    match indices.is_empty() {
        true => Ok(value),
        false => Err(ConvertError::new("too many elements")),
    }
}

/// Reads a type that asks for a tuple from the next `count` values.
pub(super) fn as_tuple<'de, T: de::Deserialize<'de>>(
    from: &mut Deserializer<'de>,
    count: usize,
) -> Result<T> {
    let indices = &mut (0..count);
    T::deserialize(SeqAccessDeserializer::new(Tuple { from, indices }))
}

struct Tuple<'a, 'de> {
    from: &'a mut Deserializer<'de>,
    indices: &'a mut core::ops::Range<usize>,
}

impl<'de> SeqAccess<'de> for Tuple<'_, 'de> {
    type Error = ConvertError;

    #[inline(always)]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        let Some(index) = self.indices.next() else {
            return Ok(None);
        };
        seed.deserialize(&mut *self.from)
            .map(Some)
            .map_err(|error| error.at_index(index))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.indices.len())
    }
}

/// Reads a list, a `MapSet`, or a binary as the list of its bytes.
#[inline]
pub(super) fn list<'de, V: Visitor<'de>>(
    from: &mut Deserializer<'de>,
    visitor: V,
) -> Result<V::Value> {
    let mut elements = Elements {
        from,
        left: 0,
        bytes: &[],
        is_binary: false,
        has_tail: false,
        set: None,
        index: 0,
    };
    match elements.from.walk.list() {
        Some(count) => (elements.left, elements.has_tail) = (count, count > 0),
        None => elements.open_other()?,
    }
    elements.visit(visitor)
}

struct Elements<'a, 'de> {
    from: &'a mut Deserializer<'de>,
    /// Elements that follow in the walk.
    left: usize,
    /// Packed elements.
    bytes: &'de [u8],
    is_binary: bool,
    has_tail: bool,
    set: Option<Set>,
    index: usize,
}

/// The elements of a `MapSet` are the keys of its field `map`. They are read as pieces of one.
struct Set {
    keys: usize,
    /// The position after the struct.
    end: usize,
}

impl<'de> Elements<'_, 'de> {
    fn open_other(&mut self) -> Result<()> {
        let start = self.from.walk;
        match self.from.walk.token() {
            Some(Token::String(bytes)) => self.bytes = bytes,
            Some(Token::Binary(bytes)) => (self.bytes, self.is_binary) = (bytes, true),
            _ => {
                let set = map_set(start).ok_or_else(|| ConvertError::expected("a list", start))?;
                self.from.walk = set.0;
                self.next_key(set.1);
            }
        }
        Ok(())
    }

    fn next_key(&mut self, set: Set) {
        match set.keys.checked_sub(1) {
            Some(keys) => (self.left, self.set) = (1, Some(Set { keys, ..set })),
            None => self.from.walk = self.from.walk.at(set.end),
        }
        self.has_tail = self.left > 0;
    }

    #[inline]
    fn visit<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value> {
        let value = visitor.visit_seq(&mut self)?;
        self.follow_tail()?;
        match self.left == 0 && self.bytes.is_empty() {
            true => Ok(value),
            false => Err(ConvertError::new("too many elements")),
        }
    }

    /// A list may arrive in pieces: `[1 | [2]]`.
    #[inline(always)]
    fn follow_tail(&mut self) -> Result<()> {
        if self.left > 0 || !self.has_tail {
            return Ok(());
        }
        self.read_tail()
    }

    fn read_tail(&mut self) -> Result<()> {
        if let Some(set) = self.set.take() {
            // The value of the last key.
            self.from.walk.part();
            self.next_key(set);
            return Ok(());
        }
        match self.from.walk.list() {
            Some(count) => self.left = count,
            None => {
                let improper = || ConvertError::new("expected a list, got an improper list");
                self.bytes = self.from.walk.string().ok_or_else(improper)?;
            }
        }
        self.has_tail = self.left > 0;
        Ok(())
    }
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = ConvertError;

    #[inline]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        self.follow_tail()?;
        let index = self.index;
        self.index = index.wrapping_add(1);
        let element = if let Some(left) = self.left.checked_sub(1) {
            self.left = left;
            seed.deserialize(&mut *self.from)
        } else if let Some(&value) = self.bytes.split_off_first() {
            seed.deserialize(Byte {
                value,
                depth: 0,
                is_binary: self.is_binary,
            })
        } else {
            return Ok(None);
        };
        element.map(Some).map_err(|error| error.at_index(index))
    }

    #[inline]
    fn size_hint(&self) -> Option<usize> {
        Some(self.left.max(self.bytes.len()))
    }
}

/// The cursor at the first element, if the next value is a `MapSet`.
fn map_set(mut walk: Walk<'_>) -> Option<(Walk<'_>, Set)> {
    structs::module(walk).filter(|module| *module == "Elixir.MapSet")?;
    let mut map = structs::field(walk, "map")?;
    let keys = map.map()?;
    walk.part();
    let end = walk.position();
    Some((map, Set { keys, end }))
}

/// An element of a packed list. Unlike serde's `U8Deserializer`, it also fills options and
/// newtypes.
struct Byte {
    value: u8,
    depth: u8,
    /// A binary fills only `u8`. Packed floats, for example, would give wrong numbers.
    is_binary: bool,
}

impl Byte {
    fn nested(self) -> Result<Self> {
        let depth = self
            .depth
            .checked_add(1)
            .ok_or_else(ConvertError::too_deep)?;
        Ok(Self { depth, ..self })
    }
}

impl<'de> de::Deserializer<'de> for Byte {
    type Error = ConvertError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.is_binary {
            true => Err(ConvertError::new("expected a list, got a binary")),
            false => visitor.visit_u8(self.value),
        }
    }

    fn deserialize_u8<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_u8(self.value)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_some(self.nested()?)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self.nested()?)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}
