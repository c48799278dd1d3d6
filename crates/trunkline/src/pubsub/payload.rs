//! Checks that Phoenix can encode the payload of a channel's event.
//!
//! Phoenix encodes a broadcast from another node in the PubSub's worker. A payload without a JSON
//! form crashes that worker on every node that has a client on the topic.

use trunkline_etf::{Term, View};

/// A binary frame has one byte for the length of the topic, and one for that of the event.
const MAX_NAME: usize = 255;

/// The error names a key, but no values.
pub(crate) fn check(topic: &str, event: &str, payload: &Term) -> Result<(), String> {
    match payload.view() {
        View::Map(_) => check_json(payload),
        View::Tuple([tag, data]) if tag.is_atom("binary") => {
            if data.as_binary().is_none() {
                Err("the data of {:binary, data} is not a binary · use Bytes".to_owned())
            } else if topic.len().max(event.len()) > MAX_NAME {
                Err(format!(
                    "the topic and the event of a binary frame have at most {MAX_NAME} bytes each"
                ))
            } else {
                Ok(())
            }
        }
        _ => Err("a channel's payload must be a map · use a struct with named fields".to_owned()),
    }
}

/// Does not recurse, because a `Term` can have any depth.
fn check_json(payload: &Term) -> Result<(), String> {
    // Each value with the nearest key above it.
    let mut values = vec![(None::<&Term>, payload)];
    while let Some((key, value)) = values.pop() {
        // `view` would create a term for each byte of such a list.
        if value.as_byte_list().is_some() || is_struct(value) {
            continue;
        }

        let (what, fix) = match value.view() {
            View::List(items) => {
                values.extend(items.iter().map(|item| (key, item)));
                continue;
            }
            View::Map(map) if map.iter().all(|(key, _)| is_scalar(key) || is_struct(key)) => {
                values.extend(map.iter().map(|(key, value)| (Some(key), value)));
                continue;
            }
            _ if is_scalar(value) => continue,
            View::Map(_) => (
                "a key that is not a string or a number",
                "use strings as keys",
            ),
            View::Tuple(_) => (
                "a tuple",
                "use a Vec or a struct, and #[serde(tag = \"type\")] on an enum with data",
            ),
            View::Binary(_) => (
                "a binary that is not UTF-8",
                "encode it, as Base64 for example",
            ),
            View::Improper(..) => ("an improper list", "use a Vec"),
            View::Pid(_) => ("a pid", "leave it out"),
            _ => ("a reference, port, fun or other such term", "leave it out"),
        };

        let place = key.map_or_else(String::new, |key| format!(" under {}", key.elixir()));
        return Err(format!(
            "the payload has {what}{place}, which Phoenix can't encode as JSON · {fix}"
        ));
    }
    Ok(())
}

fn is_scalar(term: &Term) -> bool {
    match term.view() {
        View::Atom(_) | View::Int(_) | View::Big(_) | View::Float(_) => true,
        View::Binary(bytes) => str::from_utf8(bytes).is_ok(),
        _ => false,
    }
}

/// A struct's own encoder decides what its fields may hold: a `DateTime` has a tuple.
fn is_struct(term: &Term) -> bool {
    let module = term.as_map().and_then(|map| map.get_atom("__struct__"));
    module.and_then(Term::as_atom).is_some()
}
