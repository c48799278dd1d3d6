//! Whether a node is connected to the peers that its libcluster or dns_cluster lists, and if not, why.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use trunkline_discovery::platform::is_own_address;
use trunkline_proto::{NameForm, NodeName, Reason};
use trunkline_reconcile::{bridge, is_helper, other_image};

use super::cookie::Fingerprints;
use crate::console::output::{counted, list};
use crate::doctor::cluster::{Cluster, SECOND_LOOK};
use crate::doctor::facts::Facts;
use crate::doctor::finding::{Check, Finding, Status};
use crate::doctor::route;
use crate::doctor::targets::MAX_ABSENT;
use crate::doctor::wanted::{Kind, List, Wanted};
use crate::doctor::way::Session;
use crate::reach::peer::Peer;

const PEERS: Check = Check("peers");

/// What this host has found out about a missing peer.
enum Seen {
    /// It accepts this command.
    Reachable,
    /// The first check that fails on the route to it.
    Fault(Finding, Option<Reason>),
    /// The listed name leads to the node itself.
    Itself,
    /// A tunnel reaches only its own node.
    BehindTunnel,
}

/// A node and its lists.
struct Lister<'a> {
    wanted: Wanted,
    proto_dist: &'a str,
    /// Whether it was taken out of service, and so should have no peers.
    is_out: bool,
}

/// Asks the nodes of `sessions`. A node without such a library gets no finding. `explain` adds what else is known to the fault of a peer.
pub(in crate::doctor) async fn check(
    cluster: &Cluster,
    sessions: &[Session],
    fingerprints: &Fingerprints,
    explain: impl Fn(&NodeName, &mut Finding),
) -> Vec<Finding> {
    let asks = sessions.iter().filter_map(|session| {
        let facts = cluster
            .members
            .get(&session.peer.node)?
            .facts
            .as_ref()
            .ok()?;
        Some(async move { (session, facts, Wanted::ask(session).await) })
    });
    let (mut findings, mut listers) = (Vec::new(), Vec::new());
    for (session, facts, wanted) in join_all(asks).await {
        match wanted {
            Ok(wanted) => listers.push((session, Lister::new(wanted, facts))),
            Err(_) => {
                let text = format!("cannot read which peers {} lists", session.peer.node);
                findings.push(PEERS.warn("not_checked", text, LONGER));
            }
        }
    }

    let mut missing = BTreeMap::new();
    for (session, lister) in &listers {
        for peer in lister.missing().into_keys() {
            missing.entry(peer).or_insert((session, lister));
        }
    }
    let looks = missing.into_iter().take(MAX_ABSENT);
    let looks = looks.map(async |(peer, (session, lister))| {
        let mut seen = look(peer, session, lister, fingerprints).await;
        if let Seen::Fault(fault, _) = &mut seen {
            explain(peer, fault);
        }
        (peer.clone(), seen)
    });
    let seen = BTreeMap::from_iter(join_all(looks).await);
    // A peer that has just started is connected at the library's next poll.
    if seen.values().any(|it| matches!(it, Seen::Reachable)) {
        sleep(SECOND_LOOK).await;
        let each = listers.iter_mut();
        join_all(each.map(|(session, lister)| lister.wanted.renew(session))).await;
    }
    for (_, lister) in &listers {
        findings.extend(lister.judge(&seen, |peer| cluster.is_draining(peer)));
    }
    findings
}

/// Checks the route to `node` with the cookie and the TLS files that the node of `session` has accepted.
async fn look(
    node: &NodeName,
    session: &Session,
    lister: &Lister<'_>,
    fingerprints: &Fingerprints,
) -> Seen {
    let first = &session.peer;
    if node.ip().is_none() && node.alive() == first.node.alive() {
        let resolve = async |node: &NodeName| {
            let found = timeout(first.timeout, first.resolver.resolve(node.host())).await;
            found.ok().and_then(Result::ok).unwrap_or_default()
        };
        let is_here = async || {
            first.via.is_none() && resolve(&first.node).await.into_iter().any(is_own_address)
        };
        let mut addresses = resolve(node).await;
        // A name that resolves to loopback here means this host. Only `localhost` means the node's host there too.
        if addresses.iter().any(IpAddr::is_loopback)
            && node.host() != "localhost"
            && !is_here().await
        {
            addresses.retain(|ip| !ip.is_loopback());
        }
        if lister.wanted.is_itself(node, &addresses) {
            return Seen::Itself;
        }
    }
    if let Some(fault) = lister.cannot_dial(node) {
        return Seen::Fault(fault, None);
    }
    let Some(target) = first.other(node) else {
        return Seen::BehindTunnel;
    };
    let peer = Peer {
        node: target.name,
        port: target.port,
        cookies: first.cookies.clone(),
        resolver: Arc::clone(&first.resolver),
        tls: first.tls.clone(),
        agent: None,
        failed_dials: Default::default(),
        ..*first
    };
    let (findings, result) = route::check(&peer, fingerprints).await;
    match findings.into_iter().find(|it| it.status == Status::Failed) {
        Some(mut fault) => {
            fault.text = format!("from this host, {}", fault.text);
            Seen::Fault(fault, result.err())
        }
        None => Seen::Reachable,
    }
}

