//! Hosts that the node resolves in its own way: the agent connects their nodes all the same.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use trunkline_interop::agent::Place;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::{process, wait, workspace};

const COOKIE: &str = "resolves-0123456789-abcdefghij";
const SOON: Duration = Duration::from_secs(120);
const NODES: [&str; 2] = ["a@node-one", "b@node-two"];
const HOSTS: [&str; 2] = ["node-one", "node-two"];

#[test]
fn hosts_of_an_inetrc_file_are_resolved_by_the_node() -> Result<()> {
    let lab = Lab::new()?;
    connects_with_an_inetrc(&lab, &[lab.host(1)?, lab.host(2)?])
}

#[test]
fn host_of_an_inetrc_file_takes_precedence_over_dns() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let mut dns = NameServer::start(&lab.host(53)?, 1)?;
    let elsewhere = dns.host().private();
    let record = Record::address("node-two.lan.test", elsewhere);
    dns.serve("lan.test", vec![record])?;
    hosts[0].resolve_with(&[elsewhere.into()], &["lan.test"])?;
    connects_with_an_inetrc(&lab, &hosts)
}

fn connects_with_an_inetrc(lab: &Lab, hosts: &[Host; 2]) -> Result<()> {
    let mut lines = String::from("{lookup, [file]}.\n");
    for (host, name) in hosts.iter().zip(HOSTS) {
        let address = host.private().to_string().replace('.', ",");
        lines.push_str(&format!("{{host, {{{address}}}, [\"{name}\"]}}.\n"));
    }
    let file = lab.dir().join("inetrc");
    fs::write(&file, lines)?;
    let file = format!("\"{}\"", file.display());
    agent_connects_the_nodes(hosts, &["-kernel", "inetrc", &file])
}

#[test]
fn hosts_of_an_epmd_module_are_resolved_by_the_node() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = [lab.host(1)?, lab.host(2)?];
    let mut erlc = Command::new("erlc");
    erlc.args(["-Wall", "-Werror", "-o"]).arg(lab.dir());
    let source = "interop/fixtures/erlang/named_hosts.erl";
    process::run(erlc.arg(workspace::root().join(source)))?;
    let folder = lab.dir().display().to_string();
    let addresses = hosts.each_ref().map(|host| host.private().to_string());
    let mut args = vec!["-pa", &folder, "-epmd_module", "named_hosts", "-hosts"];
    for (name, address) in HOSTS.into_iter().zip(&addresses) {
        args.extend([name, address]);
    }
    agent_connects_the_nodes(&hosts, &args)?;
    Ok(())
}

/// Starts both nodes with `args`, and an agent beside the first one.
fn agent_connects_the_nodes(hosts: &[Host; 2], args: &[&str]) -> Result<()> {
    let a = Otp::on(&hosts[0], NODES[0], COOKIE, args)?;
    let b = Otp::on(&hosts[1], NODES[1], COOKIE, args)?;
    let place = Place::new(&hosts[0], NODES[0], COOKIE);
    place.list(&NODES)?;
    let agent = place.run("run.log")?;
    let whole = wait::within(SOON, || {
        let nodes = a.eval("nodes()").ok()?;
        (nodes == "['b@node-two']").then_some(())
    });
    assert!(whole.is_some(), "{}", agent.output());
    // The node that dials is ready first.
    wait::until("b lists a", SOON, || {
        (b.eval("nodes()").ok()? == "['a@node-one']").then_some(())
    });
    assert_eq!(agent.codes(NODES[1]), [""; 0], "{}", agent.output());
    let pang = place.ping(NODES[1])?;
    assert_eq!(pang.code, "pong", "{}", pang.text);
    Ok(())
}
