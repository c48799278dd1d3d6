//! `config :trunkline, topologies:` of an Elixir application. `elixir/lib/trunkline/topologies.ex` sends it.
//!
//! The topologies may hold tokens, so they come through a pipe and stay in memory. What the import would leave out is refused here.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use toml::Table;
use trunkline_agent::config::Fallback;
use trunkline_etf::{Limits, Term};

use super::data::Data;
use super::original::{MAX_TOPOLOGIES, Original};
use super::topology::{Note, Topology};
use crate::console::failure::Failure;
use crate::context::Context;

/// Gives `cx` the topologies in `line`, and returns the warnings. Topologies in the configuration file take precedence.
pub(crate) fn take(line: &str, cx: &Context) -> Result<Vec<Failure>, Failure> {
    let taken = fall_back_on(line, cx);
    let is_empty = taken.is_ok() && cx.fallback().is_none();
    let Some(file) = cx.file_with_topologies().filter(|_| !is_empty) else {
        return taken;
    };
    let what = format!("ignoring these topologies: {} has its own", file.display());
    Ok(vec![Failure::usage(what, PLACE, "keep them in one place")])
}

fn fall_back_on(line: &str, cx: &Context) -> Result<Vec<Failure>, Failure> {
    let bytes = line
        .strip_prefix(MARK)
        .and_then(|it| STANDARD.decode(it).ok());
    let term = bytes.and_then(|bytes| Term::decode(&bytes.into(), &Limits::default()).ok());
    let term = term.ok_or_else(|| Failure::usage("the topologies can't be read", PLACE, SHAPE))?;
    let (tables, warnings) = translate(&Data::from(&term))?;
    if !tables.is_empty() {
        cx.fall_back_on(Fallback::new(tables, "config :trunkline says so")?);
    }
    Ok(warnings)
}

/// Whether `line` has the form that [`take`] reads.
pub(super) fn is_line(line: &str) -> bool {
    line.starts_with(MARK)
}

/// `[topologies]` for a keyword list in libcluster's shape, and the warnings.
fn translate(topologies: &Data) -> Result<(Table, Vec<Failure>), Failure> {
    let wrong = |what: &str, cure| Failure::usage(what, PLACE, cure);
    let pairs = topologies.pairs();
    let pairs = pairs.ok_or_else(|| wrong("the topologies are not a keyword list", SHAPE))?;
    if pairs.len() > MAX_TOPOLOGIES {
        let what = format!("there are more than {MAX_TOPOLOGIES} topologies");
        return Err(wrong(&what, "remove some"));
    }
    let (mut tables, mut warnings) = (Table::new(), Vec::new());
    for (name, spec) in pairs {
        let failure =
            |note: &Note| Failure::usage(&note.what, format!("{PLACE} {name}"), &note.cure);
        let topology = Topology::live(&original(name, spec).map_err(|note| failure(&note))?);
        if let Some(refusal) = topology.refusals.first() {
            return Err(failure(refusal));
        }
        warnings.extend(topology.notes.iter().map(failure));
        let strategy = topology.strategy.map(|row| ("strategy", row.name.into()));
        let settings = topology.settings.into_iter().map(|it| (it.key, it.value));
        let table = settings
            .chain(strategy)
            .map(|(key, value)| (key.to_owned(), value));
        if tables
            .insert(topology.name, table.collect::<Table>().into())
            .is_some()
        {
            return Err(failure(&Note::new(
                "two topologies have this name",
                "rename one",
            )));
        }
    }
    Ok((tables, warnings))
}

fn original(name: &str, spec: &Data) -> Result<Original, Note> {
    let pairs = spec.pairs().unwrap_or_default();
    if let Some((key, _)) = pairs.iter().find(|(key, _)| !KEYS.contains(key)) {
        return Err(Note::new(format!("unknown key `{key}`"), SHAPE));
    }
    Original::of(name, spec).map_err(|note| Note::new(note.what, SHAPE))
}

/// The keys of a topology in libcluster 3.5.
const KEYS: [&str; 6] = [
    "strategy",
    "config",
    "connect",
    "disconnect",
    "list_nodes",
    "child_spec",
];

const PLACE: &str = "config :trunkline, topologies:";

const SHAPE: &str = "write topologies: [NAME: [strategy: MODULE, config: [OPTIONS]]]";

/// The start of the line. The Base64 of the term's external format follows.
const MARK: &str = "term:";

#[cfg(test)]
mod tests {
    use super::*;

    /// The tables and the warnings, or the refusal, for one topology that is written as Erlang.
    fn translated(spec: &str) -> String {
        let term: Term = format!("[{{web, [{spec}]}}]").parse().unwrap();
        match translate(&Data::from(&term)) {
            Ok((tables, warnings)) => {
                let warnings = Vec::from_iter(warnings.iter().map(Failure::to_string));
                format!("{}{}", tables["web"], warnings.concat())
            }
            Err(failure) => format!("refused: {failure}"),
        }
    }

    fn of(module: &str, options: &str) -> String {
        translated(&format!(
            "{{strategy, 'Elixir.Cluster.Strategy.{module}'}}, {{config, [{options}]}}"
        ))
    }

    #[test]
    fn droplet_topology_keeps_its_token() {
        let options =
            r#"{token, <<"hush">>}, {health_check, {tcp, [{port, 80}]}}, {tag_name, <<"foobar">>}"#;
        let expected = r#"{ health_check = { port = 80, type = "tcp" }, strategy = "digitalocean", tag_name = "foobar", token = "hush" }"#;
        assert_eq!(of("Droplet", options), expected);
    }

    #[test]
    fn our_own_options_are_taken_and_harmless_ones_are_warnings() {
        let seen = of(
            "Epmd",
            "{hosts, ['a@h']}, {enabled, false}, {timeout, 1000}",
        );
        let table = r#"{ enabled = false, hosts = ["a@h"], strategy = "epmd" }left out: timeout"#;
        assert!(seen.starts_with(table), "{seen}");
    }

    #[test]
    fn what_cannot_be_translated_is_refused_by_name_without_secrets() {
        let dns = |option: &str| of("DNSPoll", &format!(r#"{{query, <<"a.test">>}}, {option}"#));
        for (seen, name) in [
            (of("Mine", ""), "Cluster.Strategy.Mine"),
            (of("DNSPoll", "{query, nil}"), "query"),
            (dns("{pollin_interval, 5000}"), "polling_interval"),
            (dns("{poll_interval, 5000}"), "polling_interval"),
            (dns("{polling_interval, soon}"), "polling_interval"),
            (dns("{resolver, fun inet:getaddrs/2}"), "resolver"),
            (of("Droplet", r#"{token, {system, <<"hush">>}}"#), "token"),
            (of("Droplet", r#"{token, [<<"hush">>]}"#), "token"),
            (of("Droplet", r#"{tokn, <<"hush">>}"#), "tokn"),
            (
                translated("{strategy, local_epmd}, {connect, {my, connect, []}}"),
                "connect",
            ),
            (translated("{strategy, local_epmd}, {confg, []}"), "confg"),
            (translated("{config, []}"), "strategy"),
        ] {
            assert!(
                seen.starts_with("refused: ") && seen.contains(name),
                "{seen}"
            );
            assert!(
                seen.contains("config :trunkline, topologies: web"),
                "{seen}"
            );
            assert!(
                !seen.contains("hush") && !seen.contains("key enabled"),
                "{seen}"
            );
        }
    }
}
