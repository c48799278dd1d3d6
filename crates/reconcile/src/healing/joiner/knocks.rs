//! Invariant B: the agent drops only a node that libcluster would disconnect.
//!
//! Until OTP ends the link to a dead host, `global` grants no lock and shows a newcomer no names.
//! So the agent knocks at a departed node three times: its host may die some seconds after it has
//! left the list. More knocks would turn each later blip into a lost link.

use alloc::collections::{BTreeMap, BTreeSet};

use trunkline_proto::{Instant, NodeName};

use super::{Job, Joiner, Mode, Output};
use crate::healing::Listing;
use crate::healing::times::{KNOCK, KNOCKING, later};

#[derive(Clone, Debug, Default)]
pub(super) struct Knocks {
    /// The departed nodes of the last listing. Those of the first one left at an unknown time.
    departed: Option<BTreeSet<NodeName>>,
    /// When the next knock at each node is due, and when no further one begins. The last one then
    /// has [`KNOCK`] for its answer.
    due: BTreeMap<NodeName, (Instant, Instant)>,
}

impl Knocks {
    pub(super) fn next(&self) -> Option<Instant> {
        self.due.values().map(|(due, _)| *due).min()
    }
}

impl Joiner {
    pub(super) fn note_departures(&mut self, listing: &Listing) {
        let now = self.healing.now;
        let knocks = &mut self.knocks;
        if let Some(before) = knocks.departed.replace(listing.departed.clone()) {
            for node in listing.departed.difference(&before) {
                knocks.due.insert(node.clone(), (now, later(now, KNOCKING)));
            }
        }
    }

    /// Starts the knocks that are due.
    pub(super) fn knock(&mut self) {
        let now = self.healing.now;
        for (node, (mut due, end)) in core::mem::take(&mut self.knocks.due) {
            if !is_awaited(now, end) || !self.may_drop(&node) {
                continue;
            }
            if due <= now && now < end {
                due = later(due, KNOCK);
                let members = self.healing.links.iter().filter(|it| **it != node);
                let node = node.clone();
                let members = members.cloned().collect();
                self.jobs.add(Job::Knock { node, members });
            }
            if due.max(now) >= end {
                due = later(end, KNOCK);
            }
            self.knocks.due.insert(node, (due, end));
        }
    }

    /// `keeps` has each node that answered, and whether it reaches `node` or needs it.
    pub(super) fn knocked(&mut self, node: NodeName, keeps: &BTreeMap<NodeName, bool>) {
        let me = &self.healing.me;
        let listing = &self.healing.listing;
        // Being unlisted is not enough: a node that drains still answers, and dropping it would
        // make `global` cut healthy links (ADR 3).
        let is_dead = keeps.contains_key(me) && !keeps.values().any(|keeps| *keeps);
        // If no remaining member answers, our node may be the one that is cut off. `listed` can't
        // tell who remains, because it still has the nodes that a doubted answer lacks.
        let remains = |peer: &&NodeName| !listing.lacks(peer) && !listing.departed.contains(*peer);
        let mut members = self.healing.links.iter().filter(remains).peekable();
        let is_cut_off = members.peek().is_some() && !members.any(|peer| keeps.contains_key(peer));
        let knocks = self.knocks.due.get(&node);
        let is_recent = knocks.is_some_and(|(_, end)| is_awaited(self.healing.now, *end));
        if is_dead && is_recent && !is_cut_off && self.may_drop(&node) {
            self.knocks.due.remove(&node);
            self.jobs.add(Job::Disconnect(node.clone()));
            self.outputs.push_back(Output::Dropped(node));
        }
    }

    fn may_drop(&self, node: &NodeName) -> bool {
        let healing = &self.healing;
        self.mode != Mode::Direct
            && healing.listing.departed.contains(node)
            && healing.links.contains(node)
    }
}

/// Whether an answer to knocks that stop at `end` still counts. A suspended agent gets it minutes
/// later.
fn is_awaited(now: Instant, end: Instant) -> bool {
    now < later(end, KNOCK)
}
