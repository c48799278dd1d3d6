//! Turns a topology of libcluster or dns_cluster into one of ours.

mod enabled;

use std::path::Path;

use toml::{Table, Value};
use trunkline_agent::config::{Finding, check};
use trunkline_discovery::Env;
use trunkline_discovery::config::{Field, Millis, check_keys};
use trunkline_discovery::strategies::{COMMON, Strategy, find, instead, renamed};

use super::data::Data;
use super::ecto;
use super::environment;
use super::forms;
use super::login;
use super::original::{Original, UNREADABLE};
use super::postgrex;
use super::text;
use super::variables::Variables;

/// What can't be taken over, and what to do about it. It holds no secret.
pub(super) struct Note {
    pub(super) what: String,
    pub(super) cure: String,
}

impl Note {
    pub(super) fn new(what: impl Into<String>, cure: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            cure: cure.into(),
        }
    }
}

/// One `[topologies.NAME]`.
pub(super) struct Topology {
    pub(super) name: String,
    /// The module that it had.
    pub(super) module: String,
    /// `None` if there is no such strategy. Then only the notes are written.
    pub(super) strategy: Option<&'static Strategy>,
    pub(super) settings: Vec<Setting>,
    pub(super) notes: Vec<Note>,
    /// Options whose values are needed and are not here. Without them the topology would find other
    /// nodes, so it is switched off.
    lost: Vec<String>,
    /// Why it can't run as it is written. The other notes are harmless.
    pub(super) refusals: Vec<Note>,
    /// Whether it runs at once and is written nowhere. It then keeps its secrets, and takes our own
    /// options too.
    is_live: bool,
}

/// An option with its value.
pub(super) struct Setting {
    pub(super) key: &'static str,
    pub(super) value: Value,
    /// The variable that has to be set, because its value was a secret in the configuration.
    pub(super) variable: Option<String>,
}

impl Topology {
    /// The topology that does the same as `original`. It passes `config check`.
    pub(super) fn of(original: &Original, variables: &mut Variables) -> Self {
        Self::new(original, variables, None)
    }

    /// The same for an agent that runs it at once in `env`. Its settings hold the secrets
    /// themselves.
    pub(super) fn live(original: &Original, env: &Env) -> Self {
        Self::new(original, &mut Variables::default(), Some(env))
    }

    fn new(original: &Original, variables: &mut Variables, env: Option<&Env>) -> Self {
        let module = original.module.as_str();
        let strategy = find(module);
        let mut topology = Self {
            name: original.name.clone(),
            module: module.to_owned(),
            strategy,
            settings: Vec::new(),
            notes: Vec::new(),
            lost: Vec::new(),
            refusals: Vec::new(),
            is_live: env.is_some(),
        };

        let Some(row) = strategy else {
            let cure = instead(module).unwrap_or(UNKNOWN);
            let what = format!("the strategy {module} is not built in");
            topology.refuse(&what, cure);
            topology.note(what, cure);
            return topology;
        };

        let mut options = original.options.clone();
        if row.name == "postgres" && module != row.name {
            topology.notes = ecto::translate(row, &mut options, env);
            topology
                .refusals
                .extend(ecto::read_too_early(&original.options, &options));
        }
        for (key, value) in &postgrex::flattened(row.name, &options) {
            let (key, value) = forms::ours(row.name, key, value);
            topology.take(row, key, &value, variables);
        }

        for (key, cure) in FUNCTIONS {
            if original.functions.iter().any(|function| function == key) {
                topology.refuse(&format!("{key} is not supported: {cure}"), "remove it");
                topology.note(format!("left out: {key}"), *cure);
            }
        }
        if let Some((what, cure)) = renamed(module) {
            topology.note(what, cure);
        }

        if forms::only_reads(module) {
            topology.set("register", false.into(), None);
        } else {
            topology.outlive_polls(row);
        }

        topology.settle();
        topology.follow(original);
        if !topology.lost.is_empty() {
            topology.set("enabled", false.into(), None);
        }

        let place = |setting: &Setting| {
            row.fields
                .iter()
                .position(|field| field.name == setting.key)
        };
        topology
            .settings
            .sort_by_key(|setting| place(setting).unwrap_or(usize::MAX));
        topology
    }

    /// Whether it finds no nodes until the user edits it.
    pub(super) fn is_off(&self) -> bool {
        self.strategy.is_none() || self.get("enabled") == Some(&false.into())
    }

