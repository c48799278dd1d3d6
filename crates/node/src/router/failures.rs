//! Remembers why dials have failed.

use std::collections::VecDeque;
use std::mem::discriminant;

use trunkline_proto::{NodeName, Reason};

use super::Router;

const MAX_NODES: usize = 1024;

/// The last failure for each node, oldest first.
#[derive(Debug, Default)]
pub(super) struct Failures(VecDeque<(NodeName, Reason)>);

impl Failures {
    pub(super) fn remove(&mut self, peer: &NodeName) -> Option<Reason> {
        let index = self.0.iter().position(|(name, _)| name == peer)?;
        self.0.remove(index).map(|(_, reason)| reason)
    }

    /// Returns whether the kind of reason is new for this node.
    fn insert(&mut self, peer: &NodeName, reason: &Reason) -> bool {
        let old = self.remove(peer);
        if self.0.len() == MAX_NODES {
            self.0.pop_front();
        }
        self.0.push_back((peer.clone(), reason.clone()));
        old.is_none_or(|old| discriminant(&old) != discriminant(reason))
    }
}

impl Router {
    pub(crate) fn last_failure(&self, peer: &NodeName) -> Option<Reason> {
        let dialling = self.lock_peers();
        let found = dialling.failures.0.iter().find(|(name, _)| name == peer);
        found.map(|(_, reason)| reason.clone())
    }

    pub(super) fn note_failure(&self, peer: &NodeName, reason: &Reason) {
        let is_new = {
            let mut dialling = self.lock_peers();
            !dialling.peers.is_connected(peer) && dialling.failures.insert(peer, reason)
        };
        if !is_new || self.life.closing.is_cancelled() {
            return;
        }
        if self.processes.is_serving() {
            tracing::warn!("cannot connect to {peer}: {reason}");
        } else {
            tracing::debug!("cannot connect to {peer}: {reason}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_failure_is_forgotten_at_the_limit() {
        let name = |n| format!("n{n}@host").parse().unwrap();
        let (mut failures, reason) = (Failures::default(), Reason::NotAllowed { here: true });
        assert!((0..=MAX_NODES).all(|n| failures.insert(&name(n), &reason)));
        assert_eq!(failures.remove(&name(0)), None);
        assert!(!failures.insert(&name(1), &reason));
    }
}
