//! Declares the options of a strategy. Parsing, defaults, `trunkline strategies`,
//! `trunkline config example` and the table in the strategy's page all come from the declaration.

mod app_prefix;
mod name_match;
mod shared;

use serde::de::DeserializeOwned;
use serde::de::value::{Error, UnitDeserializer};
use toml::{Table, Value};

pub(crate) use app_prefix::AppPrefix;
pub(crate) use name_match::NameMatch;
pub(crate) use shared::*;

use crate::config::{ConfigError, Field, Form, check_keys};

/// Declares a struct of options, and implements [`Options`] for it.
///
/// ```text
/// options! {
///     struct Config {
///         /// only machines with this tag
///         tag: Option<String> = takes("a tag").not_empty().example(r#""web""#),
///         polling_interval: Millis = POLLING_INTERVAL,
///         client: ClientOptions,
///     }
/// }
/// ```
///
/// - The field's name is the key. Its doc comment is the summary that users read, one clause.
/// - A [`Declaration`] follows the `=`: a new one from [`takes`], or a shared one, which has its
///   own summary.
/// - An option that has no default and is not required is an `Option`.
/// - A field without `=` is another struct of options, whose keys are in the same table.
macro_rules! options {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {
            $($(#[doc = $summary:literal])* $key:ident: $type:ty $(= $declaration:expr)?,)*
        }
    ) => {
        $(#[$attribute])*
        #[derive(Debug)]
        $visibility struct $name {
            $($visibility $key: $type,)*
        }

        impl $crate::kit::options::Options for $name {
            const FIELDS: &[$crate::config::Field] = {
                use $crate::kit::options::{count, join};
                const PARTS: &[&[$crate::config::Field]] =
                    &[$(options!(@fields $key, $type, concat!($($summary),*) $(, $declaration)?)),*];
                &join::<{ count(PARTS) }>(PARTS)
            };

            fn take(path: &str, table: &toml::Table) -> Result<Self, $crate::ConfigError> {
                Ok(Self {
                    $($key: options!(@take path, table, $key $(, $declaration)?)?,)*
                })
            }
        }
    };
    (@fields $key:ident, $type:ty, $summary:expr, $declaration:expr) => {
        &[$declaration.key(stringify!($key)).summary($summary).field]
    };
    (@fields $key:ident, $type:ty, $summary:expr) => {
        <$type as $crate::kit::options::Options>::FIELDS
    };
    (@take $path:ident, $table:ident, $key:ident, $declaration:expr) => {
        $declaration.key(stringify!($key)).read($path, $table)
    };
    (@take $path:ident, $table:ident, $key:ident) => {
        $crate::kit::options::Options::take($path, $table)
    };
}
pub(crate) use options;

/// A struct that [`options!`] declares.
pub(crate) trait Options: Sized {
    /// The options in the order of the declaration.
    const FIELDS: &[Field];

    /// Reads these options, and ignores other keys. `path` names the table in errors.
    fn take(path: &str, table: &Table) -> Result<Self, ConfigError>;

    /// Reads a table that must have no other keys.
    fn read(path: &str, table: &Table) -> Result<Self, ConfigError> {
        check_keys(path, table, Self::FIELDS)?;
        Self::take(path, table)
    }
}

/// Checks a value that has the right type. The first argument names the table in errors.
type Check = fn(&str, &Field, &Value) -> Result<(), ConfigError>;

/// All that is known of one option, except its type.
#[derive(Clone, Copy)]
pub(crate) struct Declaration {
    pub(crate) field: Field,
    check: Option<Check>,
    alias_of: Option<&'static str>,
}

/// Begins a declaration. `allowed` describes the values, as one clause.
pub(crate) const fn takes(allowed: &'static str) -> Declaration {
    Declaration {
        field: Field::new("", allowed, ""),
        check: None,
        alias_of: None,
    }
}

impl Declaration {
    /// The value if the key is missing, written as TOML.
    pub(crate) const fn default(mut self, toml: &'static str) -> Self {
        self.field.default = Some(toml);
        self
    }

    /// A value for the documentation, written as TOML. An option without a default needs one.
    pub(crate) const fn example(mut self, toml: &'static str) -> Self {
        self.field.example = Some(toml);
        self
    }

    pub(crate) const fn required(mut self) -> Self {
        self.field.required = true;
        self
    }

    /// Hides the value in errors.
    pub(crate) const fn secret(mut self) -> Self {
        self.field.secret = true;
        self
    }

    pub(crate) const fn form(mut self, form: Form) -> Self {
        self.field.form = form;
        self
    }

    pub(crate) const fn takes_env(mut self) -> Self {
        self.field.takes_env = true;
        self
    }

    /// Refuses an empty string or list. An empty filter would match everything.
    pub(crate) const fn not_empty(self) -> Self {
        self.check(not_empty)
    }

    /// Marks another tool's name for the option `key`. Only one of the two may be set.
    pub(crate) const fn alias_of(mut self, key: &'static str) -> Self {
        self.alias_of = Some(key);
        self
    }

    const fn check(mut self, check: Check) -> Self {
        self.check = Some(check);
        self
    }

    /// Replaces the summary, unless `text` is empty.
    pub(crate) const fn summary(mut self, text: &'static str) -> Self {
        if !text.is_empty() {
            self.field.summary = text.trim_ascii();
        }
        self
    }

    /// Takes the key from the name of a struct's field, which may be a raw identifier: `r#type`.
    pub(crate) const fn key(mut self, name: &'static str) -> Self {
        self.field.name = match name.as_bytes() {
            [b'r', b'#', ..] => name.split_at(2).1,
            _ => name,
        };
        self
    }

    /// The value in `table`, else the default, else `None`.
    pub(crate) fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        table: &Table,
    ) -> Result<T, ConfigError> {
        let Field { name, allowed, .. } = self.field;
        let Some(value) = table.get(name) else {
            let absent = match self.field.default {
                _ if self.field.required => None,
                Some(toml) => toml.parse::<Value>().and_then(Value::try_into).ok(),
                None => T::deserialize(UnitDeserializer::<Error>::new()).ok(),
            };
            return absent.ok_or_else(|| ConfigError::missing(path, name, allowed));
        };
        let read = T::deserialize(value.clone()).map_err(|_| self.field.refuse(path, value))?;
        if let Some(other) = self.alias_of.filter(|other| table.contains_key(*other)) {
            let what = format!("{name} and {other} are both set, and mean the same");
            return Err(ConfigError::new(
                path,
                Some(name),
                what,
                "remove one of them",
            ));
        }
        if let Some(check) = self.check {
            check(path, &self.field, value)?;
        }
        Ok(read)
    }
}

fn not_empty(path: &str, field: &Field, value: &Value) -> Result<(), ConfigError> {
    match value {
        Value::Array(all) if all.is_empty() => Err(field.refuse(path, value)),
        Value::Array(all) => all.iter().try_for_each(|one| not_empty(path, field, one)),
        Value::String(text) if text.trim().is_empty() && !field.required => {
            let allowed = "a string that is not empty, or leave the key out";
            Err(Field { allowed, ..*field }.refuse(path, value))
        }
        Value::String(text) if text.trim().is_empty() => Err(field.refuse(path, value)),
        _ => Ok(()),
    }
}

/// The length for [`join`].
pub(crate) const fn count(parts: &[&[Field]]) -> usize {
    match parts {
        [] => 0,
        [first, rest @ ..] => first.len() + count(rest),
    }
}

/// `concat` for constants.
pub(crate) const fn join<const N: usize>(mut parts: &[&[Field]]) -> [Field; N] {
    let mut all = [Field::new("", "", ""); N];
    let mut done = 0;
    while let [part, rest @ ..] = parts {
        let free = all.split_at_mut(done).1;
        free.split_at_mut(part.len()).0.copy_from_slice(part);
        done += part.len();
        parts = rest;
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Millis;

    options! {
        struct Inner {
            polling_interval: Millis = POLLING_INTERVAL,
        }
    }

    options! {
        struct Outer {
            /// a summary
            /// of two lines
            r#type: String = takes("a type").required().not_empty(),
            inner: Inner,
            /// another name
            every: Option<Millis> = INTERVAL.alias_of("polling_interval"),
        }
    }

    #[test]
    fn declaration_gives_keys_summaries_and_defaults() {
        let fields = Outer::FIELDS.iter().map(|it| (it.name, it.summary));
        assert!(fields.eq([
            ("type", "a summary of two lines"),
            ("polling_interval", POLLING_INTERVAL.field.summary),
            ("every", "another name"),
        ]));
        let read = Outer::read("web", &"type = 'a'".parse().unwrap()).unwrap();
        assert_eq!(
            (&*read.r#type, read.inner.polling_interval, read.every),
            ("a", Millis::new(5_000), None)
        );
    }

    #[test]
    fn declaration_refuses_mistakes() {
        for (text, what) in [
            ("", "type is missing"),
            ("type = ' '", "type = \" \" is not allowed"),
            ("type = 'a'\ninner = {}", "unknown key inner"),
            ("type = 'a'\nevery = 5", "every = \"5ms\" is not allowed"),
            (
                "type = 'a'\nevery = 500\npolling_interval = 500",
                "every and polling_interval are both set, and mean the same",
            ),
        ] {
            let error = Outer::read("web", &text.parse().unwrap()).unwrap_err();
            assert_eq!(error.what(), what);
        }
    }
}
