//! An application starts with its only peer, although the source makes that hard.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::turn::Turn;
use trunkline_interop::wait;

use super::{COOKIE, PATIENCE, Replica, Reports, built};

const ZONE: &str = "shop.internal";
const QUERY: &str = "web.shop.internal";

#[test]
fn peer_with_two_records_is_met_at_boot() -> Result<()> {
    let mut site = Site::new(&[1, 101, 2])?;
    site.boot(|_| Ok(()))
}

#[test]
fn peer_is_met_at_boot_after_a_closed_port() -> Result<()> {
    let mut site = Site::new(&[1, 2])?;
    site.server.host().firewall(&["udp dport 53 reject"])?;
    site.boot(|site| {
        site.until_failed("nothing answers at");
        site.server.hear()
    })
}

#[test]
fn peer_is_met_at_boot_after_a_servfail() -> Result<()> {
    let mut site = Site::new(&[1, 2])?;
    site.server.fail(ZONE)?;
    site.boot(|site| {
        site.until_failed("SERVFAIL");
        site.server.repair(ZONE)
    })
}

/// Host 1 has two addresses, the singleton, and no agent that would dial. Host 2 boots.
struct Site {
    _peer: Otp,
    newcomer: Host,
    server: NameServer,
    _lab: Lab,
}

impl Site {
    fn new(listed: &[u8]) -> Result<Self> {
        let lab = Lab::new()?;
        let mut server = NameServer::start(&lab.host(53)?, 5)?;
        let record = |n: &u8| Record::address(QUERY, [10, 20, 0, *n]);
        server.serve(ZONE, listed.iter().map(record).collect())?;

        let (host, newcomer) = (lab.host(1)?, lab.host(2)?);
        host.add_addresses([[10, 20, 0, 101].into()])?;
        newcomer.resolve_with(&[server.host().private().into()], &[])?;
        let peer = Otp::on(&host, "app@10.20.0.1", COOKIE, &[])?;
        peer.eval("global:register_name(singleton, spawn(timer, sleep, [infinity]))")?;
        Ok(Self {
            _peer: peer,
            newcomer,
            server,
            _lab: lab,
        })
    }

    fn boot(&mut self, meanwhile: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let variables = [
            ("DNS_CLUSTER_QUERY", QUERY),
            ("RELEASE_NODE", "app@10.20.0.2"),
        ];
        let variables = variables.map(|(name, value)| (name, value.to_owned()));
        let (built, mut reports) = (built()?, Reports::default());
        let _turn = Turn::of(1)?;
        let replica = Replica::start(&self.newcomer, &built, &variables, &mut reports)?;
        meanwhile(self)?;

        let seen = replica.seen_at_start();
        assert_eq!(seen, "peers [app@10.20.0.1], singleton on app@10.20.0.1");
        reports.stay_quiet(Duration::from_secs(1));
        Ok(())
    }

    /// The agent logs a failure that it retries at `debug`.
    fn until_failed(&self, cause: &str) {
        wait::until(cause, PATIENCE, || {
            let log = fs::read_to_string(self.newcomer.dir().join("app.log"));
            wait::seen(log).ok()?.find(cause)
        });
    }
}
