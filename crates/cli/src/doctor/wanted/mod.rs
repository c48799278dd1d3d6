//! The peers that a running node tries to reach with libcluster or dns_cluster: the value of `lists.erl`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use trunkline::eval::{Program, member_names, millis, node_names};
use trunkline_etf::Term;
use trunkline_node::RpcError;
use trunkline_proto::{NameForm, NodeName};
use trunkline_reconcile::is_helper;

use super::facts::MAX_SCANNED;
use super::way::Session;
use crate::import::TOPOLOGIES;

static LISTS: Program = Program::new(include_str!("lists.erl"));

pub(super) struct Wanted {
    pub(super) node: NodeName,
    pub(super) form: NameForm,
    pub(super) lists: Vec<List>,
    /// Its visible and hidden connections.
    pub(super) connected: BTreeSet<NodeName>,
    /// The other nodes that it knows of. Those whose dial has failed are among them.
    pub(super) known: BTreeSet<NodeName>,
    /// The addresses of its host.
    addresses: BTreeSet<IpAddr>,
}

/// One topology of libcluster, or one query of dns_cluster.
pub(super) struct List {
    /// For people: `dns_cluster`, `libcluster's topology web`.
    pub(super) origin: String,
    pub(super) kind: Kind,
    /// The name that the node looks up in the DNS.
    pub(super) query: Option<String>,
    /// `None` if they are not known, or were not found in time.
    pub(super) nodes: Option<BTreeSet<NodeName>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The node dials the list again and again.
    Polls,
    /// The node dials the list only at its start.
    Once,
    /// All nodes in the local EPMD, also those of other applications.
    Local,
    /// The peers come from an API, from packets, or from a function of the application.
    Unknown,
    /// The library's process did not answer.
    Silent,
}

impl Wanted {
    /// Asks the node of `session`.
    pub(super) async fn ask(session: &Session) -> Result<Self, RpcError> {
        let way = session.way();
        // The processes get this time, and then the lookups.
        let limit = millis(way.limit / 3 * 2);
        let route = way.route(way.limit);
        let variables = [("Limit", limit.clone()), ("Most", MAX_SCANNED.into())];
        let reader = Term::list(TOPOLOGIES.load(route, &variables).await?);
        let variables = [("Limit", limit), ("Reader", reader)];
        let answer = LISTS.run(route, &variables).await?;
        Self::read(&session.peer.node, &answer).ok_or(RpcError::NotSupported)
    }

    /// Reads the connections again. They stay as they were if the node doesn't answer.
    pub(super) async fn renew(&mut self, session: &Session) {
        let (way, args) = (session.way(), vec![Term::atom("connected")]);
        let route = way.route(std::time::Duration::ZERO);
        if let Ok(nodes) = route.call("erlang", "nodes", args).await {
            self.connected.extend(node_names(&nodes));
        }
    }

    /// Whether `peer`, whose host has these addresses, is the node itself. One EPMD has each name once.
    pub(super) fn is_itself(&self, peer: &NodeName, addresses: &[IpAddr]) -> bool {
        let is_own = |ip: &IpAddr| self.addresses.contains(&ip.to_canonical());
        *peer == self.node || (peer.alive() == self.node.alive() && addresses.iter().any(is_own))
    }

    pub(super) fn read(node: &NodeName, answer: &Term) -> Option<Self> {
        let map = answer.as_map()?;
        let get = |key| map.get_atom(key);
        let addresses = get("addresses")?.as_list()?.iter();
        Some(Self {
            node: node.clone(),
            form: match get("is_long")?.as_bool()? {
                true => NameForm::Long,
                false => node.form(),
            },
            lists: get("lists")?.as_list()?.iter().filter_map(list).collect(),
            connected: node_names(get("connected")?),
            known: member_names(get("known")?),
            addresses: addresses.filter_map(parsed).collect(),
        })
    }
}

fn list(term: &Term) -> Option<List> {
    let [origin, found] = term.as_tuple()? else {
        return None;
    };
    let (kind, query, names) = match found.as_tuple() {
        Some([kind, query, names]) => (kind, query.to_text(), names.as_list()),
        _ => (found, None, None),
    };
    let nodes = |names: &[Term]| {
        let nodes = names.iter().filter_map(parsed);
        nodes.filter(|node| !is_helper(node)).collect()
    };
    Some(List {
        origin: origin.to_text()?,
        kind: match kind.to_text()?.as_str() {
            "polls" => Kind::Polls,
            "once" => Kind::Once,
            "local" => Kind::Local,
            "silent" => Kind::Silent,
            _ => Kind::Unknown,
        },
        query: query.filter(|query| !query.is_empty()),
        nodes: names.map(nodes),
    })
}

fn parsed<T: std::str::FromStr>(term: &Term) -> Option<T> {
    term.to_text()?.parse().ok()
}
