//! The name that our own node gets from routes, DNS and its pod, and what the agent makes of it.

mod alarms;
mod flame;
mod images;
mod mdns_name;
mod old_container;
mod pods;
mod routes;

use std::fs;
use std::process::Command;

use trunkline_interop::agent::Agent;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::member::PATIENCE;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

const COOKIE: &str = "own-name-0123456789-abcdefghij";

/// A lab whose name server has one zone.
struct Site {
    server: NameServer,
    lab: Lab,
}

impl Site {
    fn new(zone: &str, records: Vec<Record>) -> Self {
        let lab = Lab::new().unwrap();
        let mut server = NameServer::start(&lab.host(53).unwrap(), 1).unwrap();
        server.serve(zone, records).unwrap();
        Self { server, lab }
    }

    /// A host that asks the name server.
    fn host(&self, n: u8) -> Host {
        let host = self.lab.host(n).unwrap();
        let server = self.server.host().fly6().into();
        host.resolve_with(&[server], &[]).unwrap();
        host
    }
}

fn ip(host: &Host, line: &str) {
    let args: Vec<_> = line.split(' ').collect();
    host.run("ip", &args).unwrap();
}

fn configure(host: &Host, text: &str) {
    fs::write(host.dir().join("trunkline.toml"), text).unwrap();
}

fn trunkline(host: &Host, args: &[&str], vars: &[(&str, &str)]) -> Command {
    let mut command = host.command(workspace::trunkline());
    command.args(args).env("RELEASE_COOKIE", COOKIE);
    command.envs(vars.iter().copied());
    command
}

fn start(host: &Host, args: &[&str], vars: &[(&str, &str)]) -> Agent {
    Agent::of(
        host.start(trunkline(host, args, vars), "agent.log")
            .unwrap(),
    )
}

/// The output of a verb that must succeed.
fn say(command: &mut Command) -> String {
    let said = Said::of(command).unwrap();
    assert_eq!(said.code, 0, "{said:?}");
    said.out
}

fn until_said(agent: &Agent, what: &str) {
    let found = wait::within(PATIENCE, || (agent.count(what, "") > 0).then_some(()));
    assert!(found.is_some(), "no {what:?} in {}", agent.output());
}
