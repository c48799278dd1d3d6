//! Reads an enum from `name` or `{name, …}`.

use serde_core::de::{
    DeserializeSeed, Deserializer as _, EnumAccess, VariantAccess, Visitor,
    value::{StrDeserializer, UnitDeserializer},
};

use super::{
    ConvertError, containers,
    de::{Deserializer, Names, Result},
};
use crate::{Token, Walk};

pub(super) fn read<'de, V: Visitor<'de>>(
    from: &mut Deserializer<'de>,
    is_result: bool,
    variants: Names,
    visitor: V,
) -> Result<V::Value> {
    let start = from.walk;
    let values = from
        .walk
        .quick_tuple()
        .map_or(Some(0), |size| size.checked_sub(1));

    let name = from.walk;
    let is_name = match { name }.quick_atom() {
        Some(text) => !is_result || matches!(text, b"ok" | b"error"),
        None => !is_result && matches!(name.peek(), Some(Token::Atom(_) | Token::Binary(_))),
    };
    let Some(values) = values.filter(|_| is_name) else {
        let expected = match is_result {
            true => "{ok, _} or {error, _}",
            false => "an atom, or a tuple that starts with one",
        };
        return Err(ConvertError::expected(expected, start));
    };

    visitor.visit_enum(Variant {
        from,
        name,
        values,
        is_result,
        variants,
    })
}

struct Variant<'a, 'de> {
    from: &'a mut Deserializer<'de>,
    name: Walk<'de>,
    /// How many values follow the name.
    values: usize,
    is_result: bool,
    variants: Names,
}

impl<'de> Variant<'_, 'de> {
    #[inline]
    fn values<T>(
        self,
        count: usize,
        read: impl FnOnce(&mut Deserializer<'de>) -> Result<T>,
    ) -> Result<T> {
        let result = match self.values {
            got if got == count => read(self.from),
            got => {
                let plural = if count == 1 { "" } else { "s" };
                Err(ConvertError::new(format_args!(
                    "expected {count} value{plural} after the name, got {got}"
                )))
            }
        };
        result.map_err(|error| error.at_key(self.name.peek()))
    }

    /// Whether `#[serde(other)]` took a name that the enum doesn't have.
    fn is_other(&self) -> bool {
        { self.name }
            .atom()
            .is_some_and(|name| self.variants.iter().all(|known| name != *known))
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = ConvertError;
    type Variant = Self;

    #[inline]
    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<(T::Value, Self)> {
        let variant = if self.is_result {
            let is_ok = self.from.walk.atom().is_some_and(|atom| atom == "ok");
            seed.deserialize(StrDeserializer::new(if is_ok { "Ok" } else { "Err" }))
        } else if let Some(name) = self.from.one_of(self.variants) {
            seed.deserialize(StrDeserializer::new(name))
        } else {
            seed.deserialize(&mut *self.from)
        };
        Ok((variant?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = ConvertError;

    #[inline]
    fn unit_variant(self) -> Result<()> {
        if self.values == 0 || !self.is_other() {
            return self.values(0, |_| Ok(()));
        }
        for _ in 0..self.values {
            self.from.walk.part();
        }
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        match self.is_result && self.values == 0 {
            true => self.values(0, |_| seed.deserialize(UnitDeserializer::new())),
            false => self.values(1, |from| seed.deserialize(from)),
        }
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value> {
        self.values(count, |from| containers::elements(from, count, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value> {
        self.values(1, |from| from.deserialize_struct("", fields, visitor))
    }
}
