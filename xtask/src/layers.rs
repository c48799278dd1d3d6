//! The layers of `crates/node`: a module uses only those before it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};

use crate::run::root;

/// The modules, from the bottom up.
const LAYERS: &[&str] = &[
    "ids",
    "lock",
    "wakers",
    "target",
    "lifetime",
    "events",
    "socket",
    "transport",
    "epmd",
    "budget",
    "message_limits",
    "mailbox",
    "connection",
    "establish",
    "peers",
    "signals",
    "process_table",
    "router",
    "pending",
    "builder",
    "node",
    "process",
    "call",
    "system",
    "rpc",
    "registration",
    "membership",
    "service",
    "global",
    "pg",
    "start",
    "shutdown",
    "probe",
];

/// Uses that go up. This list only gets shorter.
const EXCEPTIONS: &[(&str, &str)] = &[
    // A message to a process that the node itself implements.
    ("router", "system"),
    // The call that asks a new peer for its tick time.
    ("router", "rpc"),
];

/// Pure state machines, and what they may not touch.
const MACHINES: [&str; 2] = ["peers", "signals"];
const IMPURE: [&str; 4] = ["tokio", "std::sync", "std::time::Instant", "tracing"];

pub(crate) fn run() -> Result<()> {
    let source = root().join("crates/node/src");
    let exports = exports(&fs::read_to_string(source.join("lib.rs"))?);
    for file in files(&source)? {
        let path = file.strip_prefix(&source)?;
        let first = path.components().next().context("a path has a part")?;
        let module = first.as_os_str().to_string_lossy();
        let module = module.trim_end_matches(".rs");
        if module == "lib" || path.ends_with("tests.rs") {
            continue;
        }
        let text = code(&fs::read_to_string(&file)?);
        let fault = fault(module, &text, &exports);
        if let Some(fault) = fault {
            bail!("crates/node/src/{}: {fault}", path.display());
        }
    }
    eprintln!("xtask: the layers of crates/node hold");
    Ok(())
}

/// The violations in a module's source.
fn fault(module: &str, text: &str, exports: &BTreeMap<String, String>) -> Option<String> {
    let Some(layer) = LAYERS.iter().position(|it| *it == module) else {
        return Some("the module has no layer in xtask/src/layers.rs".to_owned());
    };
    for used in uses(text) {
        let used = exports.get(&used).unwrap_or(&used).as_str();
        let is_below = LAYERS.iter().position(|it| *it == used) <= Some(layer);
        if !is_below && !EXCEPTIONS.contains(&(module, used)) {
            return Some(format!("{module} uses {used}, which is a layer above it"));
        }
    }
    let impure = IMPURE.iter().find(|it| text.contains(**it));
    let impure = impure.filter(|_| MACHINES.contains(&module));
    impure.map(|it| format!("{module} is a pure state machine and uses {it}"))
}

/// The source without comments and unit tests.
fn code(text: &str) -> String {
    let text = text.split("#[cfg(test)]\nmod tests {").next();
    let lines = text.unwrap_or_default().lines();
    let lines = lines.filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// The first names after each `crate::`.
fn uses(text: &str) -> impl Iterator<Item = String> {
    text.split("crate::").skip(1).flat_map(|rest| {
        let list = rest
            .strip_prefix('{')
            .and_then(|list| list.split('}').next());
        let names = list.unwrap_or_else(|| first_name(rest)).split(',');
        let names = names.map(|name| first_name(name.trim()).to_owned());
        names.filter(|name| !name.is_empty()).collect::<Vec<_>>()
    })
}

fn first_name(text: &str) -> &str {
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
    text.get(..end.unwrap_or(text.len())).unwrap_or_default()
}

/// The module of each name that `lib.rs` exports.
fn exports(lib: &str) -> BTreeMap<String, String> {
    let uses = lib.split("\npub use ").skip(1);
    let uses = uses.filter_map(|it| it.split(';').next()?.rsplit_once("::"));
    uses.flat_map(|(module, names)| {
        let names = names.trim_matches(['{', '}']).split(',').map(str::trim);
        names.map(|name| (name.to_owned(), first_name(module).to_owned()))
    })
    .collect()
}

fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(self::files(&path)?);
        } else if path.extension().is_some_and(|it| it == "rs") {
            files.push(path);
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_use_of_a_layer_above_is_a_fault() {
        let exports = exports("\npub use node::{ConnectError, Node};\npub use router::Dest;\n");
        let fault = |module, text| fault(module, text, &exports);
        assert_eq!(fault("router", "use crate::peers::Peers;"), None);
        assert_eq!(fault("router", "use crate::{\n    rpc, Dest,\n};"), None);
        assert!(fault("signals", "use crate::{AliasMode, Node};").is_some());
        assert!(fault("peers", "use tokio::time::sleep;").is_some());
        assert!(fault("unknown", "").is_some());
    }
}