impl<'a> Lister<'a> {
    fn new(wanted: Wanted, facts: &'a Facts) -> Self {
        Self {
            wanted,
            proto_dist: &facts.proto_dist,
            is_out: facts.membership != "joined",
        }
    }

    /// The listed nodes other than itself, each with the first list that has it.
    fn listed(&self) -> BTreeMap<&NodeName, &List> {
        let lists = self.wanted.lists.iter().rev();
        let all = lists.flat_map(|it| it.nodes.iter().flatten().map(move |node| (node, it)));
        let mut listed = BTreeMap::new();
        listed.extend(all.filter(|(node, _)| !self.wanted.is_itself(node, node.ip().as_slice())));
        listed
    }

    /// The listed nodes that are not connected. A node without any peer and without a readable list has only the nodes that it knows of.
    fn missing(&self) -> BTreeMap<&NodeName, &List> {
        let mut missing = self.listed();
        if missing.keys().any(|node| !self.is_other_family(node)) {
            // A host with A and AAAA records is listed twice.
            missing.retain(|node, it| it.query.is_none() || !self.is_other_family(node));
        }
        missing.retain(|node, _| !self.wanted.connected.contains(*node));
        if let Some(unread) = self.unread().filter(|_| self.is_alone()) {
            for node in &self.wanted.known {
                missing.entry(node).or_insert(unread);
            }
        }
        missing
    }

    fn unread(&self) -> Option<&List> {
        self.wanted.lists.iter().find(|it| it.nodes.is_none())
    }

    fn is_alone(&self) -> bool {
        self.wanted.connected.iter().all(is_helper)
    }

    fn is_other_family(&self, peer: &NodeName) -> bool {
        peer.ip().is_some_and(|ip| match self.proto_dist {
            "inet_tcp" | "inet_tls" => ip.is_ipv6(),
            "inet6_tcp" | "inet6_tls" => ip.is_ipv4(),
            _ => false,
        })
    }

    /// The cause, if the node's own flags rule out a dial of this name.
    fn cannot_dial(&self, peer: &NodeName) -> Option<Finding> {
        let node = &self.wanted.node;
        if self.wanted.form != peer.form() {
            let (has, cure) = match self.wanted.form {
                NameForm::Short => ("a short name, and can't dial a long one", LONG_NAMES),
                NameForm::Long => (
                    "a long name, and can't dial a host without a dot",
                    "list the peers by address or by full host name",
                ),
            };
            return Some(PEERS.fail("name_form", format!("{node} has {has}"), cure));
        }
        self.is_other_family(peer).then(|| {
            let (family, cure) = match peer.ip().is_some_and(|ip| ip.is_ipv6()) {
                true => (
                    "IPv6",
                    "start all nodes with -proto_dist inet6_tcp, or inet6_tls",
                ),
                false => ("IPv4", "list IPv6 addresses, or use IPv4 on all nodes"),
            };
            let flag = self.proto_dist;
            let text =
                format!("{node} uses -proto_dist {flag}, and can't dial an {family} address");
            PEERS.fail("family_mismatch", text, cure)
        })
    }

    /// A missing peer fails only if the node has none of its listed peers, because a deploy has some missing ones.
    fn judge(
        &self,
        seen: &BTreeMap<NodeName, Seen>,
        is_draining: impl Fn(&NodeName) -> bool,
    ) -> Vec<Finding> {
        let Wanted {
            node, connected, ..
        } = &self.wanted;
        let is_connected = |peer: &NodeName| match seen.get(peer) {
            Some(Seen::Fault(_, Some(Reason::NameMismatch { actual }))) => {
                connected.contains(peer) || connected.contains(actual)
            }
            _ => connected.contains(peer),
        };
        let count = self.listed().keys().filter(|it| is_connected(it)).count();
        let may_have_peers = count > 0 || (self.unread().is_some() && !self.is_alone());
        let is_tolerable = may_have_peers || self.is_out;

        let mut findings = self.of_lists(is_tolerable);
        let mut unchecked = Vec::new();
        for (peer, from) in self.missing() {
            match seen.get(peer) {
                _ if is_connected(peer) => {}
                Some(Seen::Itself) => {}
                Some(Seen::Fault(_, Some(why)))
                    if other_image::is_placeholder(peer, why, |it| connected.contains(it)) => {}
                Some(seen) => {
                    let is_hint = from.nodes.is_none() || from.kind == Kind::Local;
                    let finding = of_missing(node, peer, from, seen);
                    findings.push(finding.warning_if(is_tolerable || is_hint || is_draining(peer)));
                }
                None => unchecked.push(peer),
            }
        }
        if !unchecked.is_empty() {
            let text = format!("{node} is not connected to {} either", list(unchecked));
            findings.push(PEERS.warn("not_checked", text, "pass them as NODE arguments"));
        }
        if findings.is_empty() && self.wanted.lists.iter().any(|it| it.nodes.is_some()) {
            findings.push(PEERS.ok(match count {
                0 => format!("{node} lists no other node"),
                _ => format!(
                    "{node} is connected to the {} that it lists",
                    counted(count, "peer")
                ),
            }));
        }
        findings
    }

