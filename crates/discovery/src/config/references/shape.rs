//! The type that an option gives to the text of a variable or a file.

use toml::{Table, Value};

use crate::config::{Field, Form};

/// The type of a value.
pub(crate) enum Shape {
    /// A string or a duration.
    Text,
    Number,
    Flag,
    List,
    /// A string, or a list if the text has a comma.
    TextOrList,
    /// A table, with its example. It is never a reference itself: `{ env = "prod" }` is a label.
    Map(Table),
    /// `query` of `dns`, whole or as an element. A plain `{ env = "NAME" }` is left to the
    /// strategy, which is off while the variable is unset.
    Query {
        whole: bool,
    },
    /// `hosts` of `epmd`. A plain `{ env = "NAME" }` is left to the strategy, which also splits at
    /// spaces, and is off while the variable is empty.
    Hosts,
    /// A secret, or `sources`. Its own parser reads it.
    Untouched,
}

impl Shape {
    /// Reads the type from the option's example or default. A test compares the result with the
    /// parser of every option.
    pub(crate) fn of(field: &Field) -> Self {
        let shown = field.shown().and_then(|toml| toml.parse::<Value>().ok());
        let is_text = shown.as_ref().is_none_or(Value::is_str);
        match shown {
            _ if field.secret && (!is_text || field.takes_env) => Self::Untouched,
            _ if field.form == Form::TextOrList => Self::TextOrList,
            shown => Self::like(shown.as_ref()),
        }
    }

    fn like(example: Option<&Value>) -> Self {
        match example {
            Some(Value::Integer(_) | Value::Float(_)) => Self::Number,
            Some(Value::Boolean(_)) => Self::Flag,
            Some(Value::Array(_)) => Self::List,
            Some(Value::Table(example)) => Self::Map(example.clone()),
            _ => Self::Text,
        }
    }

    /// The type of an element of a written list. It is never split: an argument may have a comma.
    pub(super) const fn element(&self) -> Self {
        match self {
            Self::Query { .. } => Self::Query { whole: false },
            _ => Self::Text,
        }
    }

    /// Whether `table` holds values of its own, and is no reference.
    pub(super) fn has_entries(&self, table: &Table) -> bool {
        match self {
            Self::Map(_) => true,
            Self::Query { .. } => table.contains_key("basename") || table.contains_key("query"),
            _ => false,
        }
    }

    /// The type of the entry `name`.
    pub(super) fn entry(&self, name: &str) -> Self {
        match self {
            Self::Map(example) => Self::like(example.get(name)),
            Self::Query { .. } if name == "query" => self.element(),
            _ => Self::Text,
        }
    }

    /// Whether the strategy reads the reference `table` itself.
    pub(super) fn reads_itself(&self, table: &Table) -> bool {
        let is_plain = table.len() == 1 && table.get("env").is_some_and(Value::is_str);
        is_plain && matches!(self, Self::Query { .. } | Self::Hosts)
    }

    /// The value that `text` stands for. Text that doesn't fit stays a string, which the option's
    /// parser refuses. `None` for several lines where one value is expected.
    pub(super) fn value(&self, text: &str) -> Option<Value> {
        let typed = match self {
            Self::List | Self::Hosts => Some(list(text)),
            Self::TextOrList | Self::Query { whole: true } if text.contains(SEPARATORS) => {
                Some(list(text))
            }
            _ if text.contains('\n') => return None,
            Self::Number => number(text),
            Self::Flag => flag(text).map(Value::Boolean),
            _ => None,
        };
        Some(typed.unwrap_or_else(|| text.into()))
    }
}

const SEPARATORS: [char; 2] = [',', '\n'];

fn list(text: &str) -> Value {
    let parts = text.split(SEPARATORS).map(str::trim);
    let parts = parts.filter(|part| !part.is_empty());
    Value::Array(parts.map(Value::from).collect())
}

fn number(text: &str) -> Option<Value> {
    let fraction = || text.parse().ok().filter(|number| f64::is_finite(*number));
    let whole = text.parse().ok().map(Value::Integer);
    whole.or_else(|| fraction().map(Value::Float))
}

fn flag(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "1" | "yes" | "on" => Some(true),
        "false" | "0" | "no" | "off" => Some(false),
        _ => None,
    }
}
