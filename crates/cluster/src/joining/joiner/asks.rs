//! Starts what the machine asks for, and hands it the results.

use std::collections::BTreeSet;
use std::sync::Arc;

use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::healing::{Ask, Claims, Path};

use super::Joiner;
use crate::MemberEvent;
use crate::joining::terms::Seen;
use crate::joining::{Own, log};

/// Bounds the memory beside cron jobs whose names keep changing.
const MAX_VISITORS: usize = 256;

/// The result of an [`Ask`].
pub(super) enum Done {
    Looked(NodeName, Result<Seen, Reason>),
    Tested(NodeName, Option<BTreeSet<NodeName>>),
    Claimed(u64, NodeName, Option<Claims>),
    Dialled(NodeName, Option<BTreeSet<NodeName>>),
    CookiesDiffer(Path),
    SentOff(NodeName, MemberEvent),
    Dropped(NodeName),
    /// A peer outside of `global`'s meshes was dialled directly.
    Connected(NodeName, Result<(), Reason>),
    Published,
    Nothing,
}

impl Joiner {
    pub(super) fn ask(&mut self, ask: Ask) {
        self.released += u64::from(matches!(ask, Ask::Release { .. }));
        let (steps, released) = (self.steps.clone(), self.released);
        match ask {
            Ask::Look { node } => self.look(node),
            Ask::Test { via, from, to } => {
                let testers = Arc::clone(&self.testers);
                self.tests.spawn(async move {
                    // The semaphore is never closed.
                    let _turn = testers.acquire().await;
                    let reached = steps.test([&via, &from], &to).await;
                    Done::Tested(from, reached)
                });
            }
            Ask::Claim { via, at, nodes } => self.claims.push_back(Box::pin(async move {
                let claims = steps.claim([&via, &at], &nodes).await;
                Done::Claimed(released, via, claims)
            })),
            Ask::Release { via, at } => self.claims.push_back(Box::pin(async move {
                steps.release([&via, &at]).await;
                Done::Nothing
            })),
            Ask::Dial { via, from, to } => {
                self.share_targets();
                self.dials.spawn(async move {
                    let linked = steps.dial([&via, &from], &to).await;
                    Done::Dialled(from, linked)
                });
            }
            Ask::CompareCookies { path, vias } => drop(self.chores.spawn(async move {
                match steps.cookies_differ(&path, &vias).await {
                    true => Done::CookiesDiffer(path),
                    false => Done::Nothing,
                }
            })),
            Ask::List => self.say(MemberEvent::ListingWanted),
            Ask::SendOff { via, visitor, peer } => drop(self.chores.spawn(async move {
                let result = steps.send_off([&via, &visitor]).await;
                let line = log::sent_off([&visitor, &peer], &result, steps.me());
                Done::SentOff(visitor, line)
            })),
            Ask::StayOut { visitor } => drop(self.own.spawn(async move {
                let line = log::stayed_out(&visitor, &steps.stay_out().await, steps.me());
                Done::SentOff(visitor, line)
            })),
            Ask::DropIfDead { via, members, node } => drop(self.chores.spawn(async move {
                match steps.drop_if_dead(&via, &members, &node).await {
                    true => Done::Dropped(node),
                    false => Done::Nothing,
                }
            })),
            _ => {}
        }
    }

    fn look(&mut self, node: NodeName) {
        self.share_targets();
        if !self.looking.insert(node.clone()) {
            return;
        }
        let peer = self.waiting.get(&node).map(|(peer, _)| peer.clone());
        if peer.is_some() {
            self.asked.insert(node.clone());
        }
        let steps = self.steps.clone();
        self.own.spawn(async move {
            let seen = steps.look(&node, peer).await;
            Done::Looked(node, seen)
        });
    }

    /// A Rust node dials the address and port that a source gave.
    fn share_targets(&self) {
        if let Own::Rust(native) = &self.steps.own {
            native.set_targets(self.waiting.values().map(|(peer, _)| &peer.target));
        }
    }

    pub(super) fn done(&mut self, done: Done) {
        let now = self.now();
        match done {
            Done::Looked(node, seen) => self.looked(&node, seen),
            Done::Tested(from, reached) => self.healing.tested(now, &from, reached.as_ref()),
            Done::Claimed(released, ..) if released != self.released => {}
            Done::Claimed(_, via, claims) => self.healing.claimed(now, &via, claims),
            Done::Dialled(from, Some(linked)) => self.healing.dialled(now, &from, &linked),
            Done::Dialled(from, None) => self.healing.dial_unreported(now, &from),
            Done::CookiesDiffer(path) => self.healing.cookies_differ(&path),
            Done::SentOff(visitor, line) => {
                let last = self.sent_off.insert(visitor, line.clone());
                if self.sent_off.len() > MAX_VISITORS {
                    self.sent_off.clear();
                }
                if last.as_ref() != Some(&line) {
                    self.say(line);
                }
            }
            Done::Dropped(node) => self.say(log::dropped(&node, self.steps.me())),
            Done::Connected(peer, result) => {
                self.healing.unwanted(now, &peer);
                self.answer(&peer, result);
            }
            Done::Published => self.is_publishing = false,
            Done::Nothing => {}
        }
    }

    fn looked(&mut self, node: &NodeName, seen: Result<Seen, Reason>) {
        self.looking.remove(node);
        let is_own = node == self.steps.me();
        let is_rust = matches!(self.steps.own, Own::Rust(_));
        let mut view = None;
        match seen {
            Ok(Seen::Whole(seen)) => view = Some(seen),
            Ok(Seen::Partial) if is_own => {
                let peers: Vec<_> = self.waiting.keys().cloned().collect();
                peers.iter().for_each(|peer| self.connect(peer));
            }
            // `net_kernel:allow/1` on the peer may allow our node and not the hidden one.
            Ok(Seen::Partial) | Err(Reason::NotAllowed { .. }) => self.connect(node),
            // A Rust node may have a cookie of its own for this peer.
            Err(Reason::CookieMismatch) if is_rust => self.connect(node),
            Err(reason) => self.answer(node, Err(reason)),
        }
        self.healing.viewed(self.now(), node, view);
    }

    /// Connects a peer outside of `global`'s meshes, which needs no test.
    fn connect(&mut self, peer: &NodeName) {
        if let Some((peer, _)) = self.waiting.get(peer) {
            let (steps, target) = (self.steps.clone(), peer.target.clone());
            self.own.spawn(async move {
                let result = steps.connect(&target).await;
                Done::Connected(target.name, result)
            });
        }
    }
}
