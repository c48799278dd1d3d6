//! What one reading of its links costs a node that has 100 of them.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde::Serialize;
use trunkline::Node;
use trunkline_cluster::eval::Route;
use trunkline_cluster::health::{LinkState, Reading};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_proto::NodeName;

const NODE: &str = "app@127.0.0.1";
const COOKIE: &str = "bench-0123456789-abcdefghij";
const LINKS: usize = 100;
const ROUNDS: usize = 7;
const READINGS: u32 = 100;

/// Without busy waiting, the node's processor time is that of its work.
const FLAGS: &str = "-connect_all false +sbwt none +sbwtdcpu none +sbwtdio none";

/// The mean of one reading, for each round.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Sampler {
    links: usize,
    reductions: Vec<f64>,
    cpu_ms: Vec<f64>,
}

pub(crate) fn measure() -> Result<Sampler> {
    let epmd = Epmd::start()?;
    let otp = Otp::start(&epmd, NODE, COOKIE, &Vec::from_iter(FLAGS.split(' ')))?;
    tokio::runtime::Runtime::new()?.block_on(rounds(&otp, epmd.port))
}

async fn rounds(otp: &Otp, epmd_port: u16) -> Result<Sampler> {
    let name: NodeName = NODE.parse()?;
    let builder = |alive: &str| {
        let node = Node::builder(format!("{alive}@127.0.0.1")).cookie(COOKIE);
        node.listen([Ipv4Addr::LOCALHOST.into()])
            .epmd_port(epmd_port)
    };
    let mut peers = Vec::new();
    for n in 0..LINKS {
        let peer = builder(&format!("peer{n}")).start().await?;
        peer.connect(&name).await?;
        peers.push(peer);
    }
    let me = builder("reader").hidden().start().await?;
    me.connect(&name).await?;
    let route = Route::new(me.core(), &name, Duration::from_secs(60));
    let links = Reading::read(route).await?.links(None);
    let good = links.values().filter(|it| it.state == LinkState::Good);
    ensure!(good.count() == LINKS, "{links:?}");

    let used = || -> Result<[f64; 2]> {
        let total = |kind| otp.eval(&format!("element(1, statistics({kind}))"));
        Ok([
            total("exact_reductions")?.parse()?,
            total("runtime")?.parse()?,
        ])
    };
    let mut report = Sampler {
        links: LINKS,
        ..Sampler::default()
    };
    for _ in 0..ROUNDS {
        let before = used()?;
        for _ in 0..READINGS {
            Reading::read(route).await?;
        }
        let after = used()?;
        let mean = |at: usize| (after[at] - before[at]) / f64::from(READINGS);
        report.reductions.push(mean(0));
        report.cpu_ms.push(mean(1));
    }
    Ok(report)
}
