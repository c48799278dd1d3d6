//! Reads the options of a topology. Errors name the key, the value and what is allowed.

mod address;
pub mod duration;
mod nearest;
mod read;
pub mod references;
mod renewable;
mod secret;

use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

pub(crate) use address::without_secrets;
pub use duration::Millis;
pub use nearest::nearest;
pub(crate) use read::show;
pub use read::{Field, Form, check_keys, read};
pub(crate) use renewable::Renewable;
pub(crate) use secret::ALLOWED as SECRET;
pub(crate) use secret::short_text;
pub use secret::{Secret, SecretText};

use crate::dns;
use crate::env::Env;
use crate::mapper::{self, PortMapper};

/// What a strategy can use while it is built, beside its options. Building sends nothing.
#[derive(Clone, Debug)]
pub struct BuildCx {
    /// The environment for `{ env = "…" }` and `{ template = "…" }`.
    pub env: Env,
    /// The resolver for every name; `None` for the system's. `nameservers` of a topology take
    /// precedence.
    pub resolver: Option<dns::Resolver>,
    /// How long one request or lookup may take. Default 10 s.
    pub timeout: Duration,
    /// Asks port mappers for the names of nodes. Without it, strategies that need one can't be
    /// built.
    pub port_mapper: Option<Arc<dyn PortMapper>>,
    /// The port of every port mapper. Default: `ERL_EPMD_PORT`, else 4369.
    pub epmd_port: u16,
}

impl BuildCx {
    /// Creates a context with this environment and the system's resolver, but no port mapper.
    pub fn new(env: Env) -> Self {
        let port = env.text("ERL_EPMD_PORT").and_then(|text| text.parse().ok());
        Self {
            epmd_port: port
                .filter(|port| *port != 0)
                .unwrap_or(mapper::DEFAULT_PORT),
            env,
            resolver: None,
            timeout: Duration::from_secs(10),
            port_mapper: None,
        }
    }

    /// Creates a context with the environment of this process and the system's resolver.
    pub fn from_process() -> Self {
        Self::new(Env::from_process())
    }
}

/// A mistake in a configuration. `Display` is one clause with key, value and place.
/// [`cure`](Self::cure) says what is allowed. Neither contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{place}: {what}")]
pub struct ConfigError {
    /// The table it is in: `topologies.web`.
    pub place: String,
    /// The key that has the mistake, if it is one key.
    pub key: Option<String>,
    what: Box<str>,
    cure: String,
    value: Option<Box<str>>,
    lists_values: bool,
    elsewhere: bool,
    unresolved: bool,
    cause: Option<Box<Self>>,
}

impl ConfigError {
    /// An error at `key` in `place`. `what` and `cure` are one clause each.
    pub fn new(
        place: impl Into<String>,
        key: Option<&str>,
        what: impl Into<String>,
        cure: impl Into<String>,
    ) -> Self {
        Self {
            place: place.into(),
            key: key.map(Into::into),
            what: what.into().into(),
            cure: cure.into(),
            value: None,
            lists_values: false,
            elsewhere: false,
            unresolved: false,
            cause: None,
        }
    }

    /// Marks an error that depends on the host: the configuration names a variable or a file that
    /// is missing here.
    #[must_use]
    pub(crate) fn elsewhere(mut self) -> Self {
        self.elsewhere = true;
        self
    }

    /// Marks an error that quotes this value of its key.
    #[must_use]
    pub(crate) fn quoting(mut self, value: &str) -> Self {
        self.value = Some(value.into());
        self
    }

    /// Marks an error that repeats that of one of several `sources`.
    #[must_use]
    pub(crate) fn because_of(mut self, cause: Self) -> Self {
        self.elsewhere = cause.elsewhere;
        self.cause = Some(Box::new(cause));
        self
    }

    /// The same error with both clauses passed through `reword`.
    #[must_use]
    pub fn reworded(mut self, reword: impl Fn(&str) -> String) -> Self {
        self.what = reword(&self.what).into();
        self.cure = reword(&self.cure);
        self
    }

    /// The error in one of several `sources` that this one repeats, else this one. The place of the
    /// second source is `topologies.web/2`.
    pub fn origin(&self) -> &Self {
        self.cause.as_deref().map_or(self, Self::origin)
    }

    /// Whether the cause is this host, and not the configuration.
    pub fn is_elsewhere(&self) -> bool {
        self.elsewhere
    }

    /// What is wrong, as one clause without the place.
    pub fn what(&self) -> &str {
        &self.what
    }

    /// What to do about it, as one clause.
    pub fn cure(&self) -> &str {
        &self.cure
    }

    /// The value of the key, if [`what`](Self::what) quotes it.
    pub fn value(&self) -> Option<&str> {
        self.value.as_deref()
    }

    /// Whether the [`cure`](Self::cure) only lists the values that the key takes.
    pub fn lists_values(&self) -> bool {
        self.lists_values
    }

    /// An unknown key. The error names the most similar one of `known`, if there is one.
    pub(crate) fn unknown_key<'a>(
        place: impl Into<String>,
        key: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        if key == "dead_after" {
            return Self::misplaced_dead_after(place);
        }

        let known: Vec<_> = known.into_iter().collect();
        let cure = match nearest(key, known.iter().copied()) {
            Some(near) => format!("did you mean {near}?"),
            None => format!("known are {}", known.join(", ")),
        };
        Self::new(place, Some(key), format!("unknown key {key}"), cure)
    }

    /// Users look for this setting beside their query.
    pub fn misplaced_dead_after(place: impl Into<String>) -> Self {
        let cure = "move it to config :trunkline in Elixir, to [engine] in trunkline.toml, \
                    or to the node's builder in Rust";
        Self::new(
            place,
            Some("dead_after"),
            "dead_after is in the wrong place",
            cure,
        )
    }

    /// A value that is not allowed. `value` is the user's text, or `(hidden)`.
    pub fn bad_value(place: impl Into<String>, key: &str, value: &str, allowed: &str) -> Self {
        let value = without_secrets(value);
        let what = format!("{key} = {value} is not allowed");
        Self::expected(place, key, what, allowed).quoting(&value)
    }

    /// An error whose fix only lists the `allowed` values.
    pub(crate) fn expected(
        place: impl Into<String>,
        key: &str,
        what: String,
        allowed: &str,
    ) -> Self {
        Self {
            lists_values: true,
            ..Self::new(place, Some(key), what, format!("expected {allowed}"))
        }
    }

    /// A required key is missing.
    pub fn missing(place: impl Into<String>, key: &str, allowed: &str) -> Self {
        Self::new(
            place,
            Some(key),
            format!("{key} is missing"),
            format!("set it to {allowed}"),
        )
    }
}
