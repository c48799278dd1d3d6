//! Generated values of serde's data model. Their bytes must be the term that the table promises, and
//! reading the bytes must give what reading that term gives.

use std::collections::BTreeMap;
use std::fmt::Debug;

use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::ser::{SerializeMap as _, SerializeStruct as _, SerializeTuple as _};
use serde::ser::{SerializeStructVariant as _, SerializeTupleVariant as _};
use serde::{Deserialize, Serialize, Serializer};
use trunkline_etf::{
    Atom, Elements, Limits, Term, from_elements, from_term, from_walk, to_checked, to_term,
};

use super::{Ask, Size, Thumb};
use crate::sample::sample;

type Name = &'static str;

#[derive(Clone, Debug)]
enum Value {
    Int(i128),
    Float(f64),
    Text(String),
    Atom(Atom),
    Term(Term),
    Unit,
    Option(Option<Box<Self>>),
    Result(Result<Box<Self>, Box<Self>>),
    List(Vec<Self>),
    Tuple(Option<Name>, Vec<Self>),
    Map(Vec<(Self, Self)>),
    /// As serde presents a struct with a `flatten` field.
    Flattened(Vec<(Name, Self)>),
    Struct(Name, Vec<(Name, Self)>),
    StructVariant(Name, Vec<(Name, Self)>),
    /// A variant of an enum of structs.
    OneOf(Name, Box<Self>),
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Int(value) => value.serialize(to),
            Self::Float(value) => value.serialize(to),
            Self::Text(value) => value.serialize(to),
            Self::Atom(value) => value.serialize(to),
            Self::Term(value) => value.serialize(to),
            Self::Unit => to.serialize_unit(),
            Self::Option(value) => value.serialize(to),
            Self::Result(value) => value.serialize(to),
            Self::List(items) => items.serialize(to),
            Self::Tuple(None, items) => {
                let mut tuple = to.serialize_tuple(items.len())?;
                items
                    .iter()
                    .try_for_each(|it| tuple.serialize_element(it))?;
                tuple.end()
            }
            Self::Tuple(Some(name), items) => {
                let mut tuple = to.serialize_tuple_variant("Enum", 0, name, items.len())?;
                items.iter().try_for_each(|it| tuple.serialize_field(it))?;
                tuple.end()
            }
            Self::Map(pairs) => to.collect_map(pairs.iter().map(|(key, value)| (key, value))),
            Self::Flattened(fields) => {
                let mut map = to.serialize_map(None)?;
                fields
                    .iter()
                    .try_for_each(|(key, value)| map.serialize_entry(*key, value))?;
                map.end()
            }
            Self::Struct(name, fields) => {
                let mut map = to.serialize_struct(name, fields.len())?;
                fields
                    .iter()
                    .try_for_each(|(key, value)| map.serialize_field(key, value))?;
                map.end()
            }
            Self::StructVariant(name, fields) => {
                let mut map = to.serialize_struct_variant("Enum", 0, name, fields.len())?;
                fields
                    .iter()
                    .try_for_each(|(key, value)| map.serialize_field(key, value))?;
                map.end()
            }
            Self::OneOf(module, value) => {
                to.serialize_newtype_variant("__struct__", 0, module, value)
            }
        }
    }
}

impl Value {
    /// The term by the table of `to_term`. `None` if it has none.
    fn term(&self) -> Option<Term> {
        let all = |items: &[Self]| items.iter().map(Self::term).collect::<Option<Vec<_>>>();
        let map = |module: Option<Name>, fields: &[(Name, Self)]| {
            let module = module.map(|it| Some((Term::atom("__struct__"), Term::atom(it))));
            let fields = fields
                .iter()
                .map(|(key, value)| Some((Term::atom(key), value.term()?)));
            Some(Term::map(
                module
                    .into_iter()
                    .chain(fields)
                    .collect::<Option<Vec<_>>>()?,
            ))
        };
        let is_module = |name: &Name| name.starts_with("Elixir.");
        Some(match self {
            Self::Int(value) => (*value).into(),
            Self::Float(value) => Term::float(*value)?,
            Self::Text(text) => text.as_str().into(),
            Self::Atom(atom) => atom.into(),
            Self::Term(term) => term.clone(),
            Self::Unit | Self::Option(None) => Term::atom("nil"),
            Self::Option(Some(value)) => value.term()?,
            Self::Result(Ok(value)) if matches!(**value, Self::Unit) => Term::atom("ok"),
            Self::Result(Ok(value)) => Term::tuple([Term::atom("ok"), value.term()?]),
            Self::Result(Err(value)) => Term::tuple([Term::atom("error"), value.term()?]),
            Self::List(items) => Term::list(all(items)?),
            Self::Tuple(name, items) => {
                Term::tuple(name.map(Term::atom).into_iter().chain(all(items)?))
            }
            Self::Map(pairs) => {
                let pairs = pairs
                    .iter()
                    .map(|(key, value)| key.term().zip(value.term()));
                Term::map(pairs.collect::<Option<Vec<_>>>()?)
            }
            Self::Flattened(fields) => map(None, fields)?,
            Self::Struct(name, fields) => map(Some(*name).filter(is_module), fields)?,
            Self::StructVariant(name, fields) => {
                Term::tuple([Term::atom(name), map(None, fields)?])
            }
            Self::OneOf(module, value) => {
                let module = Term::atom(Some(*module).filter(is_module)?);
                let name = (&Term::atom("__struct__"), &module);
                Term::map(value.term()?.as_map()?.iter().chain([name]))
            }
        })
    }
}

