//! One reference: its written form, and the text that it names.

use std::io::ErrorKind;
use std::path::Path;

use toml::{Table, Value};

use super::template::{self, Part};
use crate::config::ConfigError;
use crate::config::secret::{not_readable, not_set, short_text, shown, shown_path};
use crate::env::Env;

/// `{ env = … }`, `{ file = … }` or `{ template = … }`, with or without `default`.
pub(super) struct Reference<'a> {
    target: Target<'a>,
    default: Option<&'a Value>,
}

enum Target<'a> {
    Env(&'a str),
    File(&'a Path),
    Template(&'a str),
}

impl<'a> Reference<'a> {
    /// `None` if `table` has another form.
    pub(super) fn parse(table: &'a Table) -> Option<Self> {
        let default = table.get("default");
        let mut others = table.iter().filter(|(key, _)| *key != "default");
        let (kind, text) = others.next()?;
        let text = text.as_str().filter(|text| !text.is_empty())?;
        let target = match kind.as_str() {
            "env" if !text.contains(['$', '=']) => Target::Env(text),
            "file" => Target::File(Path::new(text)),
            "template" => Target::Template(text),
            _ => return None,
        };
        let is_whole = others.next().is_none() && !default.is_some_and(Value::is_table);
        is_whole.then_some(Self { target, default })
    }

    /// The text, else the default; and its origin for people. `place` and `key` are for the error.
    pub(super) fn read(
        &self,
        place: &str,
        key: &str,
        env: &Env,
    ) -> Result<(Value, String), ConfigError> {
        let at = At { place, key, env };
        let (found, origin) = match self.target {
            Target::Env(name) => (at.variable(name), format!("${}", shown(name))),
            Target::File(path) => (at.file(path), shown_path(path).into_owned()),
            Target::Template(text) => {
                let parts = template::parse(text).map_err(|cure| {
                    let what = format!("the template of {key} has a $ that begins no variable");
                    ConfigError::new(place, Some(key), what, cure)
                })?;
                (at.template(&parts), template::origin(&parts))
            }
        };
        match (found, self.default) {
            (Ok(text), _) => Ok((text.into(), origin)),
            (Err(Failed::Absent(_)), Some(default)) => {
                Ok((default.clone(), format!("the default for {origin}")))
            }
            (Err(Failed::Absent(mut error) | Failed::Unreadable(mut error)), _) => {
                error.unresolved = true;
                Err(error)
            }
        }
    }
}

/// Why there is no text.
enum Failed {
    /// The variable or the file doesn't exist, or is empty. A default takes its place.
    Absent(ConfigError),
    /// It exists. A default would hide that its value is ignored.
    Unreadable(ConfigError),
}

/// The option that is read.
struct At<'a> {
    place: &'a str,
    key: &'a str,
    env: &'a Env,
}

impl At<'_> {
    fn variable(&self, name: &str) -> Result<String, Failed> {
        let error = || not_set(self.env, self.place, self.key, name);
        match self.env.text(name).map(clean) {
            None if self.env.get(name).is_some() => Err(Failed::Unreadable(error())),
            None | Some("") => Err(Failed::Absent(error())),
            Some(text) => Ok(text.to_owned()),
        }
    }

    fn file(&self, path: &Path) -> Result<String, Failed> {
        let Self { place, key, .. } = *self;
        let text = short_text(path, "an option").map_err(|why| {
            let error = not_readable(place, key, path, &why);
            match why.kind() {
                ErrorKind::NotFound => Failed::Absent(error),
                _ => Failed::Unreadable(error),
            }
        })?;
        match clean(&text) {
            "" => {
                let what = format!("{key} names {}, which is empty", shown_path(path));
                let error = ConfigError::new(place, Some(key), what, "write the value into it");
                Err(Failed::Absent(error.elsewhere()))
            }
            text => Ok(text.to_owned()),
        }
    }

    fn template(&self, parts: &[Part<'_>]) -> Result<String, Failed> {
        let each = parts.iter().map(|part| match *part {
            Part::Text(text) => Ok(text.to_owned()),
            Part::Variable { name, default } => match (self.variable(name), default) {
                (Err(Failed::Absent(_)), Some(default)) => Ok(default.to_owned()),
                (found, _) => found,
            },
        });
        each.collect()
    }
}

/// Removes what `$(cat FILE)` and `docker run --env-file` leave around a value: a byte order mark,
/// white space and one pair of quotes.
fn clean(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}').trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| {
        let inner = text.strip_prefix(quote)?.strip_suffix(quote)?;
        (!inner.contains(quote)).then_some(inner)
    });
    unquoted.unwrap_or(text)
}
