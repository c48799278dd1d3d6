//! The text of `{ template = "…" }`: `${NAME}`, `${NAME:-default}`, and `$$` for a dollar sign.

use crate::config::secret::{begins_name, is_variable_name, shown};

/// A piece of a template.
pub(super) enum Part<'a> {
    Text(&'a str),
    Variable {
        name: &'a str,
        default: Option<&'a str>,
    },
}

/// The error is the fix.
pub(super) fn parse(mut text: &str) -> Result<Vec<Part<'_>>, &'static str> {
    const CURE: &str = "write ${NAME} or ${NAME:-default}, or $$ for a dollar sign";
    let mut parts = Vec::new();
    while let Some((before, after)) = text.split_once('$') {
        parts.push(Part::Text(before));
        if let Some(inside) = after.strip_prefix('{') {
            let (inside, rest) = inside.split_once('}').ok_or(CURE)?;
            let split = inside.split_once(":-");
            let name = split.map_or(inside, |(name, _)| name);
            if !is_variable_name(name) || inside.contains("${") {
                return Err(CURE);
            }
            let default = split.map(|(_, default)| default);
            parts.push(Part::Variable { name, default });
            text = rest;
        } else if after.starts_with(begins_name) {
            return Err(CURE);
        } else {
            parts.push(Part::Text("$"));
            text = after.strip_prefix('$').unwrap_or(after);
        }
    }
    parts.push(Part::Text(text));
    Ok(parts)
}

/// The variables, for people: `$APP and $COLOR`.
pub(super) fn origin(parts: &[Part<'_>]) -> String {
    let names = parts.iter().filter_map(|part| match part {
        Part::Variable { name, .. } => Some(format!("${}", shown(name))),
        Part::Text(_) => None,
    });
    let joined = names.reduce(|all, name| format!("{all} and {name}"));
    joined.unwrap_or_else(|| "its template".into())
}

/// NAME, if `text` is nothing but `${NAME}` or `$NAME`.
pub(super) fn lone_variable(text: &str) -> Option<&str> {
    let rest = text.strip_prefix('$')?;
    let braced = rest.strip_prefix('{').and_then(|it| it.strip_suffix('}'));
    Some(braced.unwrap_or(rest)).filter(|name| is_variable_name(name))
}
