//! A registry is away until all entries have expired. A node that boots one heartbeat after its
//! return starts with its peer.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::Process;
use trunkline_interop::{postgres, wait};

use crate::deploys::{Replica, Reports, built};
use crate::registries::PATIENCE;

/// An agent that backs off would try again 35 s and 75 s after its last answer.
const OUTAGE: Duration = Duration::from_secs(40);
const HEARTBEAT: Duration = Duration::from_secs(5);

#[test]
fn node_starts_with_its_peer_after_an_outage_of_postgres() -> Result<()> {
    let topology = r#":postgres, config: [hostname: "10.20.0.9", channel_name: "app"]"#;
    boot_after_outage(topology, postgres::serve)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_starts_with_its_peer_after_an_outage_of_redis() -> Result<()> {
    let topology = r#":redis, config: [redis: "redis://10.20.0.9", key: "app"]"#;
    boot_after_outage(topology, |_, host| {
        let mut redis = host.command("redis-server");
        redis.args(["--protected-mode", "no"]);
        host.start(redis, "redis.log")
    })
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_starts_with_its_peer_after_an_outage_of_etcd() -> Result<()> {
    let topology = r#":etcd, config: [etcd_nodes: ["http://10.20.0.9:2379"], directory: "/app"]"#;
    boot_after_outage(topology, |_, host| {
        let mut etcd = host.command("etcd");
        for flag in ["--listen-client-urls", "--advertise-client-urls"] {
            etcd.args([flag, "http://10.20.0.9:2379"]);
        }
        host.start(etcd, "etcd.log")
    })
}

pub(super) fn boot_after_outage(
    topology: &str,
    serve: fn(&Lab, &Host) -> Result<Process>,
) -> Result<()> {
    let (built, lab) = (built()?, Lab::new()?);
    let registry = lab.host(9)?;
    let _server = serve(&lab, &registry)?;
    let mut reports = Reports::default();
    let mut start = |n| {
        let variables = [
            ("RELEASE_NODE", format!("app@10.20.0.{n}")),
            ("RELEASE_MODE", "interactive".into()),
            ("TOPOLOGIES", format!("[web: [strategy: {topology}]]")),
            ("AWAIT", "60000".into()),
        ];
        Replica::start(&lab.host(n)?, &built, &variables, &mut reports)
    };

    let member = start(1)?;
    member.seen_at_start();
    wait::until("the member's entry", PATIENCE, || {
        member.status(&["--json"]).find(r#""lists_self":true"#)
    });
    registry.firewall(&["iifname eth0 ip protocol tcp reject with tcp reset"])?;
    sleep(OUTAGE);
    registry.open_firewall()?;
    sleep(HEARTBEAT);
    assert_eq!(
        start(2)?.seen_at_start(),
        "peers [app@10.20.0.1], singleton on app@10.20.0.1"
    );
    Ok(())
}
