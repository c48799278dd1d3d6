//! Remembers the members of Mnesia that a node has met before its first link to them.
//!
//! The joiner knows only the peers that answer now. A member that restarts still has the database, so
//! the node must not make another one meanwhile.

use alloc::collections::{BTreeMap, BTreeSet};

use trunkline_proto::{Instant, NodeName};

use super::{GaveUp, MnesiaWait, Scene, SourceFailure, later};
use crate::healing::Database;

#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    /// Each member, and when it is given up if no source lists it.
    met: BTreeMap<NodeName, Option<Instant>>,
    /// `met` has no member, but peers that are beside one.
    is_hearsay: bool,
    given_up: BTreeSet<NodeName>,
    /// The node has joined the database, so its boot is held no more.
    has_joined: bool,
}

impl Members {
    pub(super) fn of(members: BTreeSet<NodeName>) -> Self {
        Self {
            met: members.into_iter().map(|it| (it, None)).collect(),
            ..Self::default()
        }
    }

    pub(super) fn remembered(&self) -> impl Iterator<Item = &NodeName> {
        self.met.keys()
    }

    pub(super) fn gave_up(&self) -> Option<GaveUp> {
        (!self.given_up.is_empty()).then(|| GaveUp::Members(self.given_up.clone()))
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.met.values().copied().max().flatten()
    }

    pub(super) fn update(&mut self, scene: Scene<'_>, is_settled: bool) -> Option<MnesiaWait> {
        if self.has_joined {
            return None;
        }
        let running = scene.joins.iter().flat_map(|it| &it.awaited_by_mnesia);
        running
            .clone()
            .for_each(|(peer, said)| self.meet(peer, *said));

        let are_away = running.clone().next().is_none();
        let is_linked = scene.joins.is_some_and(|it| it.is_linked_to_mnesia);
        if !are_away {
            self.met.values_mut().for_each(|until| *until = None);
        } else if is_linked || scene.links().any(|it| self.met.contains_key(it)) {
            *self = Self {
                has_joined: is_linked && is_settled,
                ..Self::default()
            };
        } else if !self.met.is_empty() {
            self.give_up_unlisted(scene);
        }

        let running = running.map(|(peer, _)| peer);
        let mut holds = running.clone().filter_map(|peer| scene.hold(peer));
        let hold = holds.find(|it| it.is_lasting()).cloned();
        let members = BTreeSet::from_iter(running.chain(self.met.keys()).cloned());
        (!members.is_empty()).then_some(MnesiaWait {
            members,
            hold,
            are_away,
        })
    }

    fn meet(&mut self, peer: &NodeName, said: Database) {
        let is_hearsay = said != Database::Mnesia;
        if self.met.is_empty() || self.is_hearsay && !is_hearsay {
            self.met.clear();
            self.is_hearsay = is_hearsay;
        }
        if is_hearsay == self.is_hearsay {
            self.met.insert(peer.clone(), None);
        }
    }

    fn give_up_unlisted(&mut self, scene: Scene<'_>) {
        // A new agent has no list at first.
        let has_list = scene.sources().all(|(id, source)| {
            source.answered.is_some() || scene.has_failed(id, SourceFailure::NoCluster)
        });
        let grace_end = later(scene.now, scene.engine.config.removal_grace);
        for (member, until) in &mut self.met {
            let is_unlisted = has_list && !scene.is_listed(member);
            *until = is_unlisted.then(|| until.unwrap_or(grace_end));
        }

        let is_gone = |until: &Option<Instant>| until.is_some_and(|it| it <= scene.now);
        if self.met.values().all(is_gone) {
            self.given_up = core::mem::take(&mut self.met).into_keys().collect();
        }
    }
}
