//! The lines for `:telemetry` in `docs/guides/alarms.md`. `fly.rs` runs them through a new image.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::turn::Turn;
use trunkline_interop::workspace;

use super::alerts::{FAULT, LASTING, SLOW_STEP, TOO_SMALL};
use super::{Replica, Reports, built};

const QUERY: &str = "web.internal";

#[test]
fn deploy_in_place_and_onto_a_new_host_is_calm_and_a_kill_is_not() -> Result<()> {
    let (app, [first, second]) = deploy(Duration::ZERO)?;
    app.reports.stay_quiet(Duration::ZERO);

    // A frozen node reads both changes of the alarm afterwards.
    first.process.signal(Signal::STOP);
    app.reports.until_shown(&first, "node_silent");
    first.process.signal(Signal::CONT);
    app.until_logged(&first, "[error] cluster: alarm (node_silent)");
    app.until_logged(&first, "trunkline.alarm.cleared node_silent");

    second.process.signal(Signal::KILL);
    app.until_logged(&first, "lost app@10.20.0.3 connection_closed false");
    app.reports
        .until_alerts(&first, "peers_absent: 1", SLOW_STEP, &[FAULT]);
    Ok(())
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn slow_deploy_fires_no_alert() -> Result<()> {
    deploy(SLOW_STEP).map(drop)
}

#[test]
fn each_fault_meets_the_rule_and_logs_an_error_and_an_alarm_of_a_source_ends() -> Result<()> {
    let (mut app, nodes) = faults()?;
    for node in &nodes[..2] {
        app.until_logged(node, "[error] cluster: app@10.20.0.3: ");
    }
    app.until_logged(&nodes[2], "[error] cluster: ");
    let record = Record::address("none.internal", [10, 20, 0, 3]);
    app.server.serve("internal", vec![record])?;
    app.until_logged(&nodes[2], "trunkline.alarm.cleared no_results");
    app.reports.until_calm(&nodes[2], "");

    app.server.host().firewall(&["reject"])?;
    app.until_logged(&nodes[2], "trunkline.alarm.raised source_failed");
    app.reports
        .until_alerts(&nodes[2], "sources_failing: 2", SLOW_STEP, &[FAULT]);
    Ok(())
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn each_fault_fires_the_alert() -> Result<()> {
    let (app, nodes) = faults()?;
    app.reports
        .until(FAULT, || app.reports.alerts() == vec![[FAULT]; nodes.len()]);
    Ok(())
}

#[test]
fn lone_node_without_figures_or_with_healthy_ones_fires_an_alert() -> Result<()> {
    let mut app = App::new(5)?;
    app.list(&[4, 5])?;
    app.hosts[2].route_multicast()?;
    app.hosts[4].firewall(&["meta l4proto tcp reject with tcp reset"])?;
    let no_query = r#"[{Trunkline, query: System.get_env("DNS_CLUSTER_QUERY") || :ignore}]"#;
    let gossip = "[{Trunkline, topologies: [lan: [strategy: Cluster.Strategy.Gossip]]}]";
    let learn = r#"[{Trunkline, query: "web.internal", node_basename: "learn"}]"#;
    let cases = [
        ("CHILDREN", no_query, "[]", FAULT),
        ("RELEASE_DISTRIBUTION", "none", "[]", FAULT),
        ("CHILDREN", gossip, "attached: 1", TOO_SMALL),
        ("CHILDREN", learn, "attached: 1", TOO_SMALL),
    ];

    let _turn = Turn::of(1)?;
    for (n, (variable, value, figure, alert)) in (1..).zip(cases) {
        let node = app.start(n, &[(variable, value.to_owned())])?;
        node.seen_at_start();
        app.reports.until_alerts(&node, figure, LASTING, &[alert]);
    }
    Ok(())
}

/// As when Fly's auto-stop has left one machine.
#[test]
fn only_listed_node_fires_no_alert_unless_min_nodes_wants_more() -> Result<()> {
    let mut app = App::new(1)?;
    app.list(&[1])?;
    let learn = r#"[{Trunkline, query: "web.internal", node_basename: "learn"}]"#;
    let turn = Turn::of(1)?;
    let node = app.start(1, &[("CHILDREN", learn.to_owned())])?;
    node.seen_at_start();
    drop(turn);
    app.reports
        .until_alerts(&node, "peers_wanted: 0", LASTING, &[]);
    let said = node.gate("--first-round")?;
    let has_cause = said.contains("its source lists only this node");
    assert!(has_cause && !said.contains("name both"), "{said}");

    let file = node.host.dir().join("trunkline.toml");
    fs::write(file, "[admin]\nmin_nodes = 2\n")?;
    node.host.run("app/bin/trunkline", &["reload"])?;
    app.reports
        .until_alerts(&node, "peers_wanted: 1", LASTING, &[TOO_SMALL]);
    Ok(())
}

/// Restarts the second node in place, and then moves it. Each stopped node stays listed for `step`, and
/// the new host is listed for half of that before its node starts.
fn deploy(step: Duration) -> Result<(App, [Replica; 2])> {
    let mut app = App::new(3)?;
    let turn = Turn::of(2)?;
    app.list(&[1, 2])?;
    let [first, second] = [app.start(1, &[])?, app.start(2, &[])?];
    app.reports.until_calm(&first, "peers_connected: 1");
    second.seen_at_start();
    drop(turn);

    second.stop()?;
    app.until_logged(&first, "lost app@10.20.0.2 connection_closed true");
    app.reports
        .until_alerts(&first, "peers_away_as_planned: 1", LASTING, &[]);
    app.reports.stay_quiet(step);
    let turn = Turn::of(2)?;
    app.hosts[1].open_firewall()?;
    let second = app.start(2, &[])?;

    // The log rightly warns of a host without a node after 40 s. The rule gives it two minutes.
    app.list(&[1, 2, 3])?;
    thread::sleep(step / 2);
    let third = app.start(3, &[])?;
    for node in [&first, &second, &third] {
        app.reports.until_calm(node, "peers_connected: 2");
    }
    drop(turn);
    second.stop()?;
    thread::sleep(step);
    app.list(&[1, 3])?;
    for node in [&first, &third] {
        app.reports.until_calm(node, "peers_listed: 1");
    }
    app.reports.assert_no_alert();
    Ok((app, [first, third]))
}

/// A wrong cookie, a closed port, a name without records, and an agent that can't attach. The
/// first two nodes list only themselves and the third, which has no peer to dial.
fn faults() -> Result<(App, [Replica; 4])> {
    let mut app = App::new(4)?;
    let lists = [
        (QUERY, 1),
        (QUERY, 3),
        ("port.internal", 2),
        ("port.internal", 3),
        ("own.internal", 4),
        // So the name above it exists, and has no records.
        ("below.none.internal", 3),
    ];
    let records = lists.map(|(name, n)| Record::address(name, [10, 20, 0, n]));
    app.server.serve("internal", records.into())?;
    app.hosts[2].firewall(&["ip saddr 10.20.0.2 tcp dport != 4369 drop"])?;
    app.hosts[3].firewall(&["iif lo tcp dport 9370 reject with tcp reset"])?;

    let turn = Turn::of(4)?;
    let pinned = "-kernel inet_dist_listen_min 9370 inet_dist_listen_max 9370".to_owned();
    let nodes = [
        app.start(
            1,
            &[("RELEASE_COOKIE", "another-0123456789-abcdefghij".to_owned())],
        )?,
        app.start(2, &[("CHILDREN", child("port.internal"))])?,
        app.start(3, &[("CHILDREN", child("none.internal"))])?,
        app.start(
            4,
            &[("CHILDREN", child("own.internal")), ("ERL_FLAGS", pinned)],
        )?,
    ];
    nodes
        .iter()
        .for_each(|node| app.until_logged(node, "trunkline: serving"));
    drop(turn);

    let signs = [
        ("cookie_mismatch", "peers_absent: 1"),
        ("port_unreachable", "peers_absent: 1"),
        ("no peers", "sources_empty: 2"),
        ("port_unreachable", "attached: 0"),
    ];
    for (node, (cause, figure)) in nodes.iter().zip(signs) {
        app.reports.until_shown(node, cause);
        app.reports.until_alerts(node, figure, SLOW_STEP, &[FAULT]);
    }
    Ok((app, nodes))
}

/// The variable that makes a node run the guide's lines.
pub(super) fn variable() -> (&'static str, String) {
    let script = workspace::root().join("interop/fixtures/monitoring.exs");
    ("MONITORING", script.display().to_string())
}

struct App {
    reports: Reports,
    hosts: Vec<Host>,
    built: PathBuf,
    server: NameServer,
    _lab: Lab,
}

impl App {
    fn new(hosts: u8) -> Result<Self> {
        let lab = Lab::new()?;
        Ok(Self {
            reports: Reports::default(),
            hosts: (1..=hosts).map(|n| lab.host(n)).collect::<Result<_>>()?,
            built: built()?,
            server: NameServer::start(&lab.host(53)?, 5)?,
            _lab: lab,
        })
    }

    fn list(&mut self, hosts: &[u8]) -> Result<()> {
        let records = hosts
            .iter()
            .map(|n| Record::address(QUERY, [10, 20, 0, *n]));
        self.server.serve("internal", records.collect())
    }

    fn start(&mut self, n: usize, more: &[(&str, String)]) -> Result<Replica> {
        let host = &self.hosts[n - 1];
        host.resolve_with(&[self.server.host().private().into()], &[])?;
        let name = ("RELEASE_NODE", format!("app@{}", host.private()));
        // A busy machine must not end the wait at the boot.
        let usual = [
            name,
            variable(),
            ("CHILDREN", child(QUERY)),
            ("AWAIT", "60000".to_owned()),
        ];
        Replica::start(
            host,
            &self.built,
            &[&usual, more].concat(),
            &mut self.reports,
        )
    }

    fn until_logged(&self, node: &Replica, text: &str) {
        self.reports
            .until(text, || node.process.output().contains(text));
    }
}

fn child(query: &str) -> String {
    format!("[{{Trunkline, query: {query:?}}}]")
}
