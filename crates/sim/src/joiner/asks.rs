//! Carries out what [`Healing`](trunkline_reconcile::healing::Healing) asks for.

use std::collections::BTreeSet;
use std::time::Duration;

use trunkline_proto::{Instant, NodeName, Reason, Step};
use trunkline_reconcile::healing::{Ask, Path};

use super::programs::{self, QUICK, SILENCE, TEST_WAIT, relay};
use super::{Dials, Done, Joiner};
use crate::agent::{Seen, Wake, closed, probe};
use crate::otp::Ticket;
use crate::shared::Shared;

/// How long the agent tries to connect to a peer.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);

/// The time limit for a node to report its mesh, and to dial others.
const LOOK_LIMIT: Duration = Duration::from_secs(8);
const DIAL_LIMIT: Duration = Duration::from_secs(20);

/// How often the model checks whether a node that was asked for its mesh answers again.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

impl Joiner {
    pub(super) fn ask(&mut self, ask: Ask, shared: &mut Shared) {
        match ask {
            Ask::Look { node } => self.look(node, shared),
            Ask::Test { via, from, to } => {
                let (took, reached) = programs::test(self.node, [&via, &from], &to, shared);
                self.wake(took, Done::Tested(self.tests, from, reached), shared);
            }
            Ask::Dial { via, from, to } => self.dial([via, from], &to, shared),
            Ask::Claim { .. } | Ask::Release { .. } => {
                self.claims.push_back(ask);
                if self.claims.len() == 1 {
                    self.next_claim(shared);
                }
            }
            Ask::CompareCookies { path, vias } => self.compare_cookies(path, &vias, shared),
            Ask::List => shared.wake(self.node, self.life, Duration::ZERO, Wake::AskAgain),
            Ask::SendOff { via, visitor, .. } => {
                if let Ok(visitor) = relay(self.node, [&via, &visitor], SILENCE, shared) {
                    if shared.listed[visitor] && shared.lists_all() {
                        shared.breach(self.node, "sends off a listed node");
                    }
                    shared.otp.leave(visitor);
                }
            }
            Ask::StayOut { .. } => shared.otp.leave(self.node),
            Ask::DropIfDead { via, members, node } => {
                if let Some(dead) = shared.number_of(&node) {
                    let members = programs::find_dead(self.node, &via, &members, dead, shared);
                    self.wake(TEST_WAIT, Done::Dead(members, dead), shared);
                }
            }
            _ => shared.breach(self.node, "asks for something new"),
        }
    }

    /// Starts the first claim or release that waits.
    pub(super) fn next_claim(&self, shared: &mut Shared) {
        let (took, answer) = match self.claims.front() {
            Some(Ask::Claim { via, at, nodes }) => {
                let (took, claims) = programs::claim(self.node, [via, at], nodes.clone(), shared);
                (took, Some((via.clone(), claims)))
            }
            Some(Ask::Release { via, at }) => {
                (programs::release(self.node, [via, at], shared), None)
            }
            _ => return,
        };
        self.wake(took, Done::Claimed(answer), shared);
    }

    /// Reads the mesh of the node, or of a peer. The agent connects to the peer first.
    fn look(&mut self, name: NodeName, shared: &mut Shared) {
        if !self.looks.insert(name.clone()) {
            return;
        }
        let peer = shared.number_of(&name);
        if self.waiting.contains(&name)
            && !peer.is_some_and(|it| shared.is_connected(self.node, it))
        {
            match (probe(self.node, peer, &name, shared), peer) {
                (Seen::Greets(_), Some(peer)) => shared.connect_agent(self.node, peer),
                (Seen::Refuses(reason), _) => return self.fail(QUICK, name, reason, shared),
                _ => return self.fail(CONNECT_LIMIT, name, timeout(), shared),
            }
        }
        self.read(name, shared.now + LOOK_LIMIT, shared);
    }

    /// Reads the mesh as soon as the node answers.
    pub(super) fn read(&self, name: NodeName, limit: Instant, shared: &mut Shared) {
        let peer = shared.number_of(&name);
        let Some(peer) = peer.filter(|peer| shared.is_connected(self.node, *peer)) else {
            return self.fail(QUICK, name, closed(), shared);
        };
        if shared.asks(self.node, peer) {
            let (took, view) = programs::look(self.node, peer, shared);
            self.wake(took, Done::Looked(name, Box::new(Ok(view))), shared);
        } else if shared.now < limit {
            self.wake(LOOK_AGAIN, Done::Looking(name, limit), shared);
        } else {
            self.fail(Duration::ZERO, name, timeout(), shared);
        }
    }

    fn fail(&self, wait: Duration, name: NodeName, reason: Reason, shared: &mut Shared) {
        self.wake(wait, Done::Looked(name, Box::new(Err(reason))), shared);
    }

    /// Makes a node dial others.
    fn dial(&mut self, [via, from]: [NodeName; 2], to: &[NodeName], shared: &mut Shared) {
        if to.contains(&from) {
            shared.breach(self.node, "has a node dial itself");
        }
        let source = relay(self.node, [&via, &from], DIAL_LIMIT, shared);
        let (asker, number) = (self.node, shared.number());
        let limit = source.err().unwrap_or(DIAL_LIMIT);
        self.wake(limit, Done::Dialled(number), shared);
        let dials = Dials {
            via,
            from,
            open: to.len(),
            linked: BTreeSet::new(),
        };
        self.dials.insert(number, dials);
        for to in to {
            if let (Ok(source), Some(to)) = (source, shared.number_of(to)) {
                shared.otp.connect(source, to, Ticket { asker, number });
            }
        }
    }

    fn compare_cookies(&self, path: Path, vias: &[NodeName; 2], shared: &mut Shared) {
        let ask = |via, end| relay(self.node, [via, end], SILENCE, shared);
        let (one, other) = path.ends();
        if let (Ok(one), Ok(other)) = (ask(&vias[0], one), ask(&vias[1], other))
            && shared.otp.is_mismatched(one, other)
        {
            self.wake(QUICK, Done::CookiesDiffer(path), shared);
        }
    }
}

const fn timeout() -> Reason {
    let step = Step::Connect;
    Reason::Timeout { step }
}
