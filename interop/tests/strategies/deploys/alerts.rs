//! Runs the rules of `docs/guides/alarms.md` in `promtool`, on the scrapes that
//! `fixtures/monitoring.exs` prints.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use trunkline_interop::process::read_lossy;
use trunkline_interop::verb::Said;
use trunkline_interop::workspace;

use super::{Replica, Reports};

pub(super) const FAULT: &str = "ClusterFault";
pub(super) const TOO_SMALL: &str = "ClusterTooSmall";

/// Longer than the first rule waits.
pub(super) const SLOW_STEP: Duration = Duration::from_secs(130);

/// Longer than the second rule waits.
pub(super) const LASTING: Duration = Duration::from_secs(16 * 60);

impl Reports {
    /// Waits for a scrape that has `figure`, and fires exactly `alerts` if it lasts for `span`.
    pub(super) fn until_alerts(
        &self,
        node: &Replica,
        figure: &str,
        span: Duration,
        alerts: &[&str],
    ) {
        self.until(&format!("{alerts:?} with {figure}"), || {
            let log = node.process.output();
            let last = scrapes(&log).pop();
            last.is_some_and(|it| it.figures.contains(figure) && fired(&[it], span) == alerts)
        });
    }

    /// Waits for a scrape that has `figure`, and fires no alert in a slow step of a deploy.
    pub(super) fn until_calm(&self, node: &Replica, figure: &str) {
        self.until_alerts(node, figure, SLOW_STEP, &[]);
    }

    /// The alerts that have fired so far, for each host.
    pub(super) fn alerts(&self) -> Vec<Vec<&'static str>> {
        let logs = self.0.iter().map(|it| read_lossy(&it.join("app.log")));
        logs.map(|log| fired(&scrapes(&log), Duration::ZERO))
            .collect()
    }

    pub(super) fn assert_no_alert(&self) {
        let alerts = self.alerts();
        assert!(
            alerts.concat().is_empty(),
            "{alerts:?}: {}",
            self.read("app.log")
        );
    }
}

struct Scrape<'a> {
    second: u64,
    series: BTreeMap<&'a str, &'a str>,
    /// All measurements of the last event, as a keyword list.
    figures: &'a str,
}

fn scrapes(log: &str) -> Vec<Scrape<'_>> {
    let lines = log.lines().filter_map(|line| {
        let mut parts = line.strip_prefix("scrape: ")?.split('|');
        let second = parts.next()?.parse().ok()?;
        let series = parts.next()?.split(',').filter_map(|it| it.split_once(' '));
        Some(Scrape {
            second,
            series: series.chain([("up", "1")]).collect(),
            figures: parts.next()?,
        })
    });
    lines.collect()
}

/// The alerts that fire at any time, if the last scrape repeats for `span`.
fn fired(scrapes: &[Scrape<'_>], span: Duration) -> Vec<&'static str> {
    let last = scrapes
        .last()
        .expect("a node with MONITORING prints scrapes");
    let seconds = (scrapes[0].second..=last.second + span.as_secs()).step_by(INTERVAL);
    let taken =
        Vec::from_iter(seconds.filter_map(|now| scrapes.iter().rfind(|it| it.second <= now)));
    let series = last.series.keys().map(|name| {
        let values = taken
            .iter()
            .map(|it| *it.series.get(name).unwrap_or(&"stale"));
        json!({
            "series": format!("{name}{{job='my_app', instance='web:4000'}}"),
            "values": Vec::from_iter(values).join(" "),
        })
    });

    // promtool prints a result only when it is not the expected one.
    let test = json!({
        "rule_files": ["rules.yml"],
        "evaluation_interval": format!("{INTERVAL}s"),
        "tests": [{
            "interval": format!("{INTERVAL}s"),
            "input_series": Vec::from_iter(series),
            "promql_expr_test": [{
                "expr": "count_over_time(ALERTS{alertstate='firing'}[1d])",
                "eval_time": format!("{}s", (taken.len() - 1) * INTERVAL),
                "exp_samples": [],
            }],
        }],
    });
    let said = promtool(&test.to_string());
    let mut alerts = vec![FAULT, TOO_SMALL];
    alerts.retain(|name| {
        [&said.out, &said.err]
            .iter()
            .any(|it| it.contains(&format!("alertname=\"{name}\"")))
    });
    assert_eq!(said.code == 0, alerts.is_empty(), "{said:?}");
    alerts
}

fn promtool(test: &str) -> Said {
    let page = fs::read_to_string(workspace::root().join("docs/guides/alarms.md")).unwrap();
    let rules = page.split("```").find_map(|it| it.strip_prefix("yaml\n"));
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.yml"), rules.unwrap()).unwrap();
    fs::write(folder.path().join("test.yml"), test).unwrap();
    let mut promtool = Command::new("promtool");
    Said::of(
        promtool
            .args(["test", "rules", "test.yml"])
            .current_dir(&folder),
    )
    .unwrap()
}

/// The seconds between two scrapes of Prometheus.
const INTERVAL: usize = 5;
