//! Names of environment variables for secrets, so that no secret is written.

use std::collections::BTreeSet;

use toml::Table;
use trunkline_discovery::config::Field;

use super::data::Data;

/// The variables of all topologies.
#[derive(Default)]
pub(super) struct Variables {
    /// New ones, each with its secret.
    new: Vec<(String, Data)>,
    /// Those that have a value already.
    used: BTreeSet<String>,
}

impl Variables {
    /// New variables get other names than those in `used`.
    pub(super) fn beside(used: BTreeSet<String>) -> Self {
        let new = Vec::new();
        Self { new, used }
    }

    /// The variable for the value of a secret option, and whether the user has to set it: it may
    /// already come from one. Equal secrets share a variable.
    pub(super) fn of(&mut self, field: &Field, secret: &Data) -> (String, bool) {
        if let Data::Variable { name, .. } = secret {
            return (name.clone(), false);
        }
        let usual = usual(field);
        let mut name = usual.clone();
        let mut number = 1;
        loop {
            let known = self.new.iter().find(|(taken, _)| *taken == name);
            if known.is_some_and(|(_, known)| known == secret) {
                return (name, true);
            }
            if known.is_none() && !self.used.contains(&name) {
                break;
            }
            number += 1;
            name = format!("{usual}_{number}");
        }
        self.new.push((name.clone(), secret.clone()));
        (name, true)
    }
}

/// The variable in the example of the option, `{ env = "GOSSIP_SECRET" }`.
fn usual(field: &Field) -> String {
    let example = field.example.map(|example| format!("value = {example}"));
    let example = example.and_then(|text| text.parse::<Table>().ok());
    let name = example
        .as_ref()
        .and_then(|table| table.get("value")?.get("env")?.as_str());
    name.map_or_else(|| field.name.to_uppercase(), str::to_owned)
}
