//! The status as text for people, problems first.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use trunkline_agent::status::{AgentStatus, PeerStatus, SourceStatus, TopologyStatus, duration};

use crate::other_image;
use crate::output::{SyntaxFlag, visible};

/// The most lines in a section. The others are counted.
const MAX_LINES: usize = 20;

const OPEN_PORTS: &str = "open the distribution port and EPMD's (4369) between these hosts";

const NOT_READY: &str = "not dialled: its pod is not ready · if it waits for the cluster, \
    set publishNotReadyAddresses: true in the Service, or kubernetes_ip_lookup_mode = \"pods\"";

pub(super) fn text(status: &AgentStatus, syntax: SyntaxFlag) -> String {
    let mut peers = BTreeMap::new();
    for topology in &status.topologies {
        for peer in &topology.peers {
            peers.entry(peer.node.as_str()).or_insert(peer);
        }
    }
    let (mut here, mut away): (Vec<_>, Vec<_>) =
        peers.into_values().partition(|peer| is_connected(peer));
    here.sort_by_key(|peer| (peer.health != "failing", peer.connected_ms));
    away.sort_by_key(|peer| (urgency(peer), Reverse(peer.failures)));

    let mut out = head(status, here.len(), here.len() + away.len(), syntax);
    let topologies = status.topologies.iter().filter_map(topology);
    section(&mut out, "topologies", topologies.collect());
    let named = |peer: &PeerStatus, says: String| (syntax.node(&peer.node), says);
    let (apart, away): (Vec<_>, Vec<_>) =
        away.into_iter().partition(|peer| peer.runs_other_image());
    let away = away.iter().map(|peer| named(peer, why_not(peer, status)));
    let mut away = columns(away.collect());
    away.extend(other_image::line(apart.iter().map(|peer| &*peer.node)));
    section(&mut out, "not connected", away);
    let paths = status.broken_paths.iter().map(|pair @ [one, other]| {
        let fix = status.cause_of(pair).map_or(OPEN_PORTS, |why| &why.cure);
        format!("{} - {} · {fix}", syntax.node(one), syntax.node(other))
    });
    section(&mut out, "can't connect to each other", paths.collect());
    let unlisted = status.unlisted.iter().map(|peer| {
        let says = "stop it, or list it again";
        named(peer, says.to_owned())
    });
    let unlisted = columns(unlisted.collect());
    section(&mut out, "connected, though no source lists them", unlisted);
    let sources = status.topologies.iter().flat_map(|t| &t.sources);
    let mut sources: Vec<_> = sources.collect();
    sources.sort_by_key(|source| source.error.is_none());
    let sources = sources.iter().map(|s| (s.id.clone(), answered(s)));
    section(&mut out, "sources", columns(sources.collect()));
    let here = here.iter().map(|peer| named(peer, since(peer)));
    section(&mut out, "connected", columns(here.collect()));
    out
}

/// `app@10.0.0.5: 3 of 4 peers connected`
fn head(status: &AgentStatus, connected: usize, listed: usize, syntax: SyntaxFlag) -> String {
    let node = &status.node;
    let says = match (&node.reason, node.attached, listed) {
        (Some(why), false, _) => {
            let what = format!(
                "the agent is not attached to it ({}): {}",
                why.code, why.text
            );
            join(&[&what, &why.cure])
        }
        (None, false, _) => "the agent is not attached to it yet".to_owned(),
        (_, true, 0) => "no peers are listed".to_owned(),
        (_, true, _) => format!("{connected} of {listed} peers connected"),
    };
    let says = match &node.membership {
        Some(membership) => format!("{says} · {membership}, until trunkline join"),
        None => says,
    };
    format!(
        "{}\n",
        visible(&format!("{}: {says}", syntax.node(&node.name)))
    )
}