    /// Raises `ttl` where a slow poll would let the own entry expire.
    fn outlive_polls(&mut self, row: &Strategy) {
        let millis = |key: &str| {
            let value = match self.get(key) {
                Some(value) => value.get("default").unwrap_or(value).clone(),
                None => field(row, key)?.default?.parse().ok()?,
            };
            let number = value.as_str().and_then(|text| text.parse().ok());
            number
                .or_else(|| i64::try_from(value.try_into::<Millis>().ok()?.get().as_millis()).ok())
        };
        let interval = millis("polling_interval").or_else(|| millis("heartbeat_interval"));
        if let (Some(ttl), Some(interval)) = (millis("ttl"), interval)
            && ttl / 2 < interval
        {
            // The ratio of the two defaults.
            let ttl = forms::duration(interval.saturating_mul(4));
            let what =
                format!("ttl is raised to {ttl}, because it must be at least twice the interval");
            self.note(what, "lower both to drop a killed node sooner");
            self.set("ttl", ttl.into(), None);
        }
    }

    fn get(&self, key: &str) -> Option<&Value> {
        let setting = self.settings.iter().find(|setting| setting.key == key);
        setting.map(|setting| &setting.value)
    }

    /// Takes one option over, or notes why not.
    fn take(&mut self, row: &Strategy, key: &str, given: &Data, variables: &mut Variables) {
        if given.is_atom("nil") || forms::is_default(key, given) {
            return;
        }
        if key == UNREADABLE {
            let what = format!("left out: config, {}", given.code());
            return self.lose(key, what, "set its options");
        }
        if !self.is_live && !forms::has_effect(&self.module, key) {
            let unknown = format!("Trunkline doesn't know it under {}", self.module);
            let why = forms::in_place_of(&self.module, key).unwrap_or(&unknown);
            return self.note(format!("left out: {key}"), why);
        }

        let Some(field) = field(row, key) else {
            let retired = row.retired.iter().find(|(name, _)| *name == key);
            let known = retired
                .map(|(_, why)| *why)
                .or_else(|| postgrex::advice(key));
            let why = known.unwrap_or("there is no such option here");
            if key == "poll_interval" && field(row, "polling_interval").is_some() {
                self.refuse_unknown(row, key, None);
            }
            if forms::is_dispensable(key) {
                return self.note(format!("left out: {key}"), why);
            }
            self.refuse_unknown(row, key, known);
            let what = format!(
                "switched off: {key} may change which nodes it finds, and is left out ({why})"
            );
            return self.lose(key, what, "check that it finds the same nodes");
        };

        self.warn_of_defaults(field, given);
        if field.secret {
            return self.hide(field, given, variables);
        }
        // `{ env = "NAME" }` would be read as a label called env.
        if field.allowed.starts_with("a table") && matches!(given, Data::Variable { .. }) {
            let what = format!("left out: {key} comes from a variable ({})", given.code());
            return self.lose(key, what, &format!("set it to {}", field.allowed));
        }

        let mut value = match given.toml() {
            Ok(value) => forms::readable(field, value),
            Err(what) => {
                let what = format!("left out: {key} holds {what}");
                return self.lose(key, what, &format!("set it to {}", field.allowed));
            }
        };

        match login::take(&mut value) {
            Ok(Some(login)) => self.log_in(row, key, &login, variables),
            Ok(None) => {}
            Err(login::Unclear) => {
                let what = format!("left out: {key} has an @ after a /, ? or #");
                return self.lose(key, what, "set it without user and password");
            }
        }

        // Beside an address, a default replaces a part of it.
        let replaces = row.name == "postgres" && self.get("url").is_some() && !value.is_bool();
        if replaces || !is_default(field, &value) {
            self.set(field.name, value, None);
        }
    }

    /// Names the defaults that aren't written: secrets, code and other variables.
    fn warn_of_defaults(&mut self, field: &Field, given: &Data) {
        for variable in given.variables() {
            if let Data::Variable {
                name,
                place,
                default: Some(default),
            } = variable
                && (field.secret || environment::shown(default).is_none())
            {
                let default = match default.as_ref() {
                    Data::Variable { name, .. } => format!("the default ${name}"),
                    _ => "a default".to_owned(),
                };
                let what = format!("${name} has {default} in {place}, and none here");
                if self.notes.iter().all(|note| note.what != what) {
                    self.note(what, "set the variable, or write the value");
                }
            }
        }
    }

    /// Names a variable in place of a secret.
    fn hide(&mut self, field: &Field, given: &Data, variables: &mut Variables) {
        if self.is_live {
            return match given.toml() {
                Ok(value) => self.set(field.name, value, None),
                Err(what) => self.refuse(
                    &format!("{} holds {what}", field.name),
                    "set it to a string",
                ),
            };
        }
        let (name, is_new) = variables.of(field, given);
        let value = environment::variable(&name, None);
        self.set(field.name, value, is_new.then_some(name));
    }

