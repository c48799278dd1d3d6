//! The names that a topology expects, so that the local node gets a name that the others look for.

use std::fmt;

use trunkline_proto::NodeName;

use crate::naming::Naming;
use crate::platform::{Network, OwnAddress, Platform, PodHost};

/// How the nodes of a topology are named.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Names {
    /// The names of each source, if the topology has several. The other fields are then empty.
    pub sources: Vec<Self>,
    /// The platform of the topology's nodes. There, no other topology decides the local node's
    /// name.
    pub platform: Option<Platform>,
    /// The nodes that the topology lists by name.
    pub listed: Vec<NodeName>,
    /// Host names whose addresses are those of the nodes.
    pub hosts: Vec<String>,
    /// The service that knows our own address in the topology's network.
    pub own_address: Option<OwnAddress>,
    /// The part before the `@`, if the topology sets one.
    pub basename: Option<Naming>,
    /// Whether every node is assumed to have the local node's basename, if none is set.
    pub as_own: bool,
    /// The host's network whose address is in its node's name.
    pub network: Network,
    /// The name of the network whose address is used, if the hosts are in several.
    pub network_name: Option<String>,
    /// Whether the address in a node's name is an IPv6 address.
    pub ipv6: bool,
    /// Whether the host's name in its cloud's DNS takes the place of its address.
    pub dns: bool,
    /// What follows the `@` in the name of a pod's node.
    pub pod_host: PodHost,
    /// The service that a host asks for its address.
    pub metadata_url: Option<String>,
}

impl Names {
    /// The names of a topology that finds hosts. `basename` is the option `node_basename`, a
    /// template of which may have these `labels`. By default it is that of the local node.
    pub(crate) fn on_hosts(basename: Option<&str>, labels: &[&str]) -> Self {
        Self {
            basename: basename.and_then(|text| Naming::parse(text, labels).ok()),
            as_own: basename.is_none(),
            ..Self::default()
        }
    }

    /// Splits the names of a topology into those of each source.
    pub(crate) fn each(self) -> Vec<Self> {
        match self.sources.is_empty() {
            true => vec![self],
            false => self.sources.into_iter().flat_map(Self::each).collect(),
        }
    }

    /// Whether each source asks its hosts for their nodes' names.
    pub fn learns(&self) -> bool {
        match self.sources.is_empty() {
            true => self.basename == Some(Naming::Learn),
            false => self.sources.iter().all(Self::learns),
        }
    }

    /// Whether the topology contains this node, in a list or by its basename.
    pub fn lists(&self, node: &NodeName) -> bool {
        let listed = |name: &NodeName| name.canonical() == node.canonical();
        let fixed =
            matches!(&self.basename, Some(Naming::Fixed(base)) if base.as_str() == node.alive());
        self.sources.iter().any(|source| source.lists(node))
            || self.listed.iter().any(listed)
            || (self.listed.is_empty() && fixed)
    }
}

/// The form of the names, for people: `app@ADDRESS`.
impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.sources.is_empty() {
            let each: Vec<_> = self.sources.iter().map(Self::to_string).collect();
            return f.write_str(&each.join(", "));
        }
        match (&self.listed[..], &self.basename) {
            ([only], _) => write!(f, "{only}"),
            ([first, .., last], _) => write!(f, "{first} … {last}"),
            ([], Some(Naming::Fixed(basename))) => write!(f, "{basename}@ADDRESS"),
            ([], Some(Naming::Template(template))) => write!(f, "{template}@ADDRESS"),
            ([], Some(Naming::Learn)) => f.write_str("as their EPMDs know them"),
            ([], None) if self.as_own => f.write_str("like our own node"),
            ([], None) => f.write_str("as the platform names them"),
        }
    }
}
