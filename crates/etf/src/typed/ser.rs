//! Builds a term from a Rust value.

use alloc::vec::Vec;

use serde_core::{Serialize, ser};

use super::{ConvertError, MAX_DEPTH, STRUCT_KEY, UNLIMITED, is_elixir_module, native};
use crate::{Atom, Map, RawTerm, Term, binary::Binary};

type Result<T = Term> = core::result::Result<T, ConvertError>;

#[derive(Default)]
pub(super) struct Serializer {
    depth: u8,
    /// The depth of the last `()`. It tells `Ok(())` from `Ok(None)`.
    unit_at: Option<u8>,
}

impl Serializer {
    fn nested<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
        let depth = self.depth;
        if depth >= MAX_DEPTH {
            return Err(ConvertError::too_deep());
        }
        self.depth = depth.saturating_add(1);
        let term = value.serialize(&mut *self);
        self.depth = depth;
        term
    }

    fn container(&mut self, parts: usize, variant: Option<&'static str>) -> Container<'_> {
        Container {
            serializer: self,
            parts: Vec::with_capacity(parts),
            variant,
            flattened: false,
        }
    }
}

fn atom(name: &str) -> Result {
    Atom::new(name).map(Term::from).map_err(ConvertError::new)
}

/// The name of a variant in an enum of structs.
fn module(variant: &str) -> Result<&str> {
    match is_elixir_module(variant) {
        true => Ok(variant),
        false => Err(ConvertError::new(format_args!(
            "the variant {variant} stands for a struct: give it #[serde(rename = \"Elixir.Its.Module\")]"
        ))),
    }
}

fn into_struct(module: &str, fields: &Term) -> Result {
    let fields = fields
        .as_map()
        .ok_or_else(|| ConvertError::no_fields(module))?;
    let name = (&Term::atom(STRUCT_KEY), &atom(module)?);
    Ok(Term::map(fields.iter().chain([name])))
}

/// serde passes the names in a program as the unsized `str`, and its data as sized types. Data
/// stays a binary, because atoms made from it would fill the peer's atom table.
const fn is_name<T: ?Sized>() -> bool {
    size_of::<&T>() == size_of::<&str>()
}

/// The atom with the text of a binary. Other terms stay as they are.
fn to_atom(term: Term) -> Result {
    match term.as_binary().map(str::from_utf8) {
        Some(Ok(name)) => atom(name),
        _ => Ok(term),
    }
}

fn check_size(bytes: &[u8]) -> Result<()> {
    match bytes.len() <= Binary::MAX {
        true => Ok(()),
        false => Err(ConvertError::new("a binary must be smaller than 4 GiB")),
    }
}

macro_rules! serialize_with_from {
    ($($method:ident: $type:ty),*) => {$(
        fn $method(self, value: $type) -> Result {
            Ok(value.into())
        }
    )*};
}

impl<'s> ser::Serializer for &'s mut Serializer {
    type Ok = Term;
    type Error = ConvertError;
    type SerializeSeq = Container<'s>;
    type SerializeTuple = Container<'s>;
    type SerializeTupleStruct = Container<'s>;
    type SerializeTupleVariant = Container<'s>;
    type SerializeMap = Container<'s>;
    type SerializeStruct = Container<'s>;
    type SerializeStructVariant = Container<'s>;

