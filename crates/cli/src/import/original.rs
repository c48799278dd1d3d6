//! The topologies of libcluster and dns_cluster as they were found.

use std::collections::BTreeSet;

use trunkline_proto::control_chars::is_control;

use super::data::Data;
use super::note::Note;

/// Everything that was found on a node or in a file.
pub(super) struct Found {
    /// The node or the file.
    pub(super) source: String,
    pub(super) originals: Vec<Original>,
    /// What can't be read, with what to do.
    pub(super) notes: Vec<Note>,
    /// Names of environment variables that the file uses.
    pub(super) variables: BTreeSet<String>,
    is_full: bool,
}

/// More than any application has.
pub(super) const MAX_TOPOLOGIES: usize = 100;

/// One topology of libcluster, or one `DNSCluster`.
#[derive(Clone, PartialEq)]
pub(super) struct Original {
    pub(super) name: String,
    /// `Cluster.Strategy.Gossip`.
    pub(super) module: String,
    pub(super) options: Vec<(String, Data)>,
    /// `connect`, `disconnect` and `list_nodes`, as far as they are not the default.
    pub(super) functions: Vec<String>,
    pub(super) used: Use,
}

/// Whether production runs a topology. A place is the line of the file that decides it.
#[derive(Clone, PartialEq)]
pub(super) enum Use {
    Always,
    /// It is only configured, and no supervisor runs it.
    Idle,
    /// Several places configure this name, and Elixir merges them.
    Merged(Vec<String>),
    NotInProduction(String),
    /// Only where this environment variable is set.
    WhereSet {
        name: String,
        place: String,
    },
    /// Only where this environment variable is `true`.
    WhereTrue {
        name: String,
        default: bool,
    },
    Unknown(String),
}

impl Found {
    pub(super) fn new(source: String) -> Self {
        Self {
            source,
            originals: Vec::new(),
            notes: Vec::new(),
            variables: BTreeSet::new(),
            is_full: false,
        }
    }

    /// Adds a topology under a name that is still free. Several supervisors may run the same one.
    pub(super) fn add(&mut self, mut original: Original) {
        if self.originals.contains(&original) || self.is_full {
            return;
        }
        if self.originals.len() == MAX_TOPOLOGIES {
            self.is_full = true;
            self.notes.push(Note::new(
                format!("only the first {MAX_TOPOLOGIES} topologies are imported"),
                "write the others by hand",
            ));
            return;
        }
        let name = original.name.clone();
        let mut number = 1;
        while self
            .originals
            .iter()
            .any(|other| other.name == original.name)
        {
            number += 1;
            original.name = format!("{name}_{number}");
        }
        self.originals.push(original);
    }

    /// Adds the topologies of a keyword list: `[name: [strategy: …, config: […]]]`.
    pub(super) fn add_all(&mut self, topologies: &Data) {
        match topologies.pairs() {
            Some(pairs) => pairs
                .into_iter()
                .for_each(|(name, spec)| self.add_spec(name, spec, Use::Always)),
            None => self.notes.push(Note::new(
                format!("the topologies can't be read: {}", topologies.code()),
                "import them from the running node: trunkline config import NODE",
            )),
        }
    }

    /// Adds those topologies of a keyword list that have another name than all others, as ones that
    /// don't run.
    pub(super) fn add_idle(&mut self, topologies: &Data) {
        let running: Vec<_> = self
            .originals
            .iter()
            .map(|other| other.name.clone())
            .collect();
        for (name, spec) in topologies.pairs().unwrap_or_default() {
            if !running.contains(&name_for_people(name)) {
                self.add_spec(name, spec, Use::Idle);
            }
        }
    }

    /// Adds a topology that is written as `[strategy: …, config: […]]`.
    fn add_spec(&mut self, name: &str, spec: &Data, used: Use) {
        match Original::of(name, spec) {
            Ok(original) => self.add(Original { used, ..original }),
            Err(note) => self.notes.push(note),
        }
    }
}

impl Original {
    /// A topology of libcluster: `[strategy: …, config: […]]`.
    pub(super) fn of(name: &str, spec: &Data) -> Result<Self, Note> {
        let module = spec.get("strategy").and_then(Data::text).ok_or_else(|| {
            Note::new(
                format!("the strategy of {name} can't be read"),
                "write it by hand: trunkline strategies",
            )
        })?;
        let functions = FUNCTIONS
            .iter()
            .filter(|key| spec.get(key).is_some_and(|given| !is_usual(given)));
        Ok(Self {
            name: name_for_people(name),
            module: module.to_owned(),
            options: options(spec.get("config").unwrap_or(&Data::List(Vec::new()))),
            functions: functions.map(|key| (*key).to_owned()).collect(),
            used: Use::Always,
        })
    }

    /// A `DNSCluster` with these options.
    pub(super) fn dns_cluster(given: &Data) -> Self {
        let mut options = options(given);
        // The name of its process.
        options.retain(|(key, _)| key != "name");
        Self {
            name: DNS_CLUSTER.into(),
            module: "DNSCluster".into(),
            options,
            functions: Vec::new(),
            used: Use::Always,
        }
    }
}

/// The name of a topology that comes from `DNSCluster`.
pub(super) const DNS_CLUSTER: &str = "dns_cluster";

/// Stands for all options when they are no keyword list.
pub(super) const UNREADABLE: &str = "config";

fn options(given: &Data) -> Vec<(String, Data)> {
    let pairs = given.pairs().unwrap_or_else(|| vec![(UNREADABLE, given)]);
    let mut options: Vec<(String, Data)> = Vec::new();
    for (key, value) in pairs {
        // In a keyword list the first one takes precedence.
        if options.iter().all(|(known, _)| known != key) {
            options.push((key.to_owned(), value.clone()));
        }
    }
    options
}

/// Functions that a topology of libcluster can replace.
const FUNCTIONS: &[&str] = &["connect", "disconnect", "list_nodes"];

/// Whether it is a function of Erlang itself: `{:net_kernel, :connect_node, []}`.
fn is_usual(function: &Data) -> bool {
    match function {
        Data::Tuple(parts) => {
            let module = parts.first();
            module.is_some_and(|module| module.is_atom("net_kernel") || module.is_atom("erlang"))
        }
        _ => false,
    }
}

/// A name that `[topologies.NAME]` takes.
pub(super) fn name_for_people(name: &str) -> String {
    let name: String = name.chars().filter(|c| !is_control(*c)).collect();
    match name.trim() {
        "" => "topology".into(),
        name => name.to_owned(),
    }
}