    /// The lists that are empty or were not read in time.
    fn of_lists(&self, is_tolerable: bool) -> Vec<Finding> {
        let Wanted { node, lists, .. } = &self.wanted;
        let is_empty = |it: &List| it.nodes.as_ref().is_some_and(|nodes| nodes.is_empty());
        let is_tolerable = is_tolerable || !self.is_alone() || !lists.iter().all(is_empty);
        let of_list = |it: &List| {
            let origin = &it.origin;
            match (&it.query, &it.nodes) {
                (Some(query), Some(_)) if is_empty(it) => {
                    let text =
                        format!("{node} finds no record for {query}, which {origin} looks up");
                    let cure = "correct the query, or the name servers of the node's host";
                    Some(
                        PEERS
                            .fail("no_results", text, cure)
                            .warning_if(is_tolerable),
                    )
                }
                (Some(query), None) => {
                    let text = format!(
                        "{node} got no DNS answer in time for {query}, which {origin} looks up"
                    );
                    let cure =
                        "check the name servers of the node's host, or give a longer --timeout";
                    Some(PEERS.warn("not_checked", text, cure))
                }
                (None, None) if it.kind != Kind::Unknown => {
                    let text = format!("{origin} on {node} did not tell its peers in time");
                    Some(PEERS.warn("not_checked", text, LONGER))
                }
                _ => None,
            }
        };
        lists.iter().filter_map(of_list).collect()
    }
}

fn of_missing(node: &NodeName, peer: &NodeName, from: &List, seen: &Seen) -> Finding {
    let which = match from.nodes {
        Some(_) => format!("which {} lists", from.origin),
        None => "which it has dialled or heard of".to_owned(),
    };
    let text = format!("{node} is not connected to {peer}, {which}");
    let there = format!("run trunkline doctor {peer} on the host of {node}");
    match seen {
        Seen::Fault(fault, why) => {
            let cure = match why {
                Some(Reason::NameMismatch { actual }) if !bridge::is_published(peer, actual) => {
                    LONG_NAMES
                }
                _ => fault.cure.as_deref().unwrap_or_default(),
            };
            let code = fault.code.unwrap_or("not_connected");
            let is_other_image = why
                .as_ref()
                .is_some_and(|why| other_image::find(peer, why).is_some());
            PEERS
                .fail(code, format!("{text}: {}", fault.text), cure)
                .warning_if(is_other_image)
        }
        Seen::Reachable if from.kind == Kind::Once => {
            let text = format!(
                "{text}: the peer accepts this command, but this topology dials only at its start"
            );
            let cure = format!(
                "set timeout in its config, so that it dials again; if that doesn't help, {there}"
            );
            PEERS.fail("not_connected", text, cure)
        }
        Seen::Reachable => {
            let text = format!("{text}: the peer accepts this command");
            PEERS.fail(
                "not_connected",
                text,
                format!("read the logs of both nodes, and {there}"),
            )
        }
        Seen::Itself | Seen::BehindTunnel => PEERS.fail("not_connected", text, there),
    }
}

const LONGER: &str = "give a longer --timeout";

const LONG_NAMES: &str = "give each node the name under which it is listed (in a mix release: RELEASE_DISTRIBUTION=name and RELEASE_NODE)";

#[cfg(test)]
mod tests {
    use super::*;

    /// The status and the code of each finding for `app@10.0.0.1`, whose missing peers accept this command.
    fn judged(lists: &str, connected: &str) -> String {
        judged_as("app@10.0.0.1", lists, connected)
    }

    fn judged_as(node: &str, lists: &str, connected: &str) -> String {
        judged_with(node, lists, connected, None)
    }

