//! The names of our hidden nodes.
//!
//! Every name begins with `rem-`, because hash rings (libring, Cachex) count all other hidden nodes
//! as members. A list of `net_kernel:allow/1` may have only the old name, which lacks that prefix.
//! So after `not_allowed` the old name is used for that node. The process remembers this, because
//! the node logs each refusal.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use trunkline_node::Target;
use trunkline_node::probe::{Probe, ProbeConfig};
use trunkline_proto::{NodeName, Reason};

/// Chooses our name for one connection to one node.
#[derive(Debug)]
pub struct OwnName {
    pair: Pair,
    /// The old form of the name, while that form is chosen.
    old: Option<NodeName>,
    switched: bool,
}

impl OwnName {
    /// Begins with `me`, or with its old form if `peer` has refused `me` before.
    pub fn towards(me: &NodeName, peer: &NodeName, epmd_port: u16) -> Self {
        let pair = Pair {
            me: me.clone(),
            peer: peer.clone(),
            epmd_port,
        };
        Self {
            old: old_form(me).filter(|_| refusals().contains_key(&pair)),
            pair,
            switched: false,
        }
    }

    /// The name for the next attempt.
    pub fn get(&self) -> &NodeName {
        self.old.as_ref().unwrap_or(&self.pair.me)
    }

    /// Takes the result of an attempt. Returns whether to repeat it under the other name, which is
    /// so at most once.
    pub fn switches_after<T>(&mut self, result: &Result<T, Reason>) -> bool {
        if !matches!(result, Err(Reason::NotAllowed { here: false })) {
            return false;
        }

        let mut refusals = refusals();
        if self.old.is_none() {
            if refusals.len() >= MAX_REFUSALS {
                refusals.clear();
            }
            refusals.insert(self.pair.clone(), Instant::now());
            self.old = old_form(&self.pair.me);
            return self.old.is_some() && !std::mem::replace(&mut self.switched, true);
        }

        let is_recent = |at: &Instant| at.elapsed() < RETRY_NEW_NAME;
        if self.switched || refusals.get(&self.pair).is_some_and(is_recent) {
            return false;
        }

        refusals.remove(&self.pair);
        (self.old, self.switched) = (None, true);
        true
    }
}

/// Probes `target` under the form of `config.me` that it allows.
pub async fn probe(config: &ProbeConfig, target: &Target) -> Probe {
    let mut name = OwnName::towards(&config.me, &target.name, config.epmd_port);
    loop {
        let config = ProbeConfig {
            me: name.get().clone(),
            ..config.clone()
        };
        let seen = trunkline_node::probe::probe(&config, target).await;
        if !name.switches_after(&seen.result) {
            return seen;
        }
    }
}

/// The fix if the node on this host refuses the agent or a command. They have many names, and all
/// have the node's host.
pub const fn cure_for_local_node(reason: &Reason) -> &'static str {
    match reason {
        Reason::NotAllowed { here: false } => {
            "add the host part of node() to net_kernel:allow/1; this admits every name with that host"
        }
        Reason::TlsRequired => {
            "name TLS files for the agent in [node.tls]; if it can't use those of the node, the start of its log says why"
        }
        // No firewall is between the two.
        Reason::Closed { .. } => "look at the node's log, and start the node if it has ended",
        _ => reason.cure(),
    }
}

/// The name without `rem-`. `None` if it is not one of ours.
pub(crate) fn old_form(name: &NodeName) -> Option<NodeName> {
    let old = name.as_str().strip_prefix("rem-")?;
    old.parse().ok().filter(|_| old.starts_with("trunkline-"))
}

/// One of our names, and a node. Nodes of different port mappers can have the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    me: NodeName,
    peer: NodeName,
    epmd_port: u16,
}

/// When each node last refused a name with `rem-`.
fn refusals() -> MutexGuard<'static, BTreeMap<Pair, Instant>> {
    static REFUSALS: Mutex<BTreeMap<Pair, Instant>> = Mutex::new(BTreeMap::new());
    REFUSALS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Bounds the memory in a fleet whose names keep changing. Each peer needs two entries.
const MAX_REFUSALS: usize = 4096;

/// A node that refuses both names is offered the new one again after this time, because an operator
/// may have allowed it. It is the agent's first pause after its local node refused it.
const RETRY_NEW_NAME: Duration = Duration::from_secs(20);

#[cfg(test)]
mod tests {
    use super::*;

    const REFUSED: Result<(), Reason> = Err(Reason::NotAllowed { here: false });

    fn towards(me: &str, peer: &str) -> OwnName {
        OwnName::towards(&me.parse().unwrap(), &peer.parse().unwrap(), 1)
    }

    #[test]
    fn old_name_is_remembered_for_the_node_that_refused() {
        let mut name = towards("rem-trunkline-a@h", "picky@h");
        assert!(!name.switches_after::<()>(&Err(Reason::CookieMismatch)));
        assert_eq!(name.get().as_str(), "rem-trunkline-a@h");
        assert!(name.switches_after(&REFUSED));
        assert_eq!(name.get().as_str(), "trunkline-a@h");
        assert!(!name.switches_after(&REFUSED));

        let mut again = towards("rem-trunkline-a@h", "picky@h");
        assert_eq!(again.get().as_str(), "trunkline-a@h");
        assert!(!again.switches_after(&REFUSED));
        let other = towards("rem-trunkline-a@h", "other@h");
        assert_eq!(other.get().as_str(), "rem-trunkline-a@h");
    }

    #[test]
    fn new_name_is_tried_again_when_the_old_one_is_refused_later() {
        let mut name = towards("rem-trunkline-b@h", "picky@h");
        assert!(name.switches_after(&REFUSED));
        refusals().insert(name.pair, Instant::now() - RETRY_NEW_NAME);
        let mut later = towards("rem-trunkline-b@h", "picky@h");
        assert!(later.switches_after(&REFUSED));
        assert_eq!(later.get().as_str(), "rem-trunkline-b@h");
        assert!(!later.switches_after(&REFUSED));
    }

    #[test]
    fn names_that_are_not_ours_have_no_old_form() {
        assert!(!towards("rem-1a2b-app@h", "picky@h").switches_after(&REFUSED));
    }
}
