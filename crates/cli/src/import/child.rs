//! Finds `config :trunkline, start: :child` without running the application.

use std::env::current_exe;
use std::fs;

use trunkline_discovery::Env;
use trunkline_etf::Term;

use super::asking::{MIX_ENV, version_folder};

/// Whether the project of `mix trunkline`, or the release that has this program, has the setting.
pub(super) fn is_configured(env: &Env) -> bool {
    match env.get(MIX_ENV) {
        Some(_) => env.get(IN_MIX).is_some(),
        None => key_of_release("start", env).is_some_and(|start| start.is_atom("child")),
    }
}

/// A key of `config :trunkline` as the release that has this program was built.
pub(super) fn key_of_release(key: &str, env: &Env) -> Option<Term> {
    // The program is in `bin/`, or without the package's step in `lib/APPLICATION/priv/`.
    let program = current_exe().ok()?.canonicalize().ok()?;
    let mut roots = program.ancestors().take(5);
    let folder = roots.find_map(|root| version_folder(root, env))?;

    let text = fs::read(folder.join("sys.config")).ok()?;
    let config: Term = String::from_utf8_lossy(&text).parse().ok()?;
    value(value(&config, "trunkline")?, key).cloned()
}

fn value<'a>(list: &'a Term, key: &str) -> Option<&'a Term> {
    let mut items = list.as_list()?.iter();
    items.find_map(|item| match item.as_tuple()? {
        [name, value] if name.is_atom(key) => Some(value),
        _ => None,
    })
}

/// The setting as the user writes it. An application that is asked prints it as a line.
pub(super) const SETTING: &str = "config :trunkline, start: :child";

/// The variable by which `mix trunkline` reports the setting.
const IN_MIX: &str = "TRUNKLINE_MIX_CHILD";
