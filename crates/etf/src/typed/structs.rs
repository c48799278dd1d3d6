//! Elixir's structs: finds their module, and reads one of several as an enum.

use alloc::string::ToString;

use serde_core::de::{
    DeserializeSeed, Deserializer as _, EnumAccess, VariantAccess, Visitor, value::StrDeserializer,
};

use super::{
    ConvertError, STRUCT_KEY,
    de::{Deserializer, Names, Result},
};
use crate::{AtomRef, Walk};

/// The module of the next value, if that is a struct.
pub(super) fn module(walk: Walk<'_>) -> Option<AtomRef<'_>> {
    field(walk, STRUCT_KEY)?.atom()
}

/// The cursor at the value of an atom key, if the next value is a map with that key.
pub(super) fn field<'a>(mut walk: Walk<'a>, key: &str) -> Option<Walk<'a>> {
    for _ in 0..walk.map()? {
        if walk.is_atom(key) {
            return Some(walk);
        }
        walk.part();
        walk.part();
    }
    None
}

/// Reads the variant that is named after the module of the struct.
pub(super) fn one_of<'de, V: Visitor<'de>>(
    from: &mut Deserializer<'de>,
    variants: Names,
    visitor: V,
) -> Result<V::Value> {
    match module(from.walk) {
        Some(module) => visitor.visit_enum(Variant { from, module }),
        None => from.refuse(format_args!("one of the structs {}", variants.join(", "))),
    }
}

struct Variant<'a, 'de> {
    from: &'a mut Deserializer<'de>,
    module: AtomRef<'de>,
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = ConvertError;
    type Variant = Self;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<(T::Value, Self)> {
        let name = self.module.to_string();
        let variant = seed.deserialize(StrDeserializer::<ConvertError>::new(&name))?;
        Ok((variant, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = ConvertError;

    fn unit_variant(self) -> Result<()> {
        self.from.walk.part();
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.from)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, _: V) -> Result<V::Value> {
        Err(ConvertError::no_fields(&self.module.to_string()))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value> {
        self.from.deserialize_struct("", fields, visitor)
    }
}
