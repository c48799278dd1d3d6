//! Under libcluster's Role a pod leaves the list as soon as it begins to drain.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::kubernetes::Cluster;
use trunkline_interop::netns::Lab;
use trunkline_interop::process::read_lossy;

use super::SERVER;
use crate::deploys::{Replica, Reports, built};

const CHILDREN: &str = r#"[SingletonApp.Worker, {Trunkline, topologies: [web: [strategy: Cluster.Strategy.Kubernetes,
    config: [kubernetes_selector: "app=web", kubernetes_node_basename: "app"]]]}]"#;

#[test]
#[ignore = "waits for a minute: cargo xtask test --all repeats"]
fn pod_that_drains_for_longer_than_the_grace_keeps_its_links() -> Result<()> {
    let (built, lab) = (built()?, Lab::new()?);
    let cluster = Cluster::start(lab.host(SERVER)?, "token")?;
    cluster.allow_as_libcluster()?;
    let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
    cluster.set_endpoints(&hosts)?;

    let (mut pods, mut reports) = (Vec::new(), Reports::default());
    for host in &hosts {
        let mut variables = cluster.mount_account(host)?;
        variables.extend([
            ("RELEASE_NODE", format!("app@{}", host.private())),
            ("CHILDREN", CHILDREN.into()),
            ("AWAIT", "60000".into()),
        ]);
        let pod = Replica::start(host, &built, &variables, &mut reports)?;
        pod.seen_at_start();
        pods.push(pod);
    }
    reports.until_whole(&pods);

    cluster.set_endpoints(&hosts[1..])?;
    pods[0].drain()?;
    reports.stay_quiet(Duration::from_secs(50));
    let log = read_lossy(&hosts[0].dir().join("app.log"));
    assert!(!log.contains("worker: lost"), "{log}");
    reports.until_whole(&pods);
    Ok(())
}
