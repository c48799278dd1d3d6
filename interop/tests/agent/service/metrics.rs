use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::Result;
use trunkline_interop::otp::Epmd;
use trunkline_interop::process::installed;
use trunkline_interop::wait;

use crate::service::site::{A, B, COOKIE, PATIENCE, Site, node, until_sees};

/// The value of a series.
fn value(page: &str, series: &str) -> Option<f64> {
    let line = page.lines().find_map(|line| line.strip_prefix(series))?;
    line.trim().parse().ok()
}

#[test]
fn metrics_follow_the_cluster_and_pass_promtool() -> Result<()> {
    installed("promtool", "prometheus")?;
    let epmd = Epmd::start()?;
    let (a, b) = (node(&epmd, A, COOKIE)?, node(&epmd, B, COOKIE)?);
    let site = Site::new(&epmd, "[node]\nname = 'a@127.0.0.1'")?;
    let agent = site.run()?;
    until_sees(&a, "['b@127.0.0.2']", &agent);
    let until = |series: &str, wanted: f64| {
        wait::until(format!("{series} {wanted}"), PATIENCE, || {
            let (_, page) = wait::seen(site.get("/metrics")).ok()?;
            (value(&page, series) == Some(wanted)).then_some(page)
        })
    };
    until("trunkline_peers_connected{topology=\"pair\"}", 1.0);
    drop(b);
    until("trunkline_links_lost_total", 1.0);
    let _b = node(&epmd, B, COOKIE)?;
    until("trunkline_reconnects_total", 1.0);
    // The agent reads the status before the counters, so only the next page is sure to show the new
    // link.
    let (head, page) = site.get("/metrics")?;
    for (series, wanted) in [
        ("trunkline_node_info{node=\"a@127.0.0.1\"}", 1.0),
        ("trunkline_node_attached", 1.0),
        ("trunkline_cluster_nodes", 2.0),
        ("trunkline_peers_listed{topology=\"pair\"}", 1.0),
        ("trunkline_peers_missing{topology=\"pair\"}", 0.0),
        (
            "trunkline_source_up{topology=\"pair\",source=\"pair/hosts\"}",
            1.0,
        ),
    ] {
        assert_eq!(value(&page, series), Some(wanted), "{series}: {page}");
    }

    let kind = "content-type: text/plain; version=0.0.4; charset=utf-8";
    assert!(head.contains(kind), "{head}");
    check(&page)
}

/// Prometheus' own parser and rules for names.
fn check(page: &str) -> Result<()> {
    let mut promtool = Command::new("promtool")
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    promtool.stdin.take().unwrap().write_all(page.as_bytes())?;
    let output = promtool.wait_with_output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.is_empty(), "{said}{page}");
    Ok(())
}
