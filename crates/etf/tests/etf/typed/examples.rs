//! The table of `docs/rust/terms.md`. Programs depend on these forms: add examples, never change
//! one.

use std::{collections::BTreeMap, fmt::Debug};

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use trunkline_etf::{
    Atom, Limits, Pid, RawTerm, Reference, Term, atom, from_bytes, from_raw, from_term, term,
    to_term,
};

use crate::typed::{Ask, Size, Thumb, read};

/// The value is written as the first form, and read from all of them.
#[track_caller]
pub(super) fn example<T: Serialize + DeserializeOwned + PartialEq + Debug>(
    value: T,
    forms: &[&str],
) {
    for form in forms {
        assert_eq!(read::<T>(form).unwrap(), value);
    }
    both_ways(value, forms[0].parse().unwrap());
}

#[track_caller]
fn both_ways<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: T, term: Term) {
    assert_eq!(to_term(&value).as_ref(), Ok(&term));
    assert_eq!(from_term::<T>(&term).as_ref(), Ok(&value));
    assert_eq!(
        from_bytes(&term.to_vec().into(), &Limits::default()),
        Ok(value)
    );
}

fn pid() -> Pid {
    Pid {
        node: atom!("a@b"),
        id: 1,
        serial: 2,
        creation: 3,
    }
}

#[test]
fn structs_are_maps() {
    example(
        Size { width: 1 },
        &[
            "#{width => 1}",
            r#"#{<<"width">> => 1}"#,
            "#{more => [{a}], '__struct__' => any, width => 1}",
        ],
    );
    example(
        Thumb { sizes: vec![] },
        &[
            "#{'__struct__' => 'Elixir.Thumb', sizes => []}",
            "#{sizes => []}",
        ],
    );
    example(
        BTreeMap::from([("a".to_owned(), 1)]),
        &[r#"#{<<"a">> => 1}"#, "#{a => 1}"],
    );
}

#[test]
fn enums_are_atoms_and_tagged_tuples() {
    example(Ask::Get, &["get", r#"<<"get">>"#]);
    example(Ask::Add(2), &["{add, 2}"]);
    example(Ask::Move(1, -1), &["{move, 1, -1}"]);
    example(Ask::Resize { width: 1 }, &["{resize, #{width => 1}}"]);
    example(Ok::<u8, ()>(1), &["{ok, 1}"]);
    example(Ok::<(), ()>(()), &["ok", "{ok, nil}"]);
    example(Ok::<Option<u8>, ()>(None), &["{ok, nil}"]);
    example(Ok::<_, ()>(Ok::<(), ()>(())), &["{ok, ok}"]);
    example(Err::<(), _>(Ask::Get), &["{error, get}"]);
    example(Err::<(), ()>(()), &["{error, nil}", "error"]);
}

#[test]
fn plain_values_follow_elixir() {
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct Id(u8);

    example((), &["nil", "undefined"]);
    example(None::<u8>, &["nil", "undefined"]);
    example((true, false, 'a'), &["{true, false, <<97>>}"]);
    example("é".to_owned(), &["<<195,169>>", "'é'"]);
    example(vec![1_u8, 2], &["[1,2]", "<<1,2>>"]);
    example(Bytes::from_static(&[1, 255]), &["<<1,255>>", "[1,255]"]);
    example(vec![Some(Id(1))], &["[1]"]);
    example([1, 2], &["{1,2}"]);
    example(2.0, &["2.0", "2"]);
    example(1e20, &["1.0e20", "100000000000000000000"]);
    both_ways(u64::MAX, u64::MAX.into());
    both_ways(u128::MAX, u128::MAX.into());
    both_ways(i128::MIN, i128::MIN.into());
}

#[test]
fn terms_are_themselves() {
    let reference = Reference::new(atom!("a@b"), 3, &[1, 2, 3]).unwrap();
    let any = term!({(pid()), (&reference), undefined, [a | "b"], #{{} => [1, 2]}});
    both_ways(any.clone(), any);
    both_ways(vec![term!(1)], term!([1]));
    both_ways(
        (pid(), reference.clone(), atom!("nil")),
        term!({(pid()), (reference), nil}),
    );
}

#[test]
fn serde_attributes_apply() {
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct Job {
        #[serde(rename = "ready?", default)]
        ready: bool,
        #[serde(flatten)]
        size: Size,
        #[serde(flatten)]
        rest: BTreeMap<String, Term>,
    }
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    #[serde(untagged)]
    enum Who {
        Name(Atom),
        Text(String),
        Pid(Pid),
        At(Atom, u8),
        Size(Size),
    }
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    #[serde(tag = "type", rename_all = "snake_case")]
    enum Event {
        Click { x: Option<u8> },
    }
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    #[serde(rename_all = "snake_case")]
    enum Open {
        Known,
        #[serde(other)]
        Unknown,
    }

    let rest = [("a".to_owned(), term!(#{undefined => "b"}))].into();
    example(
        Job {
            ready: false,
            size: Size { width: 1 },
            rest,
        },
        &[
            "#{'ready?' => false, width => 1, <<97>> => #{undefined => <<98>>}}",
            "#{width => 1, a => #{undefined => <<98>>}}",
        ],
    );
    assert!(
        read::<Job>("#{width => 1, a => {b}}")
            .unwrap_err()
            .to_string()
            .contains("cannot tell a list from a tuple")
    );
    both_ways(Who::Name(atom!("a")), term!(a));
    both_ways(Who::Text("a".into()), term!("a"));
    both_ways(Who::Pid(pid()), pid().into());
    both_ways(Who::At(atom!("a"), 1), term!({a, 1}));
    both_ways(Who::Size(Size { width: 1 }), term!(#{width => 1}));
    example(
        Event::Click { x: None },
        &[
            r#"#{type => <<"click">>, x => nil}"#,
            "#{type => click, x => undefined}",
        ],
    );
    example(
        (Open::Unknown, Open::Known),
        &["{unknown, known}", "{{new, 1, [a]}, known}"],
    );
}

#[test]
fn cached_atoms_latin1_and_lists_in_pieces_are_read() {
    let bytes = b"\x68\x04\x52\x00\x68\x01\x52\x00\x73\x01\xe9\x6c\0\0\0\x01\x61\x01\x6b\0\x01\x02";
    let raw = RawTerm::with_atoms(Bytes::from_static(bytes), [atom!("get")].into());
    assert_eq!(
        from_raw(&raw, &Limits::default()),
        Ok(("get", term!({ get }), "é".to_owned(), vec![1, 2]))
    );
}
