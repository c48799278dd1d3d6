//! `node_basename` with the default and the other name that libcluster's libraries for clouds have.

use super::{BASENAME_ALIAS, options, takes};
use crate::config::{BuildCx, ConfigError};
use crate::kit::basename::Basenames;
use crate::kit::entries::BASENAME;
use crate::naming::Naming;

options! {
    pub(crate) struct AppPrefix {
        /// the part of the nodes' names before the @
        node_basename: String = takes(BASENAME).default(r#""app""#),
        app_prefix: Option<String> = takes(BASENAME)
            .summary(BASENAME_ALIAS.field.summary).alias_of("node_basename").example(r#""app""#),
    }
}

impl AppPrefix {
    /// `None` if the value is not allowed.
    pub(crate) fn naming(&self) -> Option<Naming> {
        Naming::parse(self.written().1, &[]).ok()
    }

    pub(crate) fn basenames(&self, path: &str, cx: &BuildCx) -> Result<Basenames, ConfigError> {
        let (key, text) = self.written();
        Basenames::of(path, key, text, &[], BASENAME, cx)
    }

    /// The key that is used, and its value.
    fn written(&self) -> (&str, &str) {
        match &self.app_prefix {
            Some(text) => ("app_prefix", text),
            None => ("node_basename", &self.node_basename),
        }
    }
}
