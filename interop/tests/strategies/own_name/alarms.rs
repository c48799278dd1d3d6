//! A node that is named after its host, while DNS lists addresses.

use serde_json::Value;
use trunkline_interop::dns::Record;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

use super::{COOKIE, Site, configure, say, start, trunkline, until_said};

const ALARM: &str = "not our own node";

#[test]
fn name_with_a_domain_raises_the_alarm_only_when_its_record_is_gone() {
    let address = |name: &str, n| Record::address(name, [10, 20, 0, n]);
    let own = address("web.internal", 1);
    let hosts = [address("web-1.internal", 1), address("web-2.internal", 2)];
    let listed = [own.clone(), address("web.internal", 2)];
    let mut site = Site::new("internal", [hosts, listed].concat());
    let (host, other) = (site.host(1), site.host(2));
    let _peer = Otp::on(&other, "app@web-2.internal", COOKIE, &[]).unwrap();
    let config = "[topologies.web]\nstrategy = 'dns'\nquery = 'web.internal'\npolling_interval = '200ms'\n\
                  [engine]\nremoval_grace = '3s'";
    configure(&host, config);
    let name = "app@web-1.internal";
    let agent = start(&host, &["run"], &[("RELEASE_NODE", name)]);
    until_said(&agent, "2 nodes listed");
    let topology = || {
        let said = say(&mut trunkline(&host, &["status", "--json"], &[]));
        serde_json::from_str::<Value>(&said).unwrap()["topologies"][0].take()
    };
    // The application takes many polls to start.
    wait::until("ten polls", PATIENCE, || {
        (topology()["sources"][0]["requests"].as_u64() > Some(10)).then_some(())
    });
    assert_eq!(topology()["alarm"], Value::Null);
    let _node = Otp::on(&host, name, COOKIE, &[]).unwrap();
    until_said(&agent, "connected · app@web-2.internal");
    wait::until("our node is recognised", PATIENCE, || {
        (topology()["lists_self"] == true).then_some(())
    });
    assert_eq!(agent.count(ALARM, ""), 0, "{}", agent.output());

    let remove = |records: &mut Vec<Record>| records.retain(|it| *it != own);
    site.server.edit("internal", remove).unwrap();
    until_said(&agent, ALARM);
}
