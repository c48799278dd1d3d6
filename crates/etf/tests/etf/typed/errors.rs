//! Terms that don't fit, and limits.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use trunkline_etf::{Atom, Limits, Pid, RawTerm, Term, from_raw, from_term, term, to_term};

use crate::typed::{Ask, Size, Thumb, read};

#[track_caller]
pub(super) fn fails<T: DeserializeOwned>(text: &str, message: &str) {
    assert_eq!(read::<T>(text).err().unwrap().to_string(), message);
}

#[test]
fn errors_give_the_path_and_no_values() {
    fails::<Thumb>(
        "#{sizes => [#{width => 1}, #{width => <<1>>}]}",
        "sizes[1].width: expected an integer, got a binary",
    );
    fails::<Thumb>("#{sizes => [#{}]}", "sizes[0]: missing field `width`");
    fails::<Thumb>(
        "#{'__struct__' => 'Elixir.User'}",
        "expected the struct Elixir.Thumb, got the struct Elixir.User",
    );
    fails::<Size>(
        "#{width => 256}",
        "width: expected u8, got an integer that does not fit",
    );
    fails::<Size>("#{widtx => 1, xidth => 1}", "missing field `width`");
    fails::<Ask>("{add, 1, 2}", "add: expected 1 value after the name, got 2");
    fails::<Ask>("{get, 1}", "get: expected 0 values after the name, got 1");
    fails::<Ask>(
        r"'a\n'",
        r"unknown variant `a\n`, expected one of: get, add, move, resize",
    );
    fails::<Result<u8, u8>>("{}", "expected {ok, _} or {error, _}, got a tuple of 0");
    fails::<(u8, u8)>("{1,2,3}", "expected a tuple of 2, got a tuple of 3");
    fails::<Vec<f32>>("<<63,128,0,0>>", "[0]: expected a list, got a binary");
    fails::<Vec<u8>>("[1|2]", "expected a list, got an improper list");
    fails::<String>("<<255>>", "the binary is not UTF-8");
    fails::<Atom>("<<97>>", "expected an atom, got a binary");
    fails::<Pid>("nil", "expected a pid, got nil");
    assert_eq!(
        to_term(&Ok::<_, ()>([0.0, f64::NAN])).unwrap_err().path(),
        "ok[1]"
    );
}

#[test]
fn depth_is_bounded() {
    #[derive(Serialize, Deserialize, Debug)]
    struct Chain(Option<Box<Self>>);

    let deep = (0..100_000).fold(term!(a), |inner, _| term!(#{a => (inner)}));
    let chain = (0..200).fold(Chain(None), |inner, _| Chain(Some(inner.into())));
    let nested = (0..500).fold(term!(a), |inner, _| term!([(inner)]));
    for error in [
        from_term::<serde_json::Value>(&nested).err(),
        read::<Chain>("a").err(),
        read::<Vec<Chain>>("[1]").err(),
        to_term(&chain).err(),
    ] {
        assert!(
            error
                .unwrap()
                .to_string()
                .ends_with("deeper than 128 levels")
        );
    }
    assert!(from_term::<Term>(&deep).unwrap() == deep);
}

#[test]
fn reading_continues_after_an_ignored_error() {
    fn lenient<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Thumb>, D::Error> {
        Ok(Thumb::deserialize(from).ok())
    }
    #[derive(Deserialize, PartialEq, Debug)]
    struct Pair(#[serde(deserialize_with = "lenient")] Option<Thumb>, u8);

    assert_eq!(read("{#{sizes => [a, 1, 2]}, 7}"), Ok(Pair(None, 7)));
}

#[test]
fn damaged_bytes_and_limits_are_refused_as_by_walk() {
    type Value = (Vec<Ask>, Size, String, Vec<u8>, Term);
    let good = RawTerm::from(
        &term!({[get, {move, 1, -1}], #{width => 1, more => [{a}]}, "b", [1, 2], {2.5}}),
    );
    let check = |bytes: &[u8], limits: Limits| {
        let raw = RawTerm::new(bytes.to_vec().into());
        let error = from_raw::<Value>(&raw, &limits).err();
        assert_eq!(
            error.and_then(|it| it.decode_error()),
            raw.walk(&limits).err(),
            "{bytes:?} {limits:?}"
        );
    };
    let limits = Limits::default();
    from_raw::<Value>(&good, &limits).unwrap();
    for at in 0..good.bytes().len() {
        check(&good.bytes()[..at], limits);
        check(good.bytes(), limits.with_depth(at));
        check(good.bytes(), limits.with_size(at * 60));
        for byte in 0..=255 {
            let mut bytes = good.bytes().to_vec();
            bytes[at] = byte;
            check(&bytes, limits);
        }
    }
}

#[test]
fn key_that_comes_as_an_atom_and_as_a_binary_loses_no_value() {
    #[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
    #[serde(rename_all = "snake_case")]
    enum Key {
        Width,
    }

    #[derive(Deserialize)]
    struct Flat {
        #[serde(flatten)]
        _rest: BTreeMap<String, u8>,
    }

    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Map(#[expect(dead_code, reason = "only its error matters")] BTreeMap<String, u8>),
    }

    let twins = r#"#{width => 7, <<"width">> => 1}"#;
    let error = "a key is there twice, as an atom and as a binary";
    fails::<BTreeMap<String, u8>>(twins, error);
    fails::<BTreeMap<Key, u8>>(twins, error);
    fails::<Flat>(twins, error);
    fails::<Untagged>(twins, error);
    fails::<Size>(twins, "duplicate field `width`");

    assert_eq!(read::<BTreeMap<Term, u8>>(twins).unwrap().len(), 2);
    let mixed = r#"#{width => 7, <<"height">> => 1}"#;
    assert_eq!(read::<BTreeMap<String, u8>>(mixed).unwrap().len(), 2);
}

#[test]
fn number_above_f32_is_no_infinity() {
    for number in ["1.0e300", "-3.5e38", &"9".repeat(40)] {
        fails::<f32>(number, "the number does not fit in f32");
    }
    assert_eq!(read("3.4028235e38"), Ok(f32::MAX));
}
