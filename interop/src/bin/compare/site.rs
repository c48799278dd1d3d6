//! The network of one case: its source, its hosts, and their nodes.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use serde::Deserialize;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::digitalocean::metadata::{Ipv6Form, Metadata};
use trunkline_interop::digitalocean::{Api, Droplet, Trouble};
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::fleet::COOKIE;
use trunkline_interop::fly::machine::{App, Machine};
use trunkline_interop::netns::{API_HOST, Host, Lab};
use trunkline_interop::process::Process;
use trunkline_interop::release;

use crate::case::{Answer, Case, Source};

const QUERY: &str = "app.internal";

/// The hosts of the peers. The node under test has a lower or a higher one.
const PEERS: [u8; 2] = [4, 5];

pub(crate) struct Site<'a> {
    case: &'a Case,
    /// The node under test, and then its peers.
    pub(crate) nodes: Vec<Node>,
    server: Server,
    /// The host of the source.
    pub(crate) server_host: Host,
    lab: Lab,
}

enum Server {
    None,
    Dns(Box<NameServer>),
    Api(Api),
}

pub(crate) struct Node {
    pub(crate) process: Option<Process>,
    pub(crate) host: Host,
    pub(crate) address: IpAddr,
    name: String,
    /// The image on Fly.
    image: &'static str,
    _metadata: Option<Metadata>,
}

/// What `CompareApp.State` writes.
#[derive(Debug, Deserialize)]
pub(crate) struct State {
    pub(crate) links: usize,
    pub(crate) copies: usize,
    pub(crate) links_at_child: Option<usize>,
    pub(crate) boot_ms: Option<u32>,
    /// Differs between databases.
    pub(crate) database: Option<u64>,
}

impl<'a> Site<'a> {
    pub(crate) fn new(case: &'a Case) -> Result<Self> {
        let lab = Lab::new()?;
        let server_host = lab.host(API_HOST)?;
        let server = match case.source {
            Source::List => Server::None,
            Source::Droplets => {
                let authority = Certificates::new("api")?;
                authority.write_ca(&lab.dir().join("ca.pem"))?;
                Server::Api(Api::start(&server_host, &authority)?)
            }
            _ => Server::Dns(Box::new(NameServer::start(&server_host, 1)?)),
        };

        let own = if case.has_lowest_name {
            (1, "01A")
        } else {
            (9, "01Z")
        };
        let peers = PEERS.iter().take(case.peers.len()).map(|n| (*n, "01M"));
        let node = |(n, image)| Node::new(lab.host(n)?, case.source, image, &server_host);
        let nodes = [own].into_iter().chain(peers).map(node);
        Ok(Self {
            case,
            nodes: nodes.collect::<Result<_>>()?,
            server,
            server_host,
            lab,
        })
    }

    /// From now on the source lists the nodes whose index is `wanted`. A fixed list doesn't change.
    pub(crate) fn list(&mut self, wanted: impl Fn(usize) -> bool) -> Result<()> {
        let nodes = self.nodes.iter().enumerate();
        let nodes = nodes.filter_map(|(index, node)| wanted(index).then_some(node));
        match &mut self.server {
            Server::None => {}
            Server::Dns(dns) => {
                let records = nodes.map(|node| Record::address(QUERY, node.address));
                dns.serve("internal", records.collect())?;
            }
            Server::Api(api) => {
                api.set(nodes.map(|node| droplet(&node.host)).collect());
                api.heal();
            }
        }
        Ok(())
    }

    /// The source fails until the next [`Site::list`].
    pub(crate) fn fail(&mut self) -> Result<()> {
        match &mut self.server {
            Server::None => {}
            Server::Dns(dns) => dns.fail("internal")?,
            Server::Api(api) => api.fault(Trouble::Status(503)),
        }
        Ok(())
    }

