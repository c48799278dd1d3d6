//! The file of `docs/guides/blue-and-green.md` with real nodes and a real name server.

use std::process::Command;
use std::time::Duration;

use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

const GUIDE: &str = include_str!("../../../docs/guides/blue-and-green.md");
const PATIENCE: Duration = Duration::from_secs(120);

/// Both colours have it, so only the variable keeps them apart.
const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";

fn trunkline(host: &Host, color: &str, args: &[&str]) -> Command {
    let mut command = host.command(workspace::trunkline());
    command.args(args).env("RELEASE_COOKIE", COOKIE);
    command.env("COLOR", color);
    command
}

#[test]
fn one_file_serves_two_clusters_that_differ_by_a_variable() {
    let file = GUIDE.split("```toml check\n").nth(1).unwrap();
    let file = file.split("```").next().unwrap();
    let lab = Lab::new().unwrap();
    let mut server = NameServer::start(&lab.host(53).unwrap(), 1).unwrap();
    let colors = (1..).zip(["blue", "blue", "green", "green"]);
    let hosts: Vec<_> = colors.map(|(n, it)| (lab.host(n).unwrap(), it)).collect();
    let record = |color: &str, host: &Host| {
        Record::address(format!("shop-{color}.internal"), host.private())
    };
    let mut records: Vec<_> = hosts.iter().map(|(host, it)| record(it, host)).collect();
    // A stale record: a green host has got the address of a blue one.
    records.push(record("blue", &hosts[2].0));
    server.serve("internal", records).unwrap();

    let mut running = Vec::new();
    for (host, color) in &hosts {
        std::fs::write(host.dir().join("trunkline.toml"), file).unwrap();
        let resolver = server.host().private().into();
        host.resolve_with(&[resolver], &[]).unwrap();
        let print_name = ["exec", "--", "printenv", "RELEASE_NODE"];
        let named = Said::of(&mut trunkline(host, color, &print_name)).unwrap();
        let name = format!("shop-{color}@{}", host.private());
        assert_eq!(named.out.trim(), name, "{named:?}");
        let node = Otp::on(host, &name, COOKIE, &[]).unwrap();
        let agent = host.start(trunkline(host, color, &["run"]), "agent.log");
        running.push((node, agent.unwrap()));
    }

    let stale = format!("shop-blue@{}", hosts[2].0.private());
    for (_, agent) in &running[..2] {
        let tried = wait::within(PATIENCE, || agent.output().contains(&stale).then_some(()));
        assert!(tried.is_some(), "{}", agent.output());
    }
    for (own, peer) in [(0, 1), (1, 0), (2, 3), (3, 2)] {
        let (node, agent) = &running[own];
        let expected = format!("['{}']", running[peer].0.name());
        let is_pair = || node.eval("nodes()").ok().filter(|seen| *seen == expected);
        let found = wait::within(PATIENCE, is_pair);
        assert!(
            found.is_some(),
            "{:?}\n{}",
            node.eval("nodes()"),
            agent.output()
        );
    }

    let start = ["exec", "--", "echo", "started"];
    let refused = Said::of(trunkline(&hosts[0].0, "", &start).env_remove("COLOR")).unwrap();
    assert_eq!((refused.code, &*refused.out), (2, ""), "{refused:?}");
    let cause = "query names $COLOR, which is not set or empty · trunkline.toml:3";
    assert_eq!(refused.err.matches(cause).count(), 1, "{refused:?}");
}
