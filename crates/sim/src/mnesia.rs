//! One Mnesia database, and what `crates/cluster/src/joining/databases.rs` reads about it.

use std::collections::{BTreeMap, BTreeSet};

use trunkline_proto::NodeName;
use trunkline_reconcile::healing::Database;

use crate::shared::Shared;

/// The database of a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Mnesia {
    /// Its `db_nodes`, which each of them has on disc. Empty, or at least two.
    pub(crate) schema: BTreeSet<usize>,
    /// The nodes that have loaded Mnesia, and whose boot is not released yet.
    pub(crate) booting: BTreeSet<usize>,
    /// The nodes in which an agent has noted that they are beside Mnesia.
    pub(crate) marked: BTreeSet<usize>,
    /// The members that an agent has left in each node.
    pub(crate) remembered: BTreeMap<usize, BTreeSet<NodeName>>,
}

impl Mnesia {
    /// Without a database the questions for one are left out.
    pub(crate) fn exists(&self) -> bool {
        !self.schema.is_empty()
    }
}

impl Shared {
    /// The members on which Mnesia runs.
    pub(crate) fn running_members(&self) -> impl Iterator<Item = usize> {
        let runs = |it: &usize| self.otp.is_alive(*it) && !self.mnesia.booting.contains(it);
        self.mnesia.schema.iter().copied().filter(runs)
    }

    /// The members that Mnesia on `node` is connected to.
    pub(crate) fn members_at(&self, node: usize) -> impl Iterator<Item = usize> {
        let runs = self.running_members().any(|it| it == node);
        let links = self.otp.links(node);
        links.filter(move |it| runs && self.mnesia.schema.contains(it))
    }

    /// What the agent of `node` learns from its own node and from `peer`. A silent node says no.
    pub(crate) fn ask_databases(&self, node: usize, peer: usize) -> BTreeMap<NodeName, Database> {
        let Mnesia { schema, marked, .. } = &self.mnesia;
        let answers = |it: usize| self.otp.responds(it) && self.otp.reaches(node, it);
        let is_member = schema.contains(&node) && answers(node);
        let theirs = if schema.contains(&peer) && (is_member || answers(peer)) {
            Database::Mnesia
        } else if marked.contains(&peer) && answers(peer) {
            Database::BesideMnesia
        } else {
            Database::No
        };

        let ours = is_member.then_some((node, Database::Mnesia));
        let all = ours.into_iter().chain([(peer, theirs)]);
        all.map(|(it, said)| (self.names.of(it).clone(), said))
            .collect()
    }
}
