//! Runs the checks between this host and one node in order, up to the first that fails.

use std::sync::Arc;

use futures_util::future::join_all;
use trunkline::own_name::probe;
use trunkline_node::Node;
use trunkline_node::probe::Depth;
use trunkline_proto::{NodeName, Reason, Step};
use trunkline_reconcile::{bridge, other_image};

use super::checks::cookie::{self, Fingerprints};
use super::checks::sources::Sources;
use super::checks::{epmd, family, handshake, name, port, resolver, tls};
use super::finding::{Finding, Status};
use super::way::Session;
use crate::reach::peer::Peer;
use crate::reach::probing::{prefer_name_form, probe_config};

/// The findings on the routes to nodes, and the connections that succeeded.
#[derive(Default)]
pub(super) struct Routes {
    pub(super) findings: Vec<(NodeName, Finding)>,
    pub(super) sessions: Vec<Session>,
    pub(super) fingerprints: Fingerprints,
}

impl Routes {
    /// `sources` are given for peers that they list. A listed name that only stands for another node
    /// gets no findings.
    pub(super) async fn dial(&mut self, peers: Vec<Peer>, mut sources: Option<&mut Sources>) {
        peers.iter().for_each(|peer| self.fingerprints.add(peer));
        let checks = peers.iter().map(|peer| check(peer, &self.fingerprints));
        let results = join_all(checks).await;
        for (peer, (mut findings, result)) in peers.into_iter().zip(results) {
            if let (Err(why), Some(sources)) = (&result, &mut sources) {
                if other_image::involves_runner(why) {
                    continue;
                }
                if let Some(it) = sources.host.advice(&peer.node, why) {
                    match it.is_lasting {
                        true => sources
                            .findings
                            .push(name::NAME.fail(it.code, it.text, it.cure)),
                        false => sources.apart.add(peer.node.as_str(), &it.text, &it.cure),
                    }
                    continue;
                }
                if let Reason::NameMismatch { actual } = why {
                    // A source with several basenames lists each of them at each address.
                    if actual.alive() != peer.node.alive() && sources.all.contains(actual) {
                        continue;
                    }
                    if !bridge::is_published(&peer.node, actual) {
                        let failed = findings.iter_mut().filter(|it| it.code == Some(why.code()));
                        failed.for_each(|it| it.cure = Some(why.cure().into()));
                    }
                }
            }

            let me = result.ok().flatten();
            for finding in findings {
                self.findings.push((peer.node.clone(), finding));
            }
            if let (Some(me), Some(cookies)) = (me, peer.cookies.clone()) {
                let cookies = Arc::new(cookies);
                self.sessions.push(Session { me, peer, cookies });
            }
        }
    }
}

/// The findings, and a hidden node that is connected to `peer` if all went well. `Err` is the
/// reason of the last finding.
pub(super) async fn check(
    peer: &Peer,
    fingerprints: &Fingerprints,
) -> (Vec<Finding>, Result<Option<Node>, Reason>) {
    let mut findings = vec![name::check(&peer.node)];
    let result = take_steps(peer, fingerprints, &mut findings).await;
    if let Err(why) = &result {
        let failure = failure(&prefer_name_form(why.clone(), &peer.node), peer);
        findings.retain(|earlier| earlier.check != failure.check || earlier.status != Status::Ok);
        findings.push(failure);
    }
    (findings, result)
}

async fn take_steps(
    peer: &Peer,
    fingerprints: &Fingerprints,
    findings: &mut Vec<Finding>,
) -> Result<Option<Node>, Reason> {
    let target = peer.target();
    // A probe of this depth sends no name.
    let config = probe_config(peer, peer.node.clone(), Depth::Port);
    let (opened, (resolved, addresses)) =
        tokio::join!(probe(&config, &target), resolver::check(peer));
    findings.push(resolved);
    if addresses.is_empty() {
        return Ok(None);
    }
    match (&opened.result, opened.steps.last()) {
        // The callers read from this reason what runs there instead.
        (Err(why @ Reason::NotRegistered { .. }), _) => return Err(why.clone()),
        (Err(why), Some(last)) if last.step == Step::Epmd => {
            findings.push(epmd::failure(why, peer));
            return Ok(None);
        }
        _ => findings.extend(epmd::check(peer, &addresses).await),
    }
    if let Some(address) = opened.result?.address {
        findings.push(port::check(address, peer));
        findings.extend(
            peer.via
                .is_none()
                .then(|| family::check(address, &addresses)),
        );
    }

    // The node may still be closing the probe's connection when the next one comes, so their names
    // differ.
    let me = handshake::probe_name(peer).await?;
    let config = probe_config(peer, me, Depth::Greeting);
    let greeting = match probe(&config, &target).await.result {
        // The node may allow only the name under which all verbs connect.
        Err(Reason::NotAllowed { .. }) => None,
        Err(closed @ Reason::Closed { .. }) => {
            return Err(handshake::too_old(peer, &addresses).await.unwrap_or(closed));
        }
        result => result?.greeting,
    };
    findings.extend(tls::check(&config, &target).await?);
    findings.extend(greeting.as_ref().map(handshake::check));

    let (me, found) = cookie::check(peer, fingerprints).await?;
    findings.extend(found);
    Ok(me)
}

/// Assigns a reason to its check.
fn failure(why: &Reason, peer: &Peer) -> Finding {
    let check = match why {
        Reason::BadName { .. } | Reason::NameForm { .. } | Reason::NameMismatch { .. } => {
            name::NAME
        }
        Reason::Unresolved { .. }
        | Reason::Timeout {
            step: Step::Resolve,
        } => resolver::RESOLVER,
        Reason::EpmdUnreachable { .. } | Reason::NotRegistered { .. } => epmd::EPMD,
        Reason::PortUnreachable { .. }
        | Reason::NotDist { .. }
        | Reason::TooManyOpenFiles { .. } => return port::failure(why, peer),
        Reason::FamilyMismatch { .. } => family::FAMILY,
        Reason::TlsRequired | Reason::TlsNotSpoken | Reason::TlsFailed { .. } => tls::TLS,
        _ => handshake::HANDSHAKE,
    };
    check.fail(why.code(), why, peer.cure(why)).because(why)
}
