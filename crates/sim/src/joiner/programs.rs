//! What the programs of `crates/cluster/src/joining/programs` do on nodes, and how long they take.

use std::collections::BTreeSet;
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::healing::{Claims, View};

use crate::agent::{Seen, probe};
use crate::shared::Shared;

/// How long a program takes if every node answers.
pub(super) const QUICK: Duration = Duration::from_millis(5);

/// How long a program waits for a member's answer.
pub(super) const SILENCE: Duration = Duration::from_secs(1);

/// A node tests this many others at once, and waits this long for those that don't answer.
const TESTED: usize = 64;
pub(super) const TEST_WAIT: Duration = Duration::from_millis(1500);

/// The time limits for a node to test others, and to write a claim.
const CLAIM_LIMIT: Duration = Duration::from_secs(2);
const TEST_LIMIT: Duration = Duration::from_secs(5);

/// A claim expires this long after it was last written.
const LEASE: Duration = Duration::from_secs(10);

/// An agent's place in the queue of a node.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    agent: usize,
    nodes: BTreeSet<NodeName>,
    written: Instant,
}

/// The number of `from`, if the agent of `node` reaches it through `via`. Otherwise the time until
/// that fails, at most `limit`.
pub(super) fn relay(
    node: usize,
    [via, from]: [&NodeName; 2],
    limit: Duration,
    shared: &Shared,
) -> Result<usize, Duration> {
    let (Some(via), Some(from)) = (shared.number_of(via), shared.number_of(from)) else {
        return Err(QUICK);
    };
    if !shared.is_connected(node, via) || !(via == from || shared.otp.is_linked(via, from)) {
        return Err(QUICK);
    }
    let answers = shared.asks(node, via) && (via == from || shared.otp.answers(via, from));
    if answers { Ok(from) } else { Err(limit) }
}

/// The mesh of `peer` as the agent of `node` reads it, and how long that takes.
pub(super) fn look(node: usize, peer: usize, shared: &mut Shared) -> (Duration, View) {
    let members: Vec<_> = shared.otp.links(peer).chain([peer]).collect();
    shared.otp.send_to(peer, &members);
    let answers = |member: &usize| *member == peer || shared.otp.answers(peer, *member);
    let name = |node: &usize| shared.names.of(*node).clone();
    let mut view = View::default();
    view.mesh.nodes = members.iter().map(name).collect();
    view.silent = members.iter().filter(|it| !answers(it)).map(name).collect();
    let agents = members.iter().filter(|it| answers(it));
    let agents = agents.filter_map(|it| Some((it, shared.published.get(it)?)));
    view.mesh.agents = agents.clone().map(|(it, _)| name(it)).collect();
    for (_, (found, refused)) in agents.filter(|(it, _)| **it != node) {
        view.mesh.broken.extend(found.iter().cloned());
        view.refused.extend(refused.clone());
    }
    let is_slow = !view.silent.is_empty();
    (if is_slow { SILENCE + QUICK } else { QUICK }, view)
}

/// Which of `to` the node `from` can connect to, and how long it takes to find out.
pub(super) fn test(
    node: usize,
    [via, from]: [&NodeName; 2],
    to: &[NodeName],
    shared: &Shared,
) -> (Duration, Option<BTreeSet<NodeName>>) {
    let from = match relay(node, [via, from], TEST_LIMIT, shared) {
        Ok(from) => from,
        Err(took) => return (took, None),
    };
    let mut took = Duration::ZERO;
    let mut reached = BTreeSet::new();
    for some in to.chunks(TESTED) {
        let mut silent = false;
        for to in some {
            match probe(from, shared.number_of(to), to, shared) {
                Seen::Greets(_) => drop(reached.insert(to.clone())),
                Seen::Refuses(_) => {}
                Seen::Nothing => silent = true,
            }
        }
        took += if silent { TEST_WAIT } else { QUICK };
    }
    (took, Some(reached))
}

/// Writes the claim of the agent of `node` into the queue of `at`.
pub(super) fn claim(
    node: usize,
    [via, at]: [&NodeName; 2],
    nodes: BTreeSet<NodeName>,
    shared: &mut Shared,
) -> (Duration, Option<Claims>) {
    let (at, via) = match relay(node, [via, at], CLAIM_LIMIT, shared) {
        Ok(at) => (at, shared.number_of(via).unwrap_or(at)),
        Err(took) => return (took, None),
    };
    let (agent, written) = (node, shared.now);
    let queue = &mut shared.claims[at];
    queue.retain(|claim| written < claim.written + LEASE);
    let place = queue.iter().position(|claim| claim.agent == agent);
    let place = place.unwrap_or(queue.len());
    let claim = Claim {
        agent,
        nodes,
        written,
    };
    queue.splice(place..queue.len().min(place + 1), [claim]);
    let mut claims = Claims::default();
    claims.earlier = queue[..place].iter().map(|it| it.nodes.clone()).collect();
    let members = shared.otp.links(via).chain([via]);
    claims.nodes = members.map(|it| shared.names.of(it).clone()).collect();
    (QUICK, Some(claims))
}

/// Removes that claim. Returns how long that takes.
pub(super) fn release(node: usize, route: [&NodeName; 2], shared: &mut Shared) -> Duration {
    match relay(node, route, CLAIM_LIMIT, shared) {
        Ok(at) => shared.claims[at].retain(|claim| claim.agent != node),
        Err(took) => return took,
    }
    QUICK
}

/// The members that the agent of `node` can ask through `via`, if the host of `dead` answers none
/// of them. Otherwise none.
pub(super) fn find_dead(
    node: usize,
    via: &NodeName,
    members: &[NodeName],
    dead: usize,
    shared: &Shared,
) -> Vec<usize> {
    let ask = |member| relay(node, [via, member], SILENCE, shared).ok();
    let members: Vec<_> = members.iter().filter_map(ask).collect();
    let lives = members.iter().any(|it| shared.otp.can_open(*it, dead));
    if lives { Vec::new() } else { members }
}
