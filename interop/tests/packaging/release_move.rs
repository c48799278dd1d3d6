//! Follows the guide for moving from `dns_cluster`: three hosts move one at a time, and are one
//! cluster after each step.

use std::net::IpAddr;
use std::path::Path;
use std::process::Command;

use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Release;
use trunkline_interop::process::{Process, run};
use trunkline_interop::{wait, workspace};

use crate::release_hello::{App, Built, COOKIE, GUIDE, PATIENCE, Project, line};

const QUERY: &str = "hello.internal";

/// What connects a host's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    DnsCluster,
    Child,
    Package,
    Exec,
}

/// Each way runs beside each other one, and one host goes back.
const MOVES: [(usize, Way); 8] = [
    (0, Way::Child),
    (1, Way::Exec),
    (1, Way::Package),
    (2, Way::Child),
    (0, Way::DnsCluster),
    (0, Way::Exec),
    (1, Way::Exec),
    (2, Way::Exec),
];

#[test]
fn hosts_move_from_dns_cluster_to_the_package_and_to_exec_on_the_oldest_elixir() {
    hosts_move(Release::oldest());
}

#[test]
fn hosts_move_from_dns_cluster_to_the_package_and_to_exec() {
    hosts_move(Release::default());
}

fn hosts_move(otp: Release) {
    let lab = Lab::new().unwrap();
    let builds = builds(lab.dir(), otp);
    let hosts = [1, 2, 3].map(|n| lab.host(n).unwrap());
    let mut dns = NameServer::start(&lab.host(53).unwrap(), 1).unwrap();
    let records = hosts.iter().map(|it| Record::address(QUERY, it.private()));
    dns.serve("internal", records.collect()).unwrap();
    let server = IpAddr::from(dns.host().private());
    let deploy = |host: &Host, way: Way| Member::deploy(&builds[way as usize], host, way);

    let mut members = hosts.each_ref().map(|host| {
        host.resolve_with(&[server], &[]).unwrap();
        deploy(host, Way::DnsCluster)
    });
    until_one_cluster(&members);
    for (n, way) in MOVES {
        members[n].stop();
        for member in &mut members {
            member.lost.push(node(&hosts[n]));
        }
        members[n] = deploy(&hosts[n], way);
        until_one_cluster(&members);
        if way == Way::Child {
            members[n].until_status_is_whole();
        }
    }
}

/// A release for each [`Way`], in that order.
fn builds(folder: &Path, otp: Release) -> [Built; 4] {
    let moved = Project::of_release(otp, &folder.join("moved"));
    moved.move_to_child();
    let with_child = moved.build("with_child");

    let project = Project::of_release(otp, folder);
    let before = project.build("before");
    project.remove_dns_cluster();
    project.write("rel/env.sh.eex", &line(GUIDE, "eval "));
    let for_exec = project.build("for_exec");
    project.write("rel/env.sh.eex", "#!/bin/sh\n");
    project.add_package();
    [before, with_child, project.build("with_package"), for_exec]
}

/// Each node has its name and both peers, and has lost only the nodes that were stopped.
fn until_one_cluster(members: &[Member; 3]) {
    let is_whole = |member: &Member| {
        let own = node(&member.app.host);
        let all = members.iter().map(|it| node(&it.app.host));
        let peers: Vec<_> = all.filter(|it| *it != own).collect();
        let page = member.app.page();
        page.is_some_and(|it| it.node == own && it.peers == peers && it.lost == member.lost)
    };
    let whole = wait::within(PATIENCE, || members.iter().all(is_whole).then_some(()));
    let report = |it: &Member| {
        format!(
            "{:?} {:?}\n{}\n",
            it.way,
            it.app.page(),
            it.process.output()
        )
    };
    assert!(
        whole.is_some(),
        "{}",
        String::from_iter(members.iter().map(report))
    );
}

fn node(host: &Host) -> String {
    format!("hello@{}", host.private())
}

/// A host with a running release.
struct Member {
    app: App,
    way: Way,
    process: Process,
    /// The peers that were stopped since its start.
    lost: Vec<String>,
}

impl Member {
    fn deploy(built: &Built, host: &Host, way: Way) -> Self {
        let app = built.install(host);
        let mut migrate = app.bin("migrate");
        let migrated = run(service(&mut migrate, host, way)).unwrap();
        assert_eq!(migrated, "migrated on nonode@nohost\n");
        let mut start = app.bin("server");
        if way == Way::Exec {
            let typed = line(GUIDE, "trunkline exec -- /app/bin/server");
            let typed = typed.replace("/app", app.root.to_str().unwrap());
            start = app.command(Path::new("sh"));
            start.args(["-c", &format!("exec {typed}")]);
        }
        service(&mut start, host, way);
        Self {
            process: app.start(start),
            app,
            way,
            lost: Vec::new(),
        }
    }

    /// Runs the guide's command as `kubectl exec` does, without a shell, and without the service's
    /// variables.
    fn until_status_is_whole(&self) {
        let typed = line(GUIDE, "/app/lib/trunkline-");
        let words = Vec::from_iter(typed.split(' ').take(2));
        let program = words[0].replace("/app", self.app.root.to_str().unwrap());
        wait::until("the status of a whole cluster", PATIENCE, || {
            let status = run(self.app.command(Path::new(&program)).arg(words[1])).ok()?;
            status.contains("2 of 2 peers connected").then_some(())
        });
    }

    /// With the step or `exec`, `stop` needs none of the service's variables.
    fn stop(&mut self) {
        let mut stop = self.app.bin("hello");
        match self.way {
            Way::DnsCluster | Way::Child => service(&mut stop, &self.app.host, self.way),
            Way::Package => &mut stop,
            Way::Exec => stop.env("PATH", path_with_trunkline()),
        };
        // The command calls `System.stop/0`, so the node may end before its reply is sent.
        if let Err(why) = run(stop.arg("stop")) {
            assert!(why.to_string().contains(":nodedown"), "{why}");
        }
        let status = self.process.wait(PATIENCE);
        assert!(status.success(), "{status}: {}", self.process.output());
    }
}

/// Sets the variables of the host's service.
fn service<'a>(command: &'a mut Command, host: &Host, way: Way) -> &'a mut Command {
    command.envs([COOKIE, ("DNS_CLUSTER_QUERY", QUERY)]);
    match way {
        Way::DnsCluster | Way::Child => command
            .env("HOST_IP", host.private().to_string())
            .env("FLEET_APP_DNS_CLUSTER", "1000"),
        Way::Package => command,
        Way::Exec => command.env("PATH", path_with_trunkline()),
    }
}

fn path_with_trunkline() -> String {
    let folder = workspace::trunkline().parent().unwrap().display();
    format!("{folder}:/usr/sbin:/usr/bin:/sbin:/bin")
}
