//! Asks the strategy of a topology how its nodes are named.

use toml::Table;

use super::references;
use crate::env::Env;
use crate::kit::expected_names::Names;
use crate::strategies::{COMMON, find, name_of};

impl Names {
    /// Reads a topology's options, which include `strategy`. The result is empty if the topology is
    /// switched off or has a mistake, which is reported when it is built. An option whose variable
    /// or file is missing counts as not set.
    pub fn of(table: &Table, env: &Env) -> Self {
        let resolved = references::topology("", table, env);
        let table = &resolved.table;
        let row = name_of(table);
        let enabled = table.get("enabled").and_then(toml::Value::as_bool);
        let Some(row) = row.and_then(find).filter(|_| enabled != Some(false)) else {
            return Self::default();
        };
        let mut own = table.clone();
        own.remove("strategy");
        for field in COMMON {
            own.remove(field.name);
        }
        // A required option may be missing on this host, while the basename is known.
        let basename = own.get("node_basename").and_then(toml::Value::as_str);
        let basename = basename.filter(|_| !resolved.errors.is_empty());
        let partly = || basename.map(|text| Self::on_hosts(Some(text), &[]));
        (row.names)(&own, env).or_else(partly).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn learn_is_recognised_in_each_spelling() {
        let env = Env::from_iter([("FLY_APP_NAME", "hello"), ("NAMES", "learn")]);
        for (strategy, options, expected) in [
            ("fly", "", false),
            ("fly", "query = 'a.internal'", false),
            ("fly", "node_basename = 'hello-01J'", false),
            ("fly", "node_basename = 'learn'", true),
            ("fly", "basename = 'learn'", true),
            ("fly", "app = 'hello'\nnode_basename = 'learn'", true),
            ("fly", "node_basename = { env = 'NAMES' }", true),
            ("fly", "node_basename = { template = '${NAMES}' }", true),
            ("dns", "query = 'a.internal'", false),
            ("dns", "query = 'a.internal'\nnode_basename = 'learn'", true),
            ("dns", "query = { basename = 'learn', query = 'a' }", true),
        ] {
            let text = format!("strategy = '{strategy}'\n{options}");
            let names = Names::of(&text.parse().unwrap(), &env);
            assert_eq!(names.learns(), expected, "{text}");
        }
    }
}
