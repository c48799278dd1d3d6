//! Options that several strategies have.

use std::time::Duration;

use serde::Deserialize;
use toml::Value;
use trunkline_proto::Basename;

use super::{Declaration, takes};
use crate::config::{self, ConfigError, Field, Form, Millis};
use crate::kit::entries;

pub(crate) const FLAG: Declaration = takes("true or false").default("false");
pub(crate) const SECRET: Declaration = takes(config::SECRET).secret().takes_env();
pub(crate) const PEM_FILE: Declaration = takes("a PEM file");
pub(crate) const URL: Declaration = takes("an address with http or https");

pub(crate) const CA_FILE: Declaration = PEM_FILE
    .summary("trust only the CAs in this file, not those of the web and of the system")
    .example(r#""/etc/ssl/certs/ca-certificates.crt""#);

pub(crate) const API_URL: Declaration =
    URL.summary("where the API is; plain http only to a loopback address");

pub(crate) const INTERVAL: Declaration =
    takes(r#"a duration such as "5s" or "500ms", or a number of milliseconds, at least 100 ms"#)
        .form(Form::Duration)
        .check(long_enough);

pub(crate) const POLLING_INTERVAL: Declaration = INTERVAL
    .summary("the time between two polls")
    .default(r#""5s""#);

/// Four default intervals: an entry outlives one failed renewal and the wait after it.
pub(crate) const TTL: Declaration = takes(r#"a duration such as "20s", or a number of milliseconds"#)
    .form(Form::Duration)
    .summary("how long our own node stays listed after its agent was killed; at least twice polling_interval")
    .default(r#""20s""#);

pub(crate) const BASENAME: Declaration = takes(r#"letters, digits, _ and -, for example "app""#)
    .summary("the part of the nodes' names before the @; by default that of our own node")
    .example(r#""my_app""#)
    .check(is_basename);

/// Checked by [`entries::basenames`].
pub(crate) const BASENAME_OR_LEARN: Declaration = takes(entries::BASENAME)
    .summary(BASENAME.field.summary)
    .example(r#""my_app""#);

/// For lists that have both names of nodes and bare hosts.
pub(crate) const HOST_BASENAME: Declaration = BASENAME_OR_LEARN.summary(
    "the part before the @ for hosts that are listed without it; by default that of our own node",
);

/// The name that a strategy of libcluster has for `node_basename`.
pub(crate) const BASENAME_ALIAS: Declaration = BASENAME
    .summary("the same as node_basename")
    .alias_of("node_basename");

pub(crate) const NETWORK: Declaration = takes(r#""private" or "public""#)
    .summary("which IPv4 addresses are in the nodes' names")
    .default(r#""private""#);

pub(crate) const NAMESERVERS: Declaration =
    takes(r#"a list of addresses with or without port, ["127.0.0.1:5353", …]"#)
        .summary("the name servers to ask instead of the system's")
        .default("[]");

pub(crate) const NAME_MATCH: Declaration = takes(
    r#"a string that the name before the @ contains, "app", or a list of whole names, ["app", "web"]"#,
)
.form(Form::TextOrList)
.summary("only nodes with such names; by default all")
.example(r#""app""#)
.not_empty();

pub(crate) const HIDDEN: Declaration =
    FLAG.summary("whether hidden nodes are listed too; most of them are tools");

/// One string or several.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Strings {
    One(String),
    Several(Vec<String>),
}

impl Strings {
    /// Empty if the option is not set.
    pub(crate) fn list(option: Option<&Self>) -> Vec<String> {
        match option {
            None => Vec::new(),
            Some(Self::One(one)) => vec![one.clone()],
            Some(Self::Several(all)) => all.clone(),
        }
    }
}

/// A smaller number is a mistake: seconds instead of milliseconds.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

fn long_enough(path: &str, field: &Field, value: &Value) -> Result<(), ConfigError> {
    match Millis::deserialize(value.clone()) {
        Ok(Millis(time)) if time < MIN_INTERVAL => {
            Err(field.refuse(path, &format!("{}ms", time.as_millis()).into()))
        }
        _ => Ok(()),
    }
}

fn is_basename(path: &str, field: &Field, value: &Value) -> Result<(), ConfigError> {
    match value.as_str().map(str::parse::<Basename>) {
        Some(Ok(_)) => Ok(()),
        _ => Err(field.refuse(path, value)),
    }
}
