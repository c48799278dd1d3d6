//! Reads YAML into JSON values, as far as a kubeconfig and metadata need it.

use saphyr_parser::{Event, Parser, ScalarStyle};
use serde_json::{Map, Value};

/// Deeper than any of these texts. Freeing a value recurses, so a deep one would end the stack.
const MAX_DEPTH: usize = 64;

/// A list or map whose end has not come yet. The text is the key that waits for its value.
enum Open {
    List(Vec<Value>),
    Map(Map<String, Value>, Option<String>),
}

/// The first document of `text`. An error has the line, but no part of the text, which may be
/// secret. Numbers stay texts: a token may consist of digits.
pub(crate) fn read(text: &str) -> Result<Value, String> {
    document(text, scalar)
}

/// The same with numbers, for a part that is passed on as JSON.
pub(crate) fn read_with_numbers(text: &str) -> Result<Value, String> {
    document(text, |text, style| match text.parse() {
        Ok(number) if style == ScalarStyle::Plain => Value::Number(number),
        _ => scalar(text, style),
    })
}

fn document(text: &str, value_of: fn(&str, ScalarStyle) -> Value) -> Result<Value, String> {
    let mut open: Vec<Open> = Vec::new();
    for event in Parser::new_from_str(text) {
        let (event, span) =
            event.map_err(|error| format!("line {} is not YAML", error.marker().line()))?;
        let wrong = |what: &str| format!("line {}: {what}", span.start.line());
        let value = match event {
            Event::MappingStart(..) | Event::SequenceStart(..) if open.len() >= MAX_DEPTH => {
                return Err(wrong("too many levels"));
            }
            Event::MappingStart(..) => {
                open.push(Open::Map(Map::new(), None));
                continue;
            }
            Event::SequenceStart(..) => {
                open.push(Open::List(Vec::new()));
                continue;
            }
            Event::MappingEnd | Event::SequenceEnd => match open.pop() {
                Some(Open::List(list)) => Value::Array(list),
                Some(Open::Map(map, _)) => Value::Object(map),
                None => continue,
            },
            Event::Scalar(text, style, ..) => match open.last() {
                Some(Open::Map(_, None)) => Value::String(text.into_owned()),
                _ => value_of(&text, style),
            },
            // A few of them can stand for gigabytes.
            Event::Alias(_) => return Err(wrong("aliases (*name) are not supported here")),
            _ => continue,
        };

        match open.last_mut() {
            None => return Ok(value),
            Some(Open::List(list)) => list.push(value),
            Some(Open::Map(map, key)) => match (key.take(), value) {
                (Some(key), value) => {
                    map.insert(key, value);
                }
                (None, Value::String(text)) => *key = Some(text),
                (None, _) => return Err(wrong("a key must be a text")),
            },
        }
    }
    Ok(Value::Null)
}

/// The words are those of YAML 1.1, which `kubectl` reads.
fn scalar(text: &str, style: ScalarStyle) -> Value {
    match text {
        _ if style != ScalarStyle::Plain => Value::String(text.to_owned()),
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            Value::Bool(true)
        }
        "false" | "False" | "FALSE" | "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            Value::Bool(false)
        }
        _ => Value::String(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn lists_maps_and_scalars() {
        let text = "a: 1\nb:\n- c: 'true'\n  d: true\n- ~\ne: {f: [g, \"h\"]}\n";
        let value =
            json!({"a": "1", "b": [{"c": "true", "d": true}, null], "e": {"f": ["g", "h"]}});
        assert_eq!(read(text), Ok(value));
        assert_eq!(read(r#"{"a": ["b"]}"#), Ok(json!({"a": ["b"]})));
        assert_eq!(read(""), Ok(Value::Null));
    }

    #[test]
    fn booleans_are_those_of_kubectl() {
        let text = "on: [True, YES, on, y, False, No, OFF, n, NULL, 'True', tRue]";
        let words = json!([
            true, true, true, true, false, false, false, false, null, "True", "tRue"
        ]);
        assert_eq!(read(text), Ok(json!({"on": words})));
    }

    #[test]
    fn odd_texts_are_refused_without_quoting_them() {
        for (text, why) in [
            ("token: hush\n  x: y", "line 2 is not YAML"),
            (
                "a: &a hush\nb: *a",
                "line 2: aliases (*name) are not supported here",
            ),
            ("? [hush]\n: b", "line 1: a key must be a text"),
        ] {
            assert_eq!(read(text), Err(why.to_owned()), "{text}");
        }
        assert_eq!(
            read(&"[".repeat(100)),
            Err("line 1: too many levels".into())
        );
    }
}
