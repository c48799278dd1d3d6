//! Follows the guide for RabbitMQ and ejabberd: two Droplets with Debian's package of the server
//! form a cluster, and reconnect after a lost link.

use std::fs;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use trunkline_interop::certificates::Certificates;
use trunkline_interop::digitalocean::metadata::{Ipv6Form, Metadata};
use trunkline_interop::digitalocean::{Api, Droplet};
use trunkline_interop::netns::{API_HOST, Host, Lab};
use trunkline_interop::systemd::Systemd;
use trunkline_interop::turn::Turn;
use trunkline_interop::{debian, wait, workspace};

const PATIENCE: Duration = Duration::from_secs(60);

/// Both servers are in one tree, and each test starts one of them.
const PACKAGES: &str = "systemd,procps,hostname,rabbitmq-server,ejabberd";

#[test]
#[ignore = "installs two servers: cargo xtask test --all repeats"]
fn rabbitmq_of_debian_becomes_a_cluster() -> Result<()> {
    let site = Site::new("rabbitmq-server", "rabbit")?;
    site.follow("NODENAME=", "rabbitmq", "rabbit")?;
    let [first, second] = &site.servers;
    second.run(&site.block("rabbitmqctl join_cluster")?)?;
    let whole = || {
        site.servers.iter().all(|server| {
            let said = server.run("rabbitmqctl cluster_status --formatter json");
            let status = said.ok().and_then(|said| serde_json::from_str(&said).ok());
            status.is_some_and(|status: Value| {
                let running = status["running_nodes"].as_array().map(Vec::len);
                running == Some(2) && status["partitions"] == json!({})
            })
        })
    };
    assert!(whole());

    site.doctor_passes();

    site.lose_the_link(|| first.run("rabbitmqctl add_vhost a"))?;
    wait::until("autoheal", PATIENCE, || whole().then_some(()));
    Ok(())
}

#[test]
#[ignore = "installs two servers: cargo xtask test --all repeats"]
fn ejabberd_of_debian_becomes_a_cluster() -> Result<()> {
    let site = Site::new("ejabberd", "ejabberd")?;
    site.follow("ERLANG_NODE=", "ejabberd", "ejabberd")?;
    let [first, second] = &site.servers;
    second.run(&site.block("ejabberdctl join_cluster")?)?;
    let whole = || {
        site.servers.iter().all(|server| {
            let nodes = server.run("ejabberdctl list_cluster");
            nodes.is_ok_and(|nodes| nodes.lines().count() == 2)
        })
    };
    assert!(whole());
    // systemd kills a server that it believes to be stopping.
    let state = second.systemd.property("ejabberd", "ActiveState");
    assert_eq!(state.as_deref(), Some("active"));

    site.doctor_passes();

    site.lose_the_link(|| first.run("ejabberdctl register anna localhost secret"))?;
    second.run("systemctl restart ejabberd")?;
    assert!(whole());
    Ok(())
}

/// Two Droplets with a server, and the account.
struct Site {
    servers: [Server; 2],
    guide: String,
    api: Api,
    // Declared last, so that the network is dropped after everything on it.
    _lab: Lab,
}

/// A Droplet with Debian's package of the server.
struct Server {
    systemd: Systemd,
    host: Host,
    _metadata: Metadata,
}

impl Site {
    /// The servers run as `apt install PACKAGE` leaves them, and `trunkline` is installed. The
    /// Droplets have the tag `tag`.
    fn new(package: &str, tag: &str) -> Result<Self> {
        let base = debian::installed("bookworm-servers", PACKAGES)?;
        let lab = Lab::new()?;
        let authority = Certificates::new("api")?;
        let trusted = lab.dir().join("ca.pem");
        authority.write_ca(&trusted)?;
        let api = Api::start(&lab.host(API_HOST)?, &authority)?;
        let server = |n| {
            let host = lab.host(n)?;
            let droplet = Droplet::of(&host, &format!("host-{n}")).tagged(&[tag]);
            api.put(droplet.clone());
            let systemd = Systemd::boot_on(&host, &base)?;
            systemd.copy(&trusted, "/etc/ssl/certs/ca-certificates.crt")?;
            systemd.copy(&workspace::release_file(".deb"), "/root/trunkline.deb")?;
            anyhow::Ok(Server {
                systemd,
                _metadata: Metadata::start(&host, &droplet, Ipv6Form::Canonical)?,
                host,
            })
        };
        let guide = workspace::root().join("docs/guides/rabbitmq-and-ejabberd.md");
        let site = Self {
            servers: [server(1)?, server(2)?],
            guide: fs::read_to_string(guide)?,
            api,
            _lab: lab,
        };
        // The package's script makes a cookie where there is none, and starts the server.
        let install = format!(
            "dpkg --install /root/trunkline.deb\n\
             rm -f /var/lib/rabbitmq/.erlang.cookie\n\
             /var/lib/dpkg/info/{package}.postinst configure"
        );
        site.everywhere(|server| server.run(&install).map(drop))?;
        Ok(site)
    }