    /// Keeps the user and the password that were in an address.
    fn log_in(
        &mut self,
        row: &Strategy,
        key: &str,
        login: &login::Login,
        variables: &mut Variables,
    ) {
        match (field(row, "username"), field(row, "password")) {
            (Some(username), Some(password)) => {
                if !login.user.is_empty() {
                    self.set(username.name, login.user.clone().into(), None);
                }
                self.hide(
                    password,
                    &Data::Text(login.secret_password.clone()),
                    variables,
                );
            }
            _ => {
                let cure =
                    "this strategy sends no credentials: use an address that works without them";
                self.refuse(&format!("{key} has a user and a password"), cure);
                self.note(format!("left out: user and password in {key}"), cure);
            }
        }
    }

    fn set(&mut self, key: &'static str, value: Value, variable: Option<String>) {
        self.settings.retain(|setting| setting.key != key);
        self.settings.push(Setting {
            key,
            value,
            variable,
        });
    }

    fn note(&mut self, what: impl Into<String>, cure: impl Into<String>) {
        self.notes.push(Note::new(what, cure));
    }

    fn refuse(&mut self, what: &str, cure: &str) {
        self.refusals.push(Note::new(what, cure));
    }

    /// Refuses an option that `row` lacks. `why` is known for an option of the original.
    fn refuse_unknown(&mut self, row: &Strategy, key: &str, why: Option<&str>) {
        let table = Table::from_iter([(key.to_owned(), true.into())]);
        match (why, check_keys("", &table, &[row.fields, COMMON].concat())) {
            (Some(why), _) => self.refuse(&format!("{key} is not supported"), why),
            (None, Err(error)) => self.refuse(error.what(), error.cure()),
            (None, Ok(())) => {}
        }
    }

    /// Notes that the value of an option is missing.
    fn lose(&mut self, key: &str, what: String, cure: &str) {
        self.refuse(what.trim_start_matches("left out: "), cure);
        let field = self.strategy.and_then(|row| field(row, key));
        if field.is_some_and(|field| !chooses_nodes(field)) {
            return self.note(what, cure);
        }
        self.lost.push(key.to_owned());
        self.note(what, format!("{cure}, and remove the key enabled"));
    }

    /// Removes what `config check` refuses, and notes what it misses.
    fn settle(&mut self) {
        loop {
            let mistakes = self.mistakes();
            let wrong = mistakes.iter().find_map(|mistake| {
                let key = mistake.key.as_deref()?;
                Some((
                    self.settings
                        .iter()
                        .position(|setting| setting.key == key)?,
                    mistake,
                ))
            });

            let Some((at, mistake)) = wrong else {
                for missing in mistakes {
                    let key = missing.key.unwrap_or_default();
                    if !self.lost.contains(&key) {
                        self.refuse(&missing.what, &missing.cure);
                        self.note(
                            missing.what,
                            format!("{}, and remove the key enabled", missing.cure),
                        );
                        self.lost.push(key);
                    }
                }
                return;
            };

            // The variable may still have a good value.
            let table = self.settings[at].value.as_table_mut();
            if table.and_then(|table| table.remove("default")).is_some() {
                let what = format!(
                    "left out: the default of {}, which is not allowed",
                    self.settings[at].key
                );
                self.note(what, "set the variable");
                continue;
            }

            let setting = self.settings.remove(at);
            // The mistake quotes the value, and before an @ there may be a secret.
            let what = match setting.value.to_string().contains('@') {
                true => format!("left out: {} is not allowed", setting.key),
                false => format!("left out: {}", mistake.what),
            };
            self.lose(setting.key, what, &mistake.cure);
        }
    }

    /// What `config check` says about the settings. The environment of this process is ignored.
    fn mistakes(&self) -> Vec<Finding> {
        let text = text::settings(self);
        check(Some((Path::new(""), &text)), &Env::from_iter([("", ""); 0])).mistakes
    }
}

pub(super) fn field(row: &Strategy, key: &str) -> Option<&'static Field> {
    row.fields
        .iter()
        .chain(COMMON)
        .find(|field| field.name == key)
}

/// Whether the strategy finds other nodes without the option.
fn chooses_nodes(field: &Field) -> bool {
    !field.allowed.contains("a duration") && field.name != "kubernetes_use_cached_resources"
}

fn is_default(field: &Field, value: &Value) -> bool {
    let default = field.default.map(|default| format!("value = {default}"));
    let default = default.and_then(|text| text.parse::<Table>().ok());
    default.is_some_and(|default| default.get("value") == Some(value))
}

const UNKNOWN: &str =
    "write a program that prints the nodes, and use exec; or see trunkline strategies";

/// Functions that a topology of libcluster can replace, and what there is here.
const FUNCTIONS: &[(&str, &str)] = &[
    ("connect", "the node connects through its own net_kernel"),
    (
        "disconnect",
        "[engine] on_removed says what happens to nodes that are no longer listed",
    ),
    (
        "list_nodes",
        "the agent reads the links from the node itself",
    ),
];

#[cfg(test)]
mod tests;
