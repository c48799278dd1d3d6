//! `trunkline`

mod attached;
mod calls;
mod driver;
mod elixir;
mod guide;
mod low_level;
mod node;
mod reexports;
mod server;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::mpsc::unbounded_channel;
use trunkline::{Cluster, ClusterConfig, Member, MemberError, MemberEvent, RustNode, build_cx};
use trunkline_discovery::{Env, strategies, strategies::Topology};
use trunkline_node::{Node, epmd::server::Server, probe::ProbeConfig};
use trunkline_proto::{Cookie, NodeName};
use trunkline_reconcile::{Attempt, Dial, Proof};

/// A member of the program's own, which connects to every peer that it is told.
#[derive(Debug)]
struct Willing;

impl Member for Willing {
    fn connect(&self, _: Dial, _: Proof) -> BoxFuture<'_, Attempt> {
        Box::pin(async { Ok(()).into() })
    }
    fn look(&self, _: Dial) -> BoxFuture<'_, Attempt> {
        Box::pin(async { Ok(()).into() })
    }
    fn links(&self) -> BoxFuture<'_, Result<BTreeSet<NodeName>, MemberError>> {
        Box::pin(async { Ok(BTreeSet::new()) })
    }
    fn leave(&self) -> BoxFuture<'_, Result<(), MemberError>> {
        Box::pin(async { Ok(()) })
    }
    fn ask_leave(&self, _: NodeName) -> BoxFuture<'_, Result<(), MemberError>> {
        Box::pin(async { Ok(()) })
    }
    fn disconnect(&self, _: NodeName) -> BoxFuture<'_, Result<(), MemberError>> {
        Box::pin(async { Err(MemberError::Detached) })
    }
    fn find_agents(&self, _: Vec<NodeName>) -> BoxFuture<'_, BTreeMap<NodeName, bool>> {
        Box::pin(async { BTreeMap::new() })
    }
}

fn topology() -> Topology {
    let options = "strategy = 'epmd'\nhosts = ['one@127.0.0.1', 'two@127.0.0.1']";
    strategies::build(
        "ours",
        &options.parse().unwrap(),
        &build_cx(Env::from_iter([("LANG", "C")])),
    )
    .unwrap()
}

async fn connected(cluster: &Cluster, peers: usize) {
    let connected = async {
        while cluster.status().engine.connected() < peers {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), connected)
        .await
        .unwrap();
}

#[tokio::test]
async fn two_rust_nodes_find_each_other() {
    let epmd = Server::bind(&["127.0.0.1:0".parse().unwrap()]).unwrap();
    let start = async |name: &str| {
        let (me, cookie): (NodeName, _) = (name.parse().unwrap(), Cookie::new("secret").unwrap());
        let node = Node::builder(me.clone())
            .cookie(cookie.clone())
            .epmd_port(epmd.port());
        let node = node
            .listen([Ipv4Addr::LOCALHOST.into()], 0)
            .start()
            .await
            .unwrap();
        let probing = ProbeConfig {
            cookie: Some(cookie),
            epmd_port: epmd.port(),
            ..ProbeConfig::new(format!("probe-{name}").parse().unwrap())
        };
        let (member, events) = RustNode::new(node.clone(), probing);
        let config = ClusterConfig::new(vec![topology()]);
        (node, Cluster::start(me, member, events, config))
    };
    let ((node, one), (_, two)) = (start("one@127.0.0.1").await, start("two@127.0.0.1").await);
    connected(&one, 1).await;
    assert_eq!(node.connected(), ["two@127.0.0.1".parse().unwrap()]);
    one.shutdown().await;
    two.shutdown().await;
}

#[tokio::test]
async fn a_member_of_the_program_is_steered() {
    let me: NodeName = "one@127.0.0.1".parse().unwrap();
    let (sender, events) = unbounded_channel();
    sender
        .send(MemberEvent::Attached { node: me.clone() })
        .unwrap();
    let cluster = Cluster::start(me, Willing, events, ClusterConfig::new(vec![topology()]));
    connected(&cluster, 1).await;
    cluster.shutdown().await;
}