    /// Follows the guide until the agents have connected the nodes. `name` is in the block that
    /// names the node.
    fn follow(&self, name: &str, user: &str, node: &str) -> Result<()> {
        let [first, second] = &self.servers;
        first.run(&self.block("cookie generate")?)?;
        second
            .systemd
            .write("/cookie", first.run("cat cookie")?.trim())?;
        let named = self.block(name)?;
        let ours = |text: String| text.replace("rabbitmq", user).replace("rabbit", node);
        let config = ours(self.block("[topologies.rabbit]")?);
        let agent = ours(self.block("enable --now trunkline")?).replace('…', self.api.token());
        self.everywhere(|server| {
            let own = server.host.private().to_string();
            server.run(&named.replace(&first.host.private().to_string(), &own))?;
            server
                .systemd
                .write("/etc/trunkline/trunkline.toml", &config)?;
            server.run(&agent).map(drop)
        })?;
        self.until_connected(1);
        Ok(())
    }

    /// `trunkline doctor` finds both members and no fault.
    fn doctor_passes(&self) {
        self.servers[0].doctor_says(0, &["✓ settings", "✓ paths", "@10.20.0.2"]);
    }

    /// The guide's block of code with this text, for our first host.
    fn block(&self, text: &str) -> Result<String> {
        let mut blocks = self.guide.split("\n```").skip(1).step_by(2);
        let block = blocks.find(|block| block.contains(text));
        let (_, block) = block
            .and_then(|block| block.split_once('\n'))
            .context(text.to_owned())?;
        let first = self.servers[0].host.private().to_string();
        Ok(block.replace("10.0.0.5", &first))
    }

    /// On both hosts at once.
    fn everywhere(&self, work: impl Fn(&Server) -> Result<()> + Sync) -> Result<()> {
        let _turn = Turn::of(self.servers.len())?;
        let work = &work;
        thread::scope(|scope| {
            let threads = self
                .servers
                .each_ref()
                .map(|server| scope.spawn(move || work(server)));
            let mut ends = threads
                .into_iter()
                .map(|thread| thread.join().expect("no panic"));
            ends.try_for_each(|end| end)
        })
    }

    /// Resets the connection between the nodes, and blocks new ones until both agents have noticed.
    /// Returns when the nodes have reconnected. `write` makes the first node send something.
    fn lose_the_link(&self, write: impl Fn() -> Result<String>) -> Result<()> {
        let [first, second] = &self.servers;
        let from = second.host.private();
        let reset = format!("ip saddr {from} tcp flags & rst == 0 reject with tcp reset");
        first.host.firewall(&[&reset])?;
        write()?;
        self.until_connected(0);
        second.doctor_says(1, &["✗ epmd"]);
        first.host.open_firewall()?;
        self.until_connected(1);
        Ok(())
    }

    /// Waits until each agent is connected to this many peers.
    fn until_connected(&self, count: usize) {
        for server in &self.servers {
            let expected = format!("{count} of 1 peers connected");
            let connected = wait::within(PATIENCE, || {
                let status = server.run("trunkline status").ok()?;
                status.contains(&expected).then_some(())
            });
            let look = "trunkline status; journalctl --unit trunkline --output cat";
            assert!(
                connected.is_some(),
                "not {expected}: {:?}",
                server.run(look)
            );
        }
    }
}

impl Server {
    /// Waits until `trunkline doctor` exits with `code` and prints all `texts`.
    fn doctor_says(&self, code: i32, texts: &[&str]) {
        let doctor = || self.systemd.sh("trunkline doctor --all --timeout 20s");
        let said = wait::within(PATIENCE, || {
            let said = doctor().ok().filter(|said| said.code == code)?;
            texts
                .iter()
                .all(|text| said.out.contains(text))
                .then_some(())
        });
        assert!(said.is_some(), "not {texts:?}: {:?}", doctor());
    }

    /// Runs a script as root, and returns its output.
    fn run(&self, script: &str) -> Result<String> {
        let said = self.systemd.sh(&format!("set -e\n{script}"))?;
        ensure!(said.code == 0, "{script}: {said:?}");
        Ok(said.out)
    }
}
