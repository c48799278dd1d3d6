//! The options of `http`.

use std::collections::BTreeMap;

use crate::config::{ConfigError, Form, Millis, Secret};
use crate::kit::options::{Declaration, NETWORK, POLLING_INTERVAL, SECRET, URL, options, takes};
use crate::kit::own_server::ServerOptions;
use crate::platform::Network;

pub(super) const HEADERS: &str =
    r#"a table of strings and secrets, { X-Auth-Token = { env = "API_TOKEN" } }"#;
pub(super) const NAMING: &str = "a name, \"app\", a template over paths in the entry, \
     \"{labels.role}\", or \"learn\" to ask each host's EPMD";
const PATH: Declaration = takes(r#"a path in JSON, "data.servers", in which numbers count from 0"#);

options! {
    pub(super) struct Config {
        /// where the list is; it may have a query
        url: String = URL.required().example(r#""https://inventory.example.org/nodes?role=web""#),
        /// sent as Authorization: Bearer
        token: Option<Secret> = SECRET.example(r#"{ env = "API_TOKEN" }"#),
        /// other headers to send
        headers: Option<BTreeMap<String, Secret>> =
            takes(HEADERS)
                .form(Form::Table)
                .takes_env()
                .secret().example(r#"{ X-Auth-Token = { env = "API_TOKEN" } }"#),
        /// where the list is in the answer; by default the answer is the list
        items: String = PATH.default(r#""""#),
        /// where the node, the host or a list of addresses is in each entry; by default the entry
        /// is a string
        address: String = PATH.default(r#""""#),
        /// which one of several addresses; by default the first
        network: Option<Network> = takes(NETWORK.field.allowed).example(r#""private""#),
        /// only entries with these values; of a list, one value must match
        only: Option<BTreeMap<String, String>> =
            takes(r#"a table of paths and strings, { status = "running" }"#)
                .form(Form::Table)
                .example(r#"{ status = "running" }"#),
        /// where the address of the next page is, or its cursor
        next: Option<String> = PATH.example(r#""meta.links.next""#),
        /// the parameter of url for the cursor in next; without next, for the numbers 1, 2, …
        page_parameter: Option<String> = takes("a string").example(r#""page""#),
        /// where the number of pages is; page_parameter is then "page" by default; without pages
        /// the first empty page is the last
        pages: Option<String> = PATH.example(r#""pages""#),
        /// the part before the @ for hosts; by default that of our own node
        node_basename: Option<String> = takes(NAMING).example(r#""app""#),
        client: ServerOptions,
        polling_interval: Millis = POLLING_INTERVAL,
    }
}

/// How the pages of a list follow each other.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Paging {
    /// There is one page.
    Single,
    /// The address of the next page is at this path.
    Link(String),
    /// The text at this path goes into a parameter.
    Cursor { path: String, parameter: String },
    /// Pages have numbers from 1. The number of pages is at a path, or the last page is empty.
    Numbers {
        parameter: String,
        pages: Option<String>,
    },
}

impl Paging {
    pub(super) fn new(path: &str, config: &Config) -> Result<Self, ConfigError> {
        let next = config.next.clone();
        let parameter = config.page_parameter.clone();
        match (next, parameter, config.pages.clone()) {
            (None, None, None) => Ok(Self::Single),
            (Some(next), None, None) => Ok(Self::Link(next)),
            (Some(path), Some(parameter), None) => Ok(Self::Cursor { path, parameter }),
            (None, parameter, pages) => Ok(Self::Numbers {
                parameter: parameter.unwrap_or_else(|| "page".into()),
                pages,
            }),
            (Some(_), _, Some(_)) => Err(ConfigError::new(
                path,
                Some("pages"),
                "pages and next are both set, and are different kinds of paging",
                "remove one of them",
            )),
        }
    }
}
