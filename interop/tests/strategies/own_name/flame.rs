//! Runners of FLAME: nodes that connect to their parent by themselves.

use serde_json::Value;
use trunkline_interop::agent::SHORT_WAITS;
use trunkline_interop::dns::Record;
use trunkline_interop::member::PATIENCE;
use trunkline_interop::netns::Host;
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::wait;

use super::{COOKIE, Site, configure, say, start, trunkline, until_said};

const APART: &str = "kept apart";
const ALARM: &str = "not our own node";

fn until_polled_often(host: &Host) {
    wait::until("twenty requests", PATIENCE, || {
        // It fails until the agent has its socket.
        let said = Said::of(&mut trunkline(host, &["status", "--json"], &[])).unwrap();
        let status: Value = serde_json::from_str(&said.out).ok()?;
        (status["topologies"][0]["sources"][0]["requests"].as_u64() > Some(20)).then_some(())
    });
}

#[test]
fn runner_and_its_parent_give_no_warning_and_are_not_kept_apart() {
    let mut site = Site::new("internal", Vec::new());
    let hosts = [1, 2].map(|n| site.host(n));
    let records = hosts
        .iter()
        .map(|it| Record::address("hello.internal", it.fly6()));
    let mut records: Vec<_> = records.collect();
    records.push(Record::address("web.internal", hosts[0].fly6()));
    site.server.serve("internal", records).unwrap();
    let nodes = hosts
        .iter()
        .zip(["01J", "flame-0123456789abcdef0123"])
        .map(|(host, end)| {
            let name = format!("hello-{end}@{}", host.fly6());
            Otp::on(host, &name, COOKIE, &["-proto_dist", "inet6_tcp"]).unwrap()
        });
    let nodes: Vec<_> = nodes.collect();
    let connect = format!("net_kernel:connect_node('{}')", nodes[0].name());
    assert_eq!(nodes[1].eval(&connect).unwrap(), "true");

    // On Fly every machine is listed. Elsewhere the source lacks the runner.
    let fly = "[topologies.fly]\nstrategy = 'fly'\npolling_interval = '200ms'";
    let dns = "[topologies.web]\nstrategy = 'dns'\nquery = 'web.internal'\n\
               node_basename = 'hello-01J'\npolling_interval = '200ms'";
    let flame = ("FLAME_PARENT", "g3QAAAAA");
    for (n, config, variable) in [(0, fly, None), (1, fly, Some(flame)), (1, dns, Some(flame))] {
        let host = &hosts[n];
        configure(host, config);
        let mut vars = vec![("FLY_APP_NAME", "hello"), ("RELEASE_NODE", nodes[n].name())];
        vars.extend(variable);
        let verb = |verb| say(&mut trunkline(host, &[verb], &vars));
        let doctor = || say(&mut trunkline(host, &["doctor", "--all"], &vars));
        assert!(!doctor().contains(APART), "{n} {config}");
        let agent = start(host, &["run"], &vars);
        until_polled_often(host);
        wait::until("status lacks no peer", PATIENCE, || {
            (!verb("status").contains("not connected")).then_some(())
        });
        let said = [verb("status"), doctor(), agent.output()].concat();
        for wrong in [APART, ALARM, "not_registered"] {
            assert!(!said.contains(wrong), "{said}");
        }
    }
    // Any other node that its source lacks is a fault.
    configure(&hosts[1], &format!("{dns}{SHORT_WAITS}"));
    let agent = start(&hosts[1], &["run"], &[("RELEASE_NODE", nodes[1].name())]);
    until_said(&agent, ALARM);
}