    /// The dial of each missing peer fails for `why`, if that is given.
    fn judged_with(node: &str, lists: &str, connected: &str, why: Option<&Reason>) -> String {
        let answer = format!(
            r#"#{{lists => [{lists}], connected => [{connected}], known => ['old@10.0.0.7', 'rem-1@10.0.0.9'],
                  is_long => false, addresses => ["10.0.0.1", "fd00::1"]}}"#
        );
        let lister = Lister {
            wanted: Wanted::read(&node.parse().unwrap(), &answer.parse().unwrap()).unwrap(),
            proto_dist: "inet_tcp",
            is_out: false,
        };
        let seen = lister.missing().into_keys().take(MAX_ABSENT).map(|peer| {
            let fault = why.map(|why| PEERS.fail_for(why));
            let fault = fault.or_else(|| lister.cannot_dial(peer));
            (
                peer.clone(),
                fault.map_or(Seen::Reachable, |it| Seen::Fault(it, why.cloned())),
            )
        });
        let findings = lister.judge(&seen.collect(), |_| false);
        let each = findings
            .iter()
            .map(|it| format!("{:?} {}", it.status, it.code.unwrap_or("-")));
        Vec::from_iter(each).join(", ")
    }

    fn dns(hosts: &[&str]) -> String {
        let names = Vec::from_iter(hosts.iter().map(|host| format!("app@{host}")));
        format!(r#"{{"dns_cluster", {{polls, "app.test", {names:?}}}}}"#)
    }

    const SECOND: &str = "'app@10.0.0.2'";

    #[test]
    fn missing_peer_fails_only_without_any_listed_peer() {
        let three = dns(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
        let both = "Failed not_connected, Failed not_connected";
        assert_eq!(judged(&three, ""), both);
        assert_eq!(judged(&three, "'unlisted@10.0.0.8'"), both);
        assert_eq!(judged(&three, SECOND), "Warning not_connected");
    }

    #[test]
    fn own_addresses_and_second_addresses_of_peers_are_no_fault() {
        assert_eq!(judged("", ""), "");
        assert_eq!(judged(&dns(&["10.0.0.1", "fd00::1"]), ""), "Ok -");
        assert_eq!(judged_as("app@pod", &dns(&["10.0.0.1"]), ""), "Ok -");
        assert_eq!(judged(&dns(&["10.0.0.2", "fd00::2"]), SECOND), "Ok -");
        let down = judged(&dns(&["10.0.0.2", "fd00::2"]), "");
        assert_eq!(down, "Failed not_connected");
    }

    #[test]
    fn machine_of_a_flame_runner_is_no_missing_peer() {
        let judged = |registered: &str| {
            let why = Reason::NotRegistered {
                alive: "app".into(),
                registered: registered.into(),
            };
            judged_with("app@10.0.0.1", &dns(&["10.0.0.2"]), "", Some(&why))
        };
        assert_eq!(judged("app-flame-0123456789abcdef0123"), "Ok -");
        assert_eq!(judged("other"), "Failed not_registered");
    }

    #[test]
    fn flags_that_rule_out_a_dial_are_the_cause() {
        assert_eq!(judged(&dns(&["fd00::2"]), ""), "Failed family_mismatch");
        let own_too = judged(&dns(&["10.0.0.1", "fd00::2"]), "");
        assert_eq!(own_too, "Failed family_mismatch");
        let short = judged_as("app@pod", &dns(&["10.0.0.2"]), "");
        assert_eq!(short, "Failed name_form");
    }

    #[test]
    fn empty_dns_answer_fails_only_when_nothing_else_is_listed() {
        assert_eq!(judged(&dns(&[]), ""), "Failed no_results");
        assert_eq!(judged(&dns(&[]), SECOND), "Warning no_results");
        let two = format!("{}, {}", dns(&[]), dns(&["10.0.0.1"]));
        assert_eq!(judged(&two, ""), "Warning no_results");
    }

    #[test]
    fn known_nodes_and_the_local_epmd_give_only_warnings() {
        let gossip = r#"{"gossip", unknown}"#;
        assert_eq!(judged(gossip, "'rem-1@10.0.0.9'"), "Warning not_connected");
        assert_eq!(judged(gossip, SECOND), "");
        let local = r#"{"local", {local, [], ["rabbit@10.0.0.1", "rem-1@10.0.0.1"]}}"#;
        assert_eq!(judged(local, ""), "Warning not_connected");
        assert_eq!(
            judged(r#"{"libcluster", silent}"#, SECOND),
            "Warning not_checked"
        );
    }

    #[test]
    fn peers_beyond_ten_share_one_line() {
        let hosts = Vec::from_iter((10..40).map(|n| format!("10.0.0.{n}")));
        let hosts = Vec::from_iter(hosts.iter().map(String::as_str));
        let expected = "Failed not_connected, ".repeat(10) + "Warning not_checked";
        assert_eq!(judged(&dns(&hosts), ""), expected);
    }
}
