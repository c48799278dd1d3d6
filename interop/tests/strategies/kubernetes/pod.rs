//! A pod: a host of the lab with a node, its agent, and a record at the API server.

use std::fs;
use std::net::IpAddr;

use anyhow::{Context as _, Result};
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::kubernetes::Cluster;
use trunkline_interop::netns::Host;
use trunkline_interop::otp::Otp;
use trunkline_interop::wait;

use crate::kubernetes::PATIENCE;

const COOKIE: &str = "pods-0123456789-abcdefghij";

/// Notes each lost link.
const WATCH: &str = "register(watch, spawn(fun() -> net_kernel:monitor_nodes(true), \
    (fun Watch(Lost) -> receive {nodedown, Node} -> Watch([Node | Lost]); \
    {lost, From} -> From ! {lost, Lost}, Watch(Lost); _ -> Watch(Lost) end end)([]) end))";

const LOST: &str = "watch ! {lost, self()}, receive {lost, Lost} -> Lost end";

pub(crate) struct Pod {
    host: Host,
    name: String,
    node: String,
    /// `None` when the pod has ended.
    running: Option<(Agent, Otp)>,
}

impl Pod {
    pub(crate) fn start(host: Host, address: IpAddr, cluster: &Cluster) -> Result<Self> {
        let node = format!("web@{address}");
        let family: &[&str] = if address.is_ipv6() {
            &["-proto_dist", "inet6_tcp"]
        } else {
            &[]
        };
        let otp = Otp::on(&host, &node, COOKIE, family)?;
        otp.eval(WATCH)?;
        fs::write(host.dir().join("trunkline.toml"), cluster.options())?;
        let agent = Place::new(&host, &node, COOKIE).run("run.log")?;
        let name = format!("web-{}", host.n());
        cluster.run_pod(&name, address)?;
        Ok(Self {
            host,
            name,
            node,
            running: Some((agent, otp)),
        })
    }

    /// Its name in Kubernetes.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Its node's name.
    pub(crate) fn node(&self) -> &str {
        &self.node
    }

    /// The nodes that its node is linked to.
    pub(crate) fn sees(&self) -> Vec<String> {
        self.names("nodes()")
    }

    /// The nodes to which its node lost a link.
    pub(crate) fn lost(&self) -> Vec<String> {
        self.names(LOST)
    }

    fn names(&self, expression: &str) -> Vec<String> {
        let names = self
            .running
            .as_ref()
            .and_then(|(_, otp)| otp.eval(expression).ok());
        let names = names.unwrap_or_default();
        let names = names.split(['[', ']', ',', '\'', '\n', ' ']);
        names
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Waits until its agent reports the link to this node, which it does for nodes of its
    /// topology.
    pub(crate) fn until_agent_reports(&self, node: &str) {
        let what = format!("the agent of {} reports {node}", self.node);
        wait::until(what, PATIENCE, || {
            let (agent, _) = self.running.as_ref()?;
            (agent.count("connected · ", node) > 0).then_some(())
        });
    }

    /// Ends its processes. From now on new connections to it are counted.
    pub(crate) fn end(&mut self) -> Result<()> {
        self.running = None;
        self.host
            .firewall(&["tcp flags & (syn | ack) == syn counter"])
    }

    pub(crate) fn dials_since_end(&self) -> Result<u64> {
        let rules = self.host.run("nft", &["list", "ruleset"])?;
        let packets = rules.split("counter packets ").nth(1);
        let packets = packets.and_then(|rest| rest.split(' ').next());
        Ok(packets.context("the rule has a counter")?.parse()?)
    }
}
