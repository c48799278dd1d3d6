//! The texts about options that code reads back, because the released types have no field for
//! these facts. `tests/discovery/wording.rs` compares the readers with the strategies' options.

use super::Field;

/// Why a topology is off that the user has switched off.
pub const DISABLED: &str = "enabled is false";

const EXPECTED: &str = "expected ";

/// The fix that lists an option's values.
pub(crate) fn expected(allowed: &str) -> String {
    format!("{EXPECTED}{allowed}")
}

/// Whether a fix only lists an option's values.
pub fn lists_values(fix: &str) -> bool {
    fix.starts_with(EXPECTED)
}

/// The mistake of a wrong value.
pub(super) fn not_allowed(key: &str, value: &str) -> String {
    format!("{key} = {value} is not allowed")
}

/// A mistake's text from the value of `key` on, if it quotes that value.
pub fn quoted_value<'a>(what: &'a str, key: &str) -> Option<&'a str> {
    what.strip_prefix(key)?.strip_prefix(" = ")
}

/// Whether the text beside a retired key gives its new name.
pub(crate) fn gives_new_name(why: &str) -> bool {
    why.starts_with("write ")
}

/// Whether the option's values include a table with the key `env`, as those of a secret do.
pub fn takes_env(field: &Field) -> bool {
    field.allowed.contains("{ env =")
}

/// Whether the option takes a list.
pub(super) fn takes_list(field: &Field) -> bool {
    field.allowed.contains("a list")
}

/// Whether the option is a table with keys of the user's choice.
pub fn takes_table(field: &Field) -> bool {
    field.allowed.starts_with("a table")
}

/// Whether the option takes a duration.
pub fn takes_duration(field: &Field) -> bool {
    field.allowed.contains("a duration")
}