/// The line for a topology with a problem. `None` without one.
fn topology(topology: &TopologyStatus) -> Option<String> {
    let TopologyStatus { name, alarm, .. } = topology;
    if let Some(why) = &topology.off {
        return Some(format!("{name}: off, {why}"));
    }
    if topology.state == "left" {
        return Some(format!(
            "{name}: our own node is no longer listed, and has left · list it again and it returns"
        ));
    }
    let alarm = alarm.as_ref()?;
    let stays = match topology.stays {
        true => "our own node is no longer listed, but cannot leave: ",
        false => "",
    };
    let cure = topology.cure.as_deref().unwrap_or_default();
    Some(join(&[&format!("{name}: {stays}{alarm}"), cure]))
}

fn is_connected(peer: &PeerStatus) -> bool {
    peer.state == "connected"
}

/// Sorts peers: failures that a person has to fix come before those that pass by themselves.
fn urgency(peer: &PeerStatus) -> u8 {
    match (peer.state.as_str(), &peer.reason) {
        ("missing", _) => 5,
        (_, Some(why)) if why.lasting => 0,
        (_, Some(_)) => 1,
        ("checking", _) => 2,
        ("discovered", _) => 3,
        _ => 4,
    }
}

fn why_not(peer: &PeerStatus, status: &AgentStatus) -> String {
    let label = |key: &str| peer.labels.get(key).map(String::as_str);
    // A node may be named after its Service. If it refuses us for another reason, that reason is the cause.
    let of_service = [
        "timeout",
        "epmd_unreachable",
        "port_unreachable",
        "name_mismatch",
    ];
    let is_cause = (peer.reason.as_ref()).is_none_or(|why| of_service.contains(&why.code.as_str()));
    if let Some(service) = label("not_headless").filter(|_| peer.state != "missing" && is_cause) {
        return format!("the Service {service} is not headless · use one with clusterIP: None");
    }
    match (peer.state.as_str(), &peer.reason) {
        ("missing", _) => "no longer listed, and forgotten unless it comes back".to_owned(),
        ("checking", _) if peer.health == "failing" => {
            "fails its health check · it will be connected once it passes".to_owned()
        }
        ("checking", _) => "waits for its first health check".to_owned(),
        (_, Some(why)) if why.is_hold() => {
            format!("held back ({}): {} · {}", why.code, why.text, why.cure)
        }
        (_, Some(why)) => {
            let tried = match (peer.failures, peer.next_attempt_ms) {
                (0, _) => String::new(),
                (n, Some(ms)) => format!("tried {}, again in {}", times(n), duration(ms)),
                (n, None) => format!("tried {}", times(n)),
            };
            join(&[&format!("{}: {}", why.code, why.text), &why.cure, &tried])
        }
        ("discovered", None) if !status.node.attached => "waits for our own node".to_owned(),
        ("discovered", None) => match label("not_dialled") {
            Some("not ready") => NOT_READY.to_owned(),
            Some(why) => format!("not dialled: {why}"),
            None => "not dialled".to_owned(),
        },
        ("waiting", None) => {
            let wait = duration(peer.next_attempt_ms.unwrap_or_default());
            format!("its links keep ending after a few seconds · dialled again in {wait}")
        }
        _ => "being connected".to_owned(),
    }
}

fn times(n: u32) -> String {
    match n {
        1 => "once".to_owned(),
        n => format!("{n} times"),
    }
}

fn since(peer: &PeerStatus) -> String {
    let since = peer.connected_ms.map(duration);
    let since = since.map_or_else(String::new, |since| format!("for {since}"));
    let unlisted = if peer.missing {
        ", no longer listed"
    } else {
        ""
    };
    let failing = match peer.health.as_str() {
        "failing" => ", fails its health check",
        _ => "",
    };
    format!("{since}{unlisted}{failing}")
}

fn answered(source: &SourceStatus) -> String {
    let last = match source.last_answer_ms {
        Some(ms) => format!("last answer {} ago", duration(ms)),
        None => "no answer yet".to_owned(),
    };
    match &source.error {
        Some(why) => {
            let cure = source.cure.as_deref().unwrap_or_default();
            join(&[&format!("error: {why}"), cure, &last])
        }
        None => last,
    }
}

