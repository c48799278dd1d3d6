//! Two hosts on which a release restarts. A file holds its boot before the worker and the child.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::digitalocean::{Api, Droplet};
use trunkline_interop::netns::{API_HOST, Host, Lab};
use trunkline_interop::turn::Turn;
use trunkline_interop::verb::Said;
use trunkline_interop::{release, workspace};

use crate::deploys::{PATIENCE, Replica, Reports, built};

pub(super) const FIXED: &str =
    r#"strategy: Cluster.Strategy.Epmd, config: [hosts: [:"app@10.20.0.1", :"app@10.20.0.2"]]"#;

/// What host 2 prints if it starts with its peer.
pub(super) const WITH_PEER: &str = "peers [app@10.20.0.1], singleton on app@10.20.0.1";

/// The line that `config.exs` would have. The fixture's `runtime.exs` runs after distribution has
/// started.
pub(super) const BY_CHILD: &str = "-trunkline start child";

pub(super) struct Site {
    pub(super) reports: Reports,
    /// These five apply to each later start.
    pub(super) variables: Vec<(&'static str, String)>,
    pub(super) first_step: &'static str,
    pub(super) has_child: bool,
    pub(super) has_singleton: bool,
    pub(super) built: PathBuf,
    topology: String,
    hosts: [Host; 2],
    pub(super) lab: Lab,
}

impl Site {
    pub(super) fn new(topology: &str) -> Result<Self> {
        let lab = Lab::new()?;
        let hosts = [lab.host(1)?, lab.host(2)?];
        for host in &hosts {
            host.route_multicast()?;
        }
        Ok(Self {
            reports: Reports::default(),
            // A busy machine must not end the wait.
            variables: vec![("AWAIT", "60000".into())],
            first_step: r#"SingletonApp.Hold.at("boot")"#,
            has_child: true,
            has_singleton: false,
            topology: topology.into(),
            built: built()?,
            hosts,
            lab,
        })
    }

    /// The topology of libcluster_droplet's README. The application opens port 80 after the child.
    pub(super) fn of_droplets(checked_port: u16) -> Result<(Self, Api)> {
        let mut site = Self::new("")?;
        let (authority, ca) = (Certificates::new("api")?, site.lab.dir().join("ca.pem"));
        authority.write_ca(&ca)?;
        let api = Api::start(&site.lab.host(API_HOST)?, &authority)?;
        api.set(site.hosts.iter().map(|it| Droplet::of(it, "app")).collect());
        site.topology = format!(
            r#"strategy: Cluster.Strategy.Droplet, config: [token: {:?}, tag_name: "web",
               health_check: {{:tcp, port: {checked_port}}}, api_ca_file: {ca:?}]"#,
            api.token()
        );
        Ok((site, api))
    }

    pub(super) fn host(&self, n: u8) -> &Host {
        &self.hosts[usize::from(n) - 1]
    }

    /// From now on a release has this shell script in place of its binary.
    pub(super) fn wrap_agent(&mut self, script: &str) -> Result<()> {
        self.built = self.lab.dir().join("wrapped");
        release::copy(&built()?, &self.built)?;
        let file = self.built.join("bin/trunkline");
        fs::remove_file(&file)?;
        fs::write(&file, format!("#!/bin/sh\n{script} \"$@\"\n"))?;
        Ok(fs::set_permissions(
            file,
            fs::Permissions::from_mode(0o755),
        )?)
    }

    /// Starts both nodes, one after the other.
    pub(super) fn pair(&mut self) -> Result<[Replica; 2]> {
        let pair = [self.boot(1)?, self.boot(2)?];
        self.reports.until_whole(&pair);
        Ok(pair)
    }

    /// Starts a node, and waits until its application runs.
    pub(super) fn boot(&mut self, n: u8) -> Result<Replica> {
        let node = self.start(n)?;
        node.until_printed("boot: the application runs");
        Ok(node)
    }

    /// Starts a node, and holds its boot until [`resume`](Self::resume).
    pub(super) fn start_held(&mut self, n: u8) -> Result<Replica> {
        self.hold(n, "boot")?;
        self.start(n)
    }

