use std::fmt::Write as _;
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use tokio::runtime::Runtime;
use trunkline_interop::agent::Agent;
use trunkline_interop::memory::Memory;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::wait::{self, Took};
use trunkline_interop::workspace;
use trunkline_node::Node;
use trunkline_node::epmd::server::Server;
use trunkline_proto::{Cookie, NodeName};

use crate::service::site::COOKIE;

const LIVE: u16 = 100;
const DEAD: u16 = 5000;

/// The limits on the agent's own memory, as `docs/performance.md` gives them.
const LIVE_OWN_KIB: u64 = 6 * 1024;
const DEAD_OWN_KIB: u64 = 28 * 1024;

const PATIENCE: Duration = Duration::from_secs(240);

/// How long the memory is watched once all peers are settled.
const WATCHED: Duration = Duration::from_secs(20);

/// Measures the static binary that users run.
#[test]
#[ignore = "needs the optimized binary: cargo xtask test --all dist"]
fn agent_is_small_beside_100_peers_and_5000_dead_ones() -> Result<()> {
    workspace::optimized();
    let _took = Took::new("the memory of an agent with many peers");
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    there.run(
        "ip",
        &["route", "add", "local", "10.21.0.0/16", "dev", "lo"],
    )?;
    there.firewall(&["ip daddr 10.21.1.0-10.21.255.255 drop"])?;
    let gateway = there.private().to_string();
    here.run("ip", &["route", "add", "10.21.0.0/16", "via", &gateway])?;
    let _peers = peers(&there)?;
    let name = format!("app@{}", here.private());
    let args = ["-kernel", "connect_all", "false"];
    let _app = Otp::on(&here, &name, COOKIE, &args)?;

    let most = measure(&here, &name, 1..LIVE + 1, "INFO connected")?;
    println!("{LIVE} connected peers: {most}");
    assert!(most.own_kib < LIVE_OWN_KIB, "{most}");
    let most = measure(&here, &name, 256..256 + DEAD, "cannot connect (")?;
    println!("{DEAD} dead peers: {most}");
    assert!(most.own_kib < DEAD_OWN_KIB, "{most}");
    Ok(())
}

/// One port mapper knows them all.
fn peer(n: u16) -> String {
    format!("app{n}@{}", address(n))
}

fn address(n: u16) -> Ipv4Addr {
    let [high, low] = n.to_be_bytes();
    Ipv4Addr::new(10, 21, high, low)
}

/// Nodes that live as long as the runtime, all on this host.
fn peers(host: &Host) -> Result<(Runtime, Server, Vec<Node>)> {
    // Threads inherit the network namespace of the thread that starts them.
    host.inside(|| {
        let runtime = Runtime::new()?;
        let (epmd, nodes) = runtime.block_on(async {
            let epmd = Server::bind(&["0.0.0.0:4369".parse()?])?;
            let mut nodes = Vec::new();
            for n in 1..=LIVE {
                let name: NodeName = peer(n).parse()?;
                let node = Node::builder(name).cookie(Cookie::new(COOKIE)?);
                let node = node.listen([IpAddr::from(address(n))], 0).start().await?;
                nodes.push(node);
            }
            anyhow::Ok((epmd, nodes))
        })?;
        Ok((runtime, epmd, nodes))
    })?
}

/// The agent's peak memory, from the moment when it has logged `settled` for all peers.
fn measure(host: &Host, name: &str, peers: std::ops::Range<u16>, settled: &str) -> Result<Memory> {
    let count = peers.len();
    let mut text = String::from("[engine]\nconnect_timeout = '500ms'\n");
    write!(text, "[topologies.many]\nstrategy = 'epmd'\nhosts = [")?;
    for n in peers {
        write!(text, "'{}', ", peer(n))?;
    }
    text.push_str("]\n");
    fs::write(host.dir().join("trunkline.toml"), text)?;
    let mut run = host.command(workspace::optimized());
    run.arg("run")
        .env("RELEASE_NODE", name)
        .env("RELEASE_COOKIE", COOKIE);
    let agent = Agent::of(host.start(run, &format!("{count}.log"))?);
    let said = || (agent.peers_with(settled) >= count).then_some(());
    if wait::within(PATIENCE, said).is_none() {
        panic!("{} of {count}", agent.peers_with(settled));
    }
    let mut most = Memory::default();
    for _ in 0..WATCHED.as_secs() {
        // Includes the cost of a Prometheus scrape.
        host.run("curl", &["-s", "localhost:4370/metrics"])?;
        most = most.peak(agent.memory()?);
        thread::sleep(Duration::from_secs(1));
    }
    Ok(most)
}