/// Few names and small numbers make equal keys likely, and values that fit the types below.
fn values() -> impl Strategy<Value = Value> {
    const NAMES: &[Name] = &[
        "width",
        "sizes",
        "get",
        "add",
        "move",
        "resize",
        "x",
        "__struct__",
        "Elixir.Thumb",
    ];
    let name = || proptest::sample::select(NAMES);
    let atom = |text: &str| Atom::new(text).unwrap();
    let leaf = prop_oneof![
        6 => (-2..4_i128).prop_map(Value::Int),
        2 => (any::<i128>(), 0..128).prop_map(|(it, shift)| Value::Int(it >> shift)),
        2 => proptest::sample::select(&[0.0, -0.0, 1.0, 1.5, 1e300, f64::NAN][..]).prop_map(Value::Float),
        2 => prop_oneof![name().prop_map(String::from), ".{0,80}"].prop_map(Value::Text),
        3 => name().prop_map(move |it| Value::Atom(atom(it))),
        1 => name().prop_map(|it| Value::Term(format!("{{'{it}', [1 | 2], \"ab\", #{{{{1}} => <<1:3>>}}}}").parse().unwrap())),
        1 => Just(Value::Unit),
        1 => Just(Value::Option(None)),
        // More atoms than a frame can refer to, and more elements than a small tuple has.
        1 => (0..300).prop_map(move |count| {
            Value::Tuple(None, (0..count).map(|n| Value::Atom(atom(&format!("a{n}")))).collect())
        }),
    ];
    leaf.prop_recursive(4, 48, 4, move |inner| {
        let boxed = || inner.clone().prop_map(Box::new);
        let items = || proptest::collection::vec(inner.clone(), 0..4);
        let fields = || proptest::collection::vec((name(), inner.clone()), 0..4);
        prop_oneof![
            boxed().prop_map(|it| Value::Option(Some(it))),
            proptest::result::maybe_ok(boxed(), boxed()).prop_map(Value::Result),
            items().prop_map(Value::List),
            (proptest::option::of(name()), items()).prop_map(|(name, it)| Value::Tuple(name, it)),
            proptest::collection::vec((inner.clone(), inner.clone()), 0..4).prop_map(Value::Map),
            fields().prop_map(Value::Flattened),
            (name(), fields()).prop_map(|(name, it)| Value::Struct(name, it)),
            (name(), fields()).prop_map(|(name, it)| Value::StructVariant(name, it)),
            (name(), boxed()).prop_map(|(name, it)| Value::OneOf(name, it)),
        ]
    })
}

#[derive(Deserialize, PartialEq, Debug)]
#[serde(untagged)]
enum Any {
    Size(Size),
    Number(f64),
    Text(String),
    List(Vec<Self>),
    Term(Term),
}

/// A request's bytes refer to the atoms of their frame, and a term's own bytes don't.
fn reads_alike<T: DeserializeOwned + PartialEq + Debug>(value: &Value) {
    let Ok(bytes) = to_checked(&[value, value].as_slice()) else {
        return;
    };
    let term = to_term(value).unwrap();
    let mut walk = bytes.raw().walk(&Limits::default()).unwrap();
    let elements: Elements = walk.elements().unwrap();
    assert_eq!(from_walk::<T>(elements.values.walk()), from_term(&term));
    let tuple = Term::tuple([&term, &term]);
    assert_eq!(from_elements::<(T, T)>(&elements), from_term(&tuple));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sample(5000)))]

    #[test]
    fn value_is_encoded_as_its_term(value in values()) {
        assert_eq!(to_term(&value).ok(), value.term());
    }

    #[test]
    fn bytes_give_the_value_and_the_error_of_their_term(value in values()) {
        reads_alike::<Term>(&value);
        reads_alike::<Any>(&value);
        reads_alike::<Ask>(&value);
        reads_alike::<Thumb>(&value);
        reads_alike::<Option<Size>>(&value);
        reads_alike::<Vec<i64>>(&value);
        reads_alike::<Vec<String>>(&value);
        reads_alike::<Result<Atom, f32>>(&value);
        reads_alike::<BTreeMap<String, Term>>(&value);
    }
}

#[test]
fn arguments_have_the_depth_of_a_tuple() {
    #[derive(Deserialize, PartialEq, Debug)]
    struct Nested(Vec<Self>);

    let results = Vec::from_iter((60..70).map(|depth| {
        let term = (0..depth).fold(Term::nil(), |inner, _| Term::list([inner]));
        let result = from_elements::<(Nested,)>(&[term.clone()].as_slice().into());
        assert_eq!(result, from_term(&Term::tuple([term])));
        result.is_ok()
    }));
    assert!(results.contains(&true) && results.contains(&false));
}
