//! `trunkline-node`

mod builder;
mod connections;
mod epmd;
mod groups;
mod probe;
mod process;
mod receiving;
mod reexports;

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use trunkline_etf::{Term, atom, term};
use trunkline_node::epmd::server::Server;
use trunkline_node::probe::{Depth, ProbeConfig, probe};
use trunkline_node::{ExitReason, Message, Node, NodeEvent, NodeType, Resolve, Target};
use trunkline_proto::Cookie;

const LIMIT: Duration = Duration::from_secs(20);

/// A reason to end of the program's own.
struct Enough;

impl ExitReason for Enough {
    fn into_reason(self) -> Term {
        Term::atom("enough")
    }
}

/// A resolver of the program's own: every host is this one.
#[derive(Debug)]
struct Loopback;

impl Resolve for Loopback {
    fn resolve<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async { Ok(vec![Ipv4Addr::LOCALHOST.into()]) })
    }
}

/// A node on loopback that registers with `epmd`.
async fn start(name: &str, epmd: &Server) -> Node {
    let node = Node::builder(name.parse().unwrap()).cookie(Cookie::new("secret").unwrap());
    let node = node.listen([Ipv4Addr::LOCALHOST.into()], 0);
    node.epmd_port(epmd.port()).start().await.unwrap()
}

#[tokio::test]
async fn two_nodes_call_each_other() {
    let epmd = Server::bind(&["127.0.0.1:0".parse().unwrap()]).unwrap();
    let (one, two) = (
        start("one@127.0.0.1", &epmd).await,
        start("two@127.0.0.1", &epmd).await,
    );
    let doubles = two.spawn(async |mut process| {
        while let Some(Message::Term(call)) = process.recv().await {
            let Some([_, from, number]) = call.as_tuple() else {
                break;
            };
            let double = number.as_i64().unwrap_or(0) * 2;
            process.reply(from, double).await.unwrap();
        }
        Enough
    });
    assert!(two.register(&atom!("doubles"), &doubles));

    let mut events = one.monitor_nodes_of(NodeType::All);
    one.connect(&Target::new(two.name().clone())).await.unwrap();
    let up = events.next().await.unwrap();
    assert!(matches!(&up, NodeEvent::Up { peer, .. } if peer == two.name()));
    let by_name = (atom!("doubles"), two.name());
    assert_eq!(
        one.call(by_name.clone(), term!(21), LIMIT).await.unwrap(),
        term!(42)
    );

    let mut watcher = one.process();
    let monitor = watcher.monitor(by_name);
    watcher.send(&doubles, term!(stop)).await.unwrap();
    let down = watcher.recv_timeout(LIMIT).await.unwrap();
    assert!(matches!(
        down,
        Message::Down { reference, reason, .. } if reference == monitor && reason.is_atom("enough")
    ));
    assert!(one.shutdown(LIMIT).await.is_clean());
    two.shutdown(LIMIT).await;
}

#[tokio::test]
async fn a_probe_shakes_hands() {
    let epmd = Server::bind(&["127.0.0.1:0".parse().unwrap()]).unwrap();
    let node = start("probed@node.example", &epmd).await;
    let config = ProbeConfig {
        cookie: Some(Cookie::new("secret").unwrap()),
        depth: Depth::Handshake,
        epmd_port: epmd.port(),
        resolver: Arc::new(Loopback),
        ..ProbeConfig::new("probe@node.example".parse().unwrap())
    };
    let found = probe(&config, &node.name().clone().into())
        .await
        .result
        .unwrap();
    assert_eq!(found.port, node.port());
    assert_eq!(found.greeting.unwrap().name, *node.name());
    node.shutdown(LIMIT).await;
}