    pub(super) fn hold(&self, n: u8, place: &str) -> Result<()> {
        Ok(fs::write(
            self.host(n).dir().join(format!("hold-{place}")),
            "",
        )?)
    }

    pub(super) fn resume(&self, n: u8, place: &str) -> Result<()> {
        Ok(fs::remove_file(
            self.host(n).dir().join(format!("hold-{place}")),
        )?)
    }

    /// Starts a node with a new log, and waits for the first child of its application.
    pub(super) fn start(&mut self, n: u8) -> Result<Replica> {
        let host = self.host(n).clone();
        let log = host.dir().join("app.log");
        if log.exists() {
            fs::rename(&log, log.with_file_name("earlier.log"))?;
            // The agent of a killed node may still run its binary.
            fs::remove_dir_all(host.dir().join("app"))?;
        }

        let child = match self.has_child {
            true => format!("{{Trunkline, topologies: [web: [{}]]}},", self.topology),
            false => String::new(),
        };
        let singleton = match self.has_singleton {
            true => "{Trunkline.Singleton, {Agent, fn -> Process.register(self(), :copy) end}},",
            false => "",
        };
        let children = format!(
            r#"[{{SingletonApp.Step, fn -> IO.puts("boot: begins"); {} end}}, SingletonApp.Worker, {child} {singleton}
                {{SingletonApp.Step, fn -> SingletonApp.Hold.at("port"); {{:ok, _}} = :gen_tcp.listen(80, reuseaddr: true, backlog: 999) end}}]"#,
            self.first_step
        );
        let mut variables = vec![
            ("RELEASE_NODE", format!("app@{}", host.private())),
            ("RELEASE_MODE", "interactive".into()),
            ("ERL_FLAGS", BY_CHILD.into()),
            ("CHILDREN", children),
        ];
        variables.extend(self.variables.clone());

        // Behind whole fleets, a restart would take longer than its peer waits for it.
        let _turn = Turn::of_erl()?;
        let node = Replica::start(&host, &self.built, &variables, &mut self.reports)?;
        node.until_printed("boot: begins");
        Ok(node)
    }

    /// What `doctor` says on host 1.
    pub(super) fn doctor(&self) -> Result<Said> {
        let mut doctor = self.host(1).command(workspace::trunkline());
        Said::of(doctor.args(["doctor", "--json", "--timeout=60s"]))
    }

    /// Lets the boot of host 2 go on when its peer has found it booting. No call may fail, and no
    /// state may be lost.
    pub(super) fn joins_at_its_child(&self, peer: &Replica, held: &Replica) -> Result<()> {
        self.reports.until_shown(peer, "booting");
        self.resume(2, "boot")?;
        assert_eq!(held.seen_at_start(), WITH_PEER);
        held.until_printed("worker: has the state of app@10.20.0.1");
        let log = peer.process.output();
        assert!(!log.contains("worker: missing"), "{log}");
        Ok(())
    }

    /// A test of the paths would use up a far child's default `await`. Only the debug lines of
    /// host 1 show that there was none.
    pub(super) fn has_dialled_without_a_test(&self) -> Result<()> {
        let log = fs::read_to_string(self.host(1).dir().join("app.log"))?;
        let (_, rest) = log.rsplit_once("AtChild(app@10.20.0.2)").expect(&log);
        let (wait, _) = rest.split_once("Answer(app@10.20.0.2, Dial)").expect(rest);
        assert!(!wait.contains("Ask(Look"), "{wait}");
        Ok(())
    }

    /// Waits until `peer` has a link to a node whose boot is held. It must never wait for that boot.
    pub(super) fn dials_at_once(&self, peer: &Replica) {
        self.reports.until("a link during the boot", || {
            let status = peer.status(&[]);
            assert!(!status.contains("booting"), "{status}");
            status.contains("1 of 1 peers connected")
        });
    }
}

/// Ends a node. Its host and its EPMD stay.
pub(super) fn end(mut node: Replica, signal: Signal) {
    node.process.signal(signal);
    node.process.wait(PATIENCE);
}
