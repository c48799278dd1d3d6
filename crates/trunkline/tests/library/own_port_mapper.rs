//! The warnings of the port mapper inside a program.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use trunkline::Node;
use trunkline_node::epmd::client::{self, Held};
use trunkline_proto::epmd::{NodeType, Registration};

use crate::logs::Logs;

const LIMIT: Duration = Duration::from_secs(60);

/// A free port among the 1,000 from `first`. They are below the ephemeral ports, so that no other
/// test gets one while it is free.
pub(crate) fn free_port(first: u16) -> u16 {
    let own = first + u16::try_from(std::process::id() % 900).unwrap();
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).is_ok();
    (own..first + 1000).find(is_free).unwrap()
}

async fn start(name: &str, port: u16) -> Node {
    let node = Node::builder(format!("{name}@127.0.0.1")).cookie("secret");
    node.epmd_port(port).start().await.unwrap()
}

async fn register(name: &str, port: u16) -> Held {
    let node = Registration::new(name, 9, NodeType::VISIBLE);
    let held = client::register((Ipv4Addr::LOCALHOST, port).into(), node, LIMIT);
    held.await.unwrap()
}

#[tokio::test]
async fn nodes_of_other_programs_are_named_once_and_at_the_stop() {
    let logs = Logs::start();
    let port = free_port(12_000);
    let (owner, _second) = (start("owner", port).await, start("second", port).await);
    let mut held = Vec::new();
    for name in ["rem-1a2b-shop", "rpc-1a2b-shop", "shop"] {
        held.push(register(name, port).await);
    }
    let first = logs.wait_for("the node shop has registered").await;
    assert!(first.contains("epmd -daemon"), "{first}");
    held.push(register("billing", port).await);
    logs.wait_for("the node billing has registered").await;
    let here = format!("inside this program · port {port} ");
    assert_eq!(logs.with(&here).len(), 2, "{:?}", logs.with(&here));

    owner.shutdown(LIMIT).await;
    let at_stop = format!("other nodes use it: billing, shop · port {port} ");
    assert_eq!(logs.with(&at_stop).len(), 1, "{:?}", logs.with("epmd"));
    drop(owner);
    assert_eq!(logs.with(&at_stop).len(), 1);
}

#[tokio::test]
async fn warnings_name_at_most_20_nodes_also_when_the_node_is_dropped() {
    let logs = Logs::start();
    let port = free_port(13_000);
    let owner = start("owner", port).await;
    let mut held = Vec::new();
    for number in 10..35 {
        held.push(register(&format!("many{number}"), port).await);
    }
    logs.wait_for("the node many29 has registered").await;
    assert_eq!(logs.with("the node many").len(), 20);
    drop(owner);
    assert_eq!(logs.with("many28, many29 and 5 more").len(), 1);
}

#[tokio::test]
async fn program_that_is_alone_on_its_host_stops_without_a_warning() {
    let logs = Logs::start();
    let port = free_port(14_000);
    let (owner, second) = (start("owner", port).await, start("second", port).await);
    drop(second);
    drop(owner);
    assert_eq!(logs.with("inside this program"), [""; 0]);
}
