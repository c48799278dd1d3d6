//! A rolling update behind a headless Service, which lists a pod only while it is ready.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::Lab;
use trunkline_interop::turn::Turn;

use super::{Replica, Reports, built};

const SERVICE: &str = "web.shop.svc.cluster.local";
const UNLISTED: &str = "the source lists other nodes, but not our own node";

const READY_AFTER: Duration = Duration::from_secs(20);
const PRE_STOP: Duration = Duration::from_secs(10);

#[test]
fn pods_that_are_listed_late_and_unlisted_early_raise_nothing() -> Result<()> {
    deploy().map(drop)
}

#[test]
#[ignore = "waits for minutes: cargo xtask test --all repeats"]
fn pod_that_never_becomes_ready_is_reported() -> Result<()> {
    let (_pods, mut service) = deploy()?;
    service.reports.stay_quiet_afterwards();
    let _unready = service.start(5)?;
    service.reports.until_said(UNLISTED);
    Ok(())
}

/// Replaces both pods at once, as with `maxSurge: 100%`.
fn deploy() -> Result<([Replica; 2], Service)> {
    let mut service = Service::new()?;
    let turn = Turn::of(2)?;
    service.list(&[1, 2])?;
    let old = [service.start(1)?, service.start(2)?];
    service.reports.until_whole(&old);
    // Both old pods have claimed the singleton before a new one boots.
    for pod in &old {
        pod.seen_at_start();
    }

    let new = [service.start(3)?, service.start(4)?];
    service.reports.until_whole(old.iter().chain(&new));
    for pod in &new {
        let seen = pod.seen_at_start();
        let is_on = |n| seen.ends_with(&format!("singleton on app@10.20.0.{n}"));
        assert!(is_on(1) || is_on(2), "a second singleton started: {seen}");
    }
    drop(turn);

    service.reports.stay_quiet(READY_AFTER);
    service.reports.until_shown(&new[0], UNLISTED);
    service.list(&[3, 4])?;
    service.reports.stay_quiet(PRE_STOP);
    old.into_iter().try_for_each(Replica::stop)?;
    service.reports.until_whole(&new);
    service.reports.stay_quiet(Duration::ZERO);
    Ok((new, service))
}

struct Service {
    reports: Reports,
    built: PathBuf,
    server: NameServer,
    lab: Lab,
}

impl Service {
    fn new() -> Result<Self> {
        let lab = Lab::new()?;
        Ok(Self {
            reports: Reports::default(),
            built: built()?,
            server: NameServer::start(&lab.host(53)?, 5)?,
            lab,
        })
    }

    fn list(&mut self, pods: &[u8]) -> Result<()> {
        let record = |n: &u8| Record::address(SERVICE, [10, 20, 0, *n]);
        let records = pods.iter().map(record).collect();
        self.server.serve("cluster.local", records)
    }

    fn start(&mut self, n: u8) -> Result<Replica> {
        let host = self.lab.host(n)?;
        host.resolve_with(&[self.server.host().private().into()], &[])?;
        let variables = [
            ("DNS_CLUSTER_QUERY", SERVICE.to_owned()),
            ("POD_IP", host.private().to_string()),
        ];
        Replica::start(&host, &self.built, &variables, &mut self.reports)
    }
}
