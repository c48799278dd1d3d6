//! Options whose value is elsewhere: `{ env = "NAME" }`, `{ file = "/path" }` and
//! `{ template = "${NAME}.internal" }`. One pass replaces them in the table, before it is parsed.
//! [`strategies::build`](crate::strategies::build) uses it for every topology.

mod reference;
pub(crate) mod shape;
mod template;

use toml::{Table, Value};

use self::reference::Reference;
use self::shape::Shape;
use super::{ConfigError, Field};
use crate::env::Env;

/// A table without references. It has no `Debug`, because it may hold secrets.
pub struct Resolved<'a> {
    /// The options. Those in `errors` are left out.
    pub table: Table,
    /// The references that are wrong, or that name something that this host doesn't have. The key
    /// of an entry in a map is a path: `labels.color`.
    pub errors: Vec<ConfigError>,
    place: &'a str,
    written: &'a Table,
    /// The options that aren't secret and were looked at, each with the origins of its value.
    origins: Vec<(&'static str, Vec<String>)>,
}

/// Replaces the references in the options `fields` of `table`. Secrets stay as they are written.
pub fn resolve<'a>(place: &'a str, table: &'a Table, fields: &[Field], env: &Env) -> Resolved<'a> {
    let mut resolved = Resolved {
        table: table.clone(),
        errors: Vec::new(),
        place,
        written: table,
        origins: Vec::new(),
    };
    for field in fields {
        resolved.option(field, Shape::of(field), env);
    }
    resolved
}

impl Resolved<'_> {
    /// Parses the table with `parse`. An error about a value says where the value came from.
    ///
    /// # Errors
    /// The first of [`errors`](Self::errors), else that of `parse`.
    pub fn read<T>(
        &self,
        parse: impl FnOnce(&Table) -> Result<T, ConfigError>,
    ) -> Result<T, ConfigError> {
        match self.errors.first() {
            Some(error) => Err(error.clone()),
            None => parse(&self.table).map_err(|error| self.explain(error)),
        }
    }

    /// Replaces the references in the option `field`, whose value has this `shape`.
    pub(crate) fn option(&mut self, field: &Field, shape: Shape, env: &Env) {
        let Some(value) = self.table.get_mut(field.name) else {
            return;
        };
        let mut walk = Walk {
            place: self.place,
            field,
            env,
            origins: Vec::new(),
        };
        match walk.value(field.name, value, &shape) {
            Ok(()) if field.secret && walk.origins.is_empty() => {}
            Ok(()) => self.origins.push((field.name, walk.origins)),
            Err(error) => {
                self.table.remove(field.name);
                self.errors.push(error);
            }
        }
    }

    fn explain(&self, mut error: ConfigError) -> ConfigError {
        let mut all = self.origins.iter();
        let found = all.find(|(key, _)| error.key.as_deref() == Some(key));
        let Some((key, origins)) = found.filter(|_| error.place == self.place) else {
            return error;
        };
        let written = self.written.get(*key).and_then(Value::as_str);
        if !origins.is_empty() {
            error.what = format!("{} (from {})", error.what, origins.join(", ")).into();
        } else if let Some(text) = written.filter(|text| text.contains("${")) {
            let form = match template::lone_variable(text) {
                Some(name) => format!("{{ env = \"{name}\" }}"),
                None => "{ template = \"…\" }".to_owned(),
            };
            error.cure = format!("a plain string never expands: write {key} = {form}");
            error.lists_values = false;
        }
        error
    }
}

/// The pass over the value of one option.
struct Walk<'a> {
    place: &'a str,
    field: &'a Field,
    env: &'a Env,
    origins: Vec<String>,
}

impl Walk<'_> {
    fn value(&mut self, key: &str, value: &mut Value, shape: &Shape) -> Result<(), ConfigError> {
        match (&mut *value, shape) {
            (_, Shape::Untouched) => Ok(()),
            (Value::Array(all), _) => {
                let element = shape.element();
                let mut each = all.iter_mut();
                each.try_for_each(|one| self.value(key, one, &element))
            }
            (Value::Table(table), _) if shape.has_entries(table) => {
                table.iter_mut().try_for_each(|(name, entry)| {
                    self.value(&format!("{key}.{name}"), entry, &shape.entry(name))
                })
            }
            (Value::Table(table), _) if shape.reads_itself(table) => Ok(()),
            (Value::Table(table), _) => {
                let Some(reference) = Reference::parse(table) else {
                    return Err(self.malformed(key, value));
                };
                let (found, origin) = reference.read(self.place, key, self.env)?;
                *value = match found {
                    Value::String(text) => shape.value(&text).ok_or_else(|| {
                        let what = format!("{key} has several lines (from {origin})");
                        ConfigError::new(self.place, Some(key), what, "give it one value")
                    })?,
                    other => other,
                };
                self.origins.push(origin);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn malformed(&self, key: &str, value: &Value) -> ConfigError {
        let allowed = if key == self.field.name {
            format!("{}; or {FORMS}", self.field.allowed)
        } else {
            format!("a value, or {FORMS}")
        };
        let shown = self.field.display(value);
        ConfigError::bad_value(self.place, key, &shown, &allowed)
    }
}

const FORMS: &str = "one of { env = \"NAME\" }, { env = \"NAME\", default = \"…\" }, \
     { file = \"/path\" } and { template = \"${NAME}…\" }";

/// Whether [`resolve`] made the error because this host lacks a variable or a file.
pub fn is_unresolved(error: &ConfigError) -> bool {
    error.unresolved
}

/// Warns of each string in the options `fields` that is nothing but `${NAME}`.
pub fn unexpanded(place: &str, table: &Table, fields: &[Field]) -> Vec<ConfigError> {
    let mut found = Vec::new();
    for field in fields.iter().filter(|field| !field.secret) {
        let value = table.get(field.name);
        let mut open = Vec::from_iter(value.map(|value| (field.name.to_owned(), value)));
        while let Some((key, value)) = open.pop() {
            match value {
                Value::Array(all) => open.extend(all.iter().map(|one| (key.clone(), one))),
                Value::Table(entries) if Reference::parse(entries).is_none() || is_map(field) => {
                    let each = entries.iter().filter(|(name, _)| *name != "template");
                    open.extend(each.map(|(name, entry)| (format!("{key}.{name}"), entry)));
                }
                Value::String(text) => found.extend(template::lone_variable(text).map(|name| {
                    let what = format!("{key} has the text {text}, not the variable");
                    let cure =
                        format!("a plain string never expands: write {{ env = \"{name}\" }}");
                    ConfigError::new(place, Some(&key), what, cure)
                })),
                _ => {}
            }
        }
    }
    found
}

fn is_map(field: &Field) -> bool {
    matches!(Shape::of(field), Shape::Map(_))
}
