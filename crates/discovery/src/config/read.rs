//! Reads a TOML table into a strategy's options.

use serde::de::DeserializeOwned;
use toml::{Table, Value};

use super::{ConfigError, without_secrets};

/// One option, described for documentation, error texts and `config example`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// The key.
    pub name: &'static str,
    /// What it does, as one clause.
    pub summary: &'static str,
    /// The allowed values, as one clause.
    pub allowed: &'static str,
    /// Its default as TOML. `None` if it is required or optional without a default.
    pub default: Option<&'static str>,
    /// An example value as TOML, for options without a default.
    pub example: Option<&'static str>,
    /// Whether it is required.
    pub required: bool,
    /// Whether its value is never shown.
    pub secret: bool,
    /// What it takes, where its example doesn't show that.
    pub form: Form,
    /// Whether its own parser takes a table with the key `env`, as that of a secret does.
    pub takes_env: bool,
}

/// What an option takes, for the code that converts values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A value like its example.
    Plain,
    /// A duration, or a number of milliseconds.
    Duration,
    /// A string, or a list of strings.
    TextOrList,
    /// A table with keys of the user's choice.
    Table,
}

impl Field {
    /// An optional option.
    pub const fn new(name: &'static str, allowed: &'static str, summary: &'static str) -> Self {
        Self {
            name,
            summary,
            allowed,
            default: None,
            example: None,
            required: false,
            secret: false,
            form: Form::Plain,
            takes_env: false,
        }
    }

    /// Sets the default, written as TOML.
    pub const fn default(mut self, toml: &'static str) -> Self {
        self.default = Some(toml);
        self
    }

    /// Sets an example value for the documentation, written as TOML.
    pub const fn example(mut self, toml: &'static str) -> Self {
        self.example = Some(toml);
        self
    }

    /// The value that documentation shows: the example, otherwise the default.
    pub fn shown(&self) -> Option<&'static str> {
        self.example.or(self.default)
    }

    /// Hides its value.
    pub const fn secret(mut self) -> Self {
        self.secret = true;
        self
    }

    /// Says that its own parser takes `{ env = "NAME" }`.
    pub const fn takes_env(mut self) -> Self {
        self.takes_env = true;
        self
    }

    /// The error for a value that is not allowed.
    pub(crate) fn refuse(&self, place: &str, value: &Value) -> ConfigError {
        ConfigError::bad_value(place, self.name, &self.display(value), self.allowed)
    }

    /// A value of this option, for an error.
    pub(super) fn display(&self, value: &Value) -> String {
        if self.secret {
            "(hidden)".into()
        } else {
            show(value)
        }
    }
}

/// Reads `table` into `T`, a struct with `#[serde(default, deny_unknown_fields)]`. An error names
/// the key with the mistake, its value (unless it is secret) and what is allowed. Checks that
/// required keys are there.
pub fn read<T: DeserializeOwned>(
    place: &str,
    table: &Table,
    fields: &[Field],
) -> Result<T, ConfigError> {
    check_keys(place, table, fields)?;
    for field in fields {
        if let Some(value) = table.get(field.name) {
            // All fields are optional, so a table with one key fails only if that key is wrong.
            let alone = Table::from_iter([(field.name.to_owned(), value.clone())]);
            T::deserialize(alone).map_err(|_| field.refuse(place, value))?;
        } else if field.required {
            return Err(ConfigError::missing(place, field.name, field.allowed));
        }
    }
    T::deserialize(table.clone()).map_err(|_| {
        ConfigError::new(
            place,
            None,
            "these options do not fit together",
            "see the documentation of the strategy",
        )
    })
}

/// Checks that every key of `table` is one of `fields`. The error names the most similar one.
pub fn check_keys(place: &str, table: &Table, fields: &[Field]) -> Result<(), ConfigError> {
    let known = || fields.iter().map(|field| field.name);
    match table.keys().find(|key| !known().any(|name| name == *key)) {
        Some(key) => Err(ConfigError::unknown_key(place, key, known())),
        None => Ok(()),
    }
}

/// A value as TOML on one line, shortened if it is long.
pub(crate) fn show(value: &Value) -> String {
    const LONGEST: usize = 120;
    let text = without_secrets(&value.to_string().replace('\n', " "));
    match text.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