/// `what · fix`. Older agents send no fix.
fn join(parts: &[&str]) -> String {
    let parts = parts.iter().copied().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" · ")
}

/// Adds a title and its lines, unless there are none.
fn section(out: &mut String, title: &str, lines: Vec<String>) {
    if lines.is_empty() {
        return;
    }
    out.push_str(&format!("{title}:\n"));
    for line in lines.iter().take(MAX_LINES) {
        out.push_str(&format!("  {}\n", visible(line)));
    }
    if let Some(more @ 1..) = lines.len().checked_sub(MAX_LINES) {
        out.push_str(&format!("  and {more} more (--json has all)\n"));
    }
}

/// Aligns the second column after the longest name that is shown.
fn columns(rows: Vec<(String, String)>) -> Vec<String> {
    let shown = rows.iter().take(MAX_LINES);
    let width = shown.map(|(name, _)| name.chars().count()).max();
    let width = width.unwrap_or_default();
    let rows = rows.into_iter();
    rows.map(|(name, says)| format!("{name:width$}  {says}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use insta::assert_snapshot;
    use serde_json::{Value, json};

    use super::*;

    const PLAIN: SyntaxFlag = SyntaxFlag { elixir: false };

    fn peer(node: &str, state: &str, more: Value) -> Value {
        let mut peer = json!({
            "node": node, "state": state, "health": "unchecked", "failures": 0, "labels": {},
        });
        let more = more.as_object().unwrap().clone();
        peer.as_object_mut().unwrap().extend(more);
        peer
    }

    fn status(topologies: &Value, more: Value) -> AgentStatus {
        let mut status = json!({
            "version": "1", "pid": 1, "uptime_ms": 1, "unlisted": [], "links": [],
            "node": { "name": "app@10.0.0.5", "attached": true, "reason": null, "cookie_source": "" },
            "topologies": topologies,
        });
        let more = more.as_object().unwrap().clone();
        status.as_object_mut().unwrap().extend(more);
        serde_json::from_value(status).unwrap()
    }

    fn topology(name: &str, peers: &[Value], more: Value) -> Value {
        let mut topology = json!({
            "name": name, "strategy": "dns", "state": "active", "alarm": null, "listed": 1,
            "lists_self": true, "peers": peers,
            "sources": [{"id": format!("{name}/a"), "kind": "sampling", "last_answer_ms": 3100}],
        });
        let more = more.as_object().unwrap().clone();
        topology.as_object_mut().unwrap().extend(more);
        topology
    }

    #[test]
    fn problems_come_first() {
        let cookie = json!({
            "code": "cookie_mismatch", "text": "the cookies differ", "cure": "give both the same", "lasting": true,
        });
        let closed = json!({"code": "closed", "text": "closed in the greeting"});
        let peers = [
            peer(
                "app@10.0.0.10",
                "connected",
                json!({"connected_ms": 270_000_000, "health": "failing"}),
            ),
            peer("app@10.0.0.6", "connected", json!({"connected_ms": 65_000})),
            peer("app@10.0.0.7", "missing", json!({})),
            peer("app@10.0.0.8", "checking", json!({"health": "failing"})),
            peer(
                "app@10.0.0.3",
                "connecting",
                json!({"reason": closed, "failures": 9}),
            ),
            peer(
                "app@10.0.0.9",
                "waiting",
                json!({"reason": cookie, "failures": 7, "next_attempt_ms": 240_000}),
            ),
        ];
        let failing = json!({"id": "far/droplets", "kind": "authoritative", "last_answer_ms": 7_260_000,
            "error": "the API says\n\u{1b}[31m\"no\"", "cure": "wait"});
        let topologies = json!([
            topology("web", &peers, json!({})),
            topology(
                "far",
                &peers[..1],
                json!({
                    "alarm": "Mnesia runs with b@h", "cure": "list it again", "stays": true, "sources": [failing],
                })
            ),
            topology("old", &[], json!({"state": "left"})),
        ]);
        let more = json!({
            "broken_paths": [["app@10.0.0.6", "app@10.0.0.10"]],
            "unlisted": [peer("app@10.0.0.4", "unlisted_but_connected", json!({}))],
        });
        assert_snapshot!(text(&status(&topologies, more), PLAIN), @r#"
        app@10.0.0.5: 2 of 6 peers connected
        topologies:
          far: our own node is no longer listed, but cannot leave: Mnesia runs with b@h · list it again
          old: our own node is no longer listed, and has left · list it again and it returns
        not connected:
          app@10.0.0.9  cookie_mismatch: the cookies differ · give both the same · tried 7 times, again in 4 min
          app@10.0.0.3  closed: closed in the greeting · tried 9 times
          app@10.0.0.8  fails its health check · it will be connected once it passes
          app@10.0.0.7  no longer listed, and forgotten unless it comes back
        can't connect to each other:
          app@10.0.0.6 - app@10.0.0.10 · open the distribution port and EPMD's (4369) between these hosts
        connected, though no source lists them:
          app@10.0.0.4  stop it, or list it again
        sources:
          far/droplets  error: the API says\n\u{1b}[31m"no" · wait · last answer 2 h 1 min ago
          web/a         last answer 3 s ago
          old/a         last answer 3 s ago
        connected:
          app@10.0.0.10  for 3 d 3 h, fails its health check
          app@10.0.0.6   for 1 min 5 s
        "#);
    }

    #[test]
    fn agent_without_its_node_shows_the_reason() {
        let topologies = json!([topology(
            "web",
            &[peer("b@h", "discovered", json!({}))],
            json!({})
        )]);
        let node = json!({"node": {
            "name": "a@h", "attached": false, "cookie_source": "",
            "reason": {"code": "not_registered", "text": "epmd there knows no node a", "cure": "start the node"},
        }});
        assert_snapshot!(text(&status(&topologies, node), PLAIN), @r"
        a@h: the agent is not attached to it (not_registered): epmd there knows no node a · start the node
        not connected:
          b@h  waits for our own node
        sources:
          web/a  last answer 3 s ago
        ");
    }

    #[test]
    fn labels_of_a_source_name_the_cause() {
        let held = |node, why| peer(node, "discovered", json!({"labels": {"not_dialled": why}}));
        let service = json!({
            "labels": {"not_headless": "web.shop.svc.cluster.local"}, "failures": 2,
            "reason": {"code": "timeout", "text": "no answer", "cure": "open the firewall"},
        });
        let peers = [
            held("b@h", "not ready"),
            held("c@h", "terminating"),
            peer("d@h", "waiting", service),
        ];
        let topologies = json!([topology("web", &peers, json!({}))]);
        assert_snapshot!(text(&status(&topologies, json!({})), PLAIN), @r#"
        app@10.0.0.5: 0 of 3 peers connected
        not connected:
          d@h  the Service web.shop.svc.cluster.local is not headless · use one with clusterIP: None
          b@h  not dialled: its pod is not ready · if it waits for the cluster, set publishNotReadyAddresses: true in the Service, or kubernetes_ip_lookup_mode = "pods"
          c@h  not dialled: terminating
        sources:
          web/a  last answer 3 s ago
        "#);
    }

    #[test]
    fn sections_have_at_most_20_lines() {
        let peers: Vec<_> = (0..100)
            .map(|n| peer(&format!("a{n}@h"), "connected", json!({"connected_ms": n})))
            .collect();
        let said = text(
            &status(&json!([topology("web", &peers, json!({}))]), json!({})),
            PLAIN,
        );
        assert!(
            said.starts_with("app@10.0.0.5: 100 of 100 peers connected\n"),
            "{said}"
        );
        assert!(
            said.ends_with("  a19@h  for 0 s\n  and 80 more (--json has all)\n"),
            "{said}"
        );
    }

    #[test]
    fn durations_have_two_units() {
        let all = [999, 59_999, 60_000, 3_599_000, 7_200_000, 90_000_000].map(duration);
        assert_eq!(
            all,
            ["0 s", "59 s", "1 min", "59 min 59 s", "2 h", "1 d 1 h"]
        );
    }
}