    /// Starts the VM of a node from the release `built`. Its application waits for [`Node::go`].
    pub(crate) fn start(&mut self, index: usize, built: &Path) -> Result<()> {
        let (case, node) = (self.case, &self.nodes[index]);
        release::copy(built, &node.file("app"))?;
        let above = if index == 0 {
            case.above.as_millis()
        } else {
            0
        };
        let mut command = node.host.command(node.file("app/bin/app"));
        command.arg("start").envs([
            ("RELEASE_DISTRIBUTION", "name"),
            ("RELEASE_NODE", &node.name),
            ("RELEASE_COOKIE", COOKIE),
            ("RELEASE_MODE", "interactive"),
            ("ERL_CRASH_DUMP_SECONDS", "0"),
            ("APPLICATION", case.application),
            ("ABOVE", &above.to_string()),
            ("SOURCE", &self.source_of(index)),
        ]);
        if index == 0 && !case.awaits_peers {
            command.env("AWAIT", "0");
        }
        if case.source == Source::Droplets {
            command.env("SSL_CERT_FILE", self.lab.dir().join("ca.pem"));
        }
        if node.address.is_ipv6() {
            command.envs(node.machine().environment());
            command.env("ERL_AFLAGS", "-proto_dist inet6_tcp");
        }
        self.nodes[index].process = Some(node.host.start(command, "app.log")?);
        Ok(())
    }

    /// `SOURCE` of the fixture.
    fn source_of(&self, index: usize) -> String {
        let listed = match self.case.answer {
            Answer::LacksNode => &self.nodes[1..],
            Answer::OnlyNode if index == 0 => &self.nodes[..1],
            _ => &self.nodes,
        };
        let names = Vec::from_iter(listed.iter().map(|node| node.name.as_str()));
        match &self.server {
            _ if index == 0 && self.case.ignores_query => "ignore".to_owned(),
            Server::None => format!("list {}", names.join(" ")),
            Server::Dns(_) => format!("dns {QUERY}"),
            Server::Api(api) => format!("droplets {}", api.token()),
        }
    }
}

impl Node {
    fn new(host: Host, source: Source, image: &'static str, server: &Host) -> Result<Self> {
        let is_on_fly = matches!(source, Source::Fly | Source::FlyImages);
        let [address, resolver]: [IpAddr; 2] = [&host, server].map(|host| {
            if is_on_fly {
                host.fly6().into()
            } else {
                host.private().into()
            }
        });
        host.resolve_with(&[resolver], &[])?;
        let name = match source {
            Source::Droplets => format!("{}@{address}", droplet(&host).name),
            Source::FlyImages => format!("app-{image}@{address}"),
            _ => format!("app@{address}"),
        };
        let metadata = || Metadata::start(&host, &droplet(&host), Ipv6Form::Canonical);
        Ok(Self {
            process: None,
            _metadata: (source == Source::Droplets).then(metadata).transpose()?,
            host,
            address,
            name,
            image,
        })
    }

    /// Lets the application start.
    pub(crate) fn go(&self) -> Result<()> {
        Ok(fs::write(self.file("go"), "")?)
    }

    /// `None` until the application waits for [`Node::go`].
    pub(crate) fn state(&self) -> Option<State> {
        serde_json::from_slice(&fs::read(self.file("state.json")).ok()?).ok()
    }

    pub(crate) fn log(&self) -> String {
        self.process
            .as_ref()
            .map(Process::output)
            .unwrap_or_default()
    }

    fn machine(&self) -> Machine {
        Machine {
            n: self.host.n(),
            id: format!("6e82dd00f756{:02x}", self.host.n()),
            region: "sea",
            ip: self.host.fly6(),
            app: App {
                name: "app",
                release: self.image,
                cookie: COOKIE,
            },
            runs: true,
        }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.host.dir().join(name)
    }
}

fn droplet(host: &Host) -> Droplet {
    Droplet::of(host, &format!("web-{}", host.n()))
}
