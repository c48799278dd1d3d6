//! The references in a topology, whose options depend on its strategy.

use toml::{Table, Value};

use super::STRATEGIES;
use crate::config::Field;
use crate::config::references::shape::Shape;
use crate::config::references::{Resolved, resolve};
use crate::env::Env;
use crate::strategies::{COMMON, find, name_of};

const STRATEGY: Field = Field::new("strategy", STRATEGIES, "");

/// Replaces the references in a topology, but not those in its `sources`. A topology that is off
/// needs no variables for its other options, which stay as they are written.
pub fn topology<'a>(place: &'a str, table: &'a Table, env: &Env) -> Resolved<'a> {
    let mut resolved = resolve(place, table, &[STRATEGY], env);
    for field in COMMON {
        resolved.option(field, Shape::of(field), env);
    }
    if resolved.table.get("enabled") == Some(&Value::Boolean(false)) {
        let errors = &mut resolved.errors;
        errors.retain(|error| error.key.as_deref() == Some(STRATEGY.name));
        return resolved;
    }
    let Some(row) = name_of(&resolved.table).and_then(find) else {
        return resolved;
    };
    for field in row.fields {
        let shape = match (row.name, field.name) {
            ("dns", "query") => Shape::Query { whole: true },
            ("epmd", "hosts") => Shape::Hosts,
            _ => Shape::of(field),
        };
        resolved.option(field, shape, env);
    }
    resolved
}

/// Replaces the references in a topology as [`topology`] does, and also those in its `sources`.
pub fn with_sources<'a>(place: &'a str, table: &'a Table, env: &Env) -> Resolved<'a> {
    let mut resolved = topology(place, table, env);
    let is_on = resolved.table.get("enabled") != Some(&Value::Boolean(false));
    let sources = resolved.table.get_mut("sources").filter(|_| is_on);
    let sources = sources.and_then(Value::as_array_mut).into_iter().flatten();
    for source in sources.filter_map(Value::as_table_mut) {
        let Resolved { table, errors, .. } = with_sources(place, source, env);
        resolved.errors.extend(errors);
        *source = table;
    }
    resolved
}