    serialize_with_from!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    serialize_with_from!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);
    serialize_with_from!(serialize_i128: i128, serialize_u128: u128, serialize_bool: bool);

    fn serialize_f32(self, value: f32) -> Result {
        self.serialize_f64(value.into())
    }

    fn serialize_f64(self, value: f64) -> Result {
        Term::float(value).ok_or_else(|| ConvertError::new("Erlang has no NaN or infinity"))
    }

    fn serialize_char(self, value: char) -> Result {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Result {
        check_size(value.as_bytes()).map(|()| value.into())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result {
        check_size(value).map(|()| Term::binary(value.to_vec()))
    }

    fn serialize_none(self) -> Result {
        Ok(Term::atom("nil"))
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        self.nested(value)
    }

    fn serialize_unit(self) -> Result {
        self.unit_at = Some(self.depth);
        self.serialize_none()
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result {
        match is_elixir_module(name) {
            true => self.serialize_struct(name, 0)?.map(),
            false => self.serialize_none(),
        }
    }

    fn serialize_unit_variant(self, name: &str, _: u32, variant: &'static str) -> Result {
        match name {
            STRUCT_KEY => self.serialize_struct(module(variant)?, 0)?.map(),
            _ => atom(variant),
        }
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &str, value: &T) -> Result {
        let inner = self.nested(value)?;
        match (name, inner.as_binary()) {
            (native::ATOM, Some(text)) => atom(str::from_utf8(text).map_err(ConvertError::new)?),
            (native::TERM, _) => {
                Ok(RawTerm::new(inner.to_bytes().unwrap_or_default()).decode(&UNLIMITED)?)
            }
            _ => Ok(inner),
        }
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result {
        let tag = match (name, variant) {
            ("Result", "Ok") => "ok",
            ("Result", "Err") => "error",
            _ => variant,
        };
        self.unit_at = None;
        let inner = self.nested(value).map_err(|error| error.at_name(tag))?;
        if name == STRUCT_KEY {
            return into_struct(module(variant)?, &inner);
        }
        if (name, variant) == ("Result", "Ok") && self.unit_at == self.depth.checked_add(1) {
            return atom(tag);
        }
        Ok(Term::tuple([atom(tag)?, inner]))
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Container<'s>> {
        self.serialize_tuple(length.unwrap_or(0))
    }

    fn serialize_tuple(self, length: usize) -> Result<Container<'s>> {
        Ok(self.container(length, None))
    }

    fn serialize_tuple_struct(self, _: &str, length: usize) -> Result<Container<'s>> {
        self.serialize_tuple(length)
    }

    fn serialize_tuple_variant(
        self,
        name: &str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Container<'s>> {
        match name {
            STRUCT_KEY => Err(ConvertError::no_fields(variant)),
            _ => Ok(self.container(length, Some(variant))),
        }
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Container<'s>> {
        let mut map = self.container(length.unwrap_or(0).saturating_mul(2), None);
        map.flattened = length.is_none();
        Ok(map)
    }

    fn serialize_struct(self, name: &str, length: usize) -> Result<Container<'s>> {
        let mut map = self.serialize_map(Some(length))?;
        if is_elixir_module(name) {
            map.parts.extend([Term::atom(STRUCT_KEY), atom(name)?]);
        }
        Ok(map)
    }

    fn serialize_struct_variant(
        self,
        name: &str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Container<'s>> {
        match name {
            STRUCT_KEY => self.serialize_struct(module(variant)?, length),
            _ => Ok(self.container(length.saturating_mul(2), Some(variant))),
        }
    }
}

/// Collects elements, or keys and values in turn.
pub(super) struct Container<'s> {
    serializer: &'s mut Serializer,
    parts: Vec<Term>,
    variant: Option<&'static str>,
    /// serde presents a struct that has a `flatten` field as a map of unknown length.
    flattened: bool,
}

impl Container<'_> {
    fn push<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
        locate: fn(ConvertError, &[Term]) -> ConvertError,
    ) -> Result<()> {
        let term = self.serializer.nested(value).map_err(|error| {
            self.variant
                .into_iter()
                .fold(locate(error, &self.parts), ConvertError::at_name)
        })?;
        self.parts.push(term);
        Ok(())
    }

    fn list(self) -> Result {
        Ok(Term::list(self.parts))
    }

    fn tuple(self) -> Result {
        let tag = self.variant.map(atom).transpose()?;
        Ok(Term::tuple(tag.into_iter().chain(self.parts)))
    }

    fn map(self) -> Result {
        if !self.parts.len().is_multiple_of(2) {
            return Err(ConvertError::new("a key has no value"));
        }
        let map = Map::last_wins(self.parts.into_iter().collect()).into();
        match self.variant {
            Some(variant) => Ok(Term::tuple([atom(variant)?, map])),
            None => Ok(map),
        }
    }
}

fn at_last_key(error: ConvertError, parts: &[Term]) -> ConvertError {
    let key = parts.last().map(RawTerm::from).unwrap_or_default();
    error.at_key(key.walk(&UNLIMITED).ok().and_then(|walk| walk.peek()))
}

macro_rules! elements {
    ($trait:ident, $method:ident, $end:ident) => {
        impl ser::$trait for Container<'_> {
            type Ok = Term;
            type Error = ConvertError;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
                self.push(value, |error, parts| error.at_index(parts.len()))
            }

            fn end(self) -> Result {
                self.$end()
            }
        }
    };
}

elements!(SerializeSeq, serialize_element, list);
elements!(SerializeTuple, serialize_element, tuple);
elements!(SerializeTupleStruct, serialize_field, tuple);
elements!(SerializeTupleVariant, serialize_field, tuple);

macro_rules! fields {
    ($trait:ident) => {
        impl ser::$trait for Container<'_> {
            type Ok = Term;
            type Error = ConvertError;

            fn serialize_field<T: Serialize + ?Sized>(
                &mut self,
                name: &str,
                value: &T,
            ) -> Result<()> {
                self.parts.push(atom(name)?);
                // `#[serde(tag = "__struct__")]`
                if is_name::<T>() && name == STRUCT_KEY {
                    self.parts.push(to_atom(self.serializer.nested(value)?)?);
                    return Ok(());
                }
                self.push(value, at_last_key)
            }

            fn end(self) -> Result {
                self.map()
            }
        }
    };
}

fields!(SerializeStruct);
fields!(SerializeStructVariant);

impl ser::SerializeMap for Container<'_> {
    type Ok = Term;
    type Error = ConvertError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        let mut key = self.serializer.nested(key)?;
        if self.flattened && is_name::<T>() {
            key = to_atom(key)?;
        }
        self.parts.push(key);
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.push(value, at_last_key)
    }

    fn end(self) -> Result {
        self.map()
    }
}
