//! The `Node` of Rust programs.

use std::fmt::{Debug, Display};
use std::future::Ready;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use trunkline::cluster::Cluster;
use trunkline::{Error, HasCookie, NoCookie, Node, NodeBuilder, Restart, Subscription, Topology};
use trunkline_etf::{Atom, Pid, Term};
use trunkline_node::global::{Global, GlobalError};
use trunkline_node::pg::{Pg, PgError};
use trunkline_node::{Dest, NodeEvents, Process, Resolve, Shutdown, StartError};
use trunkline_proto::{Cookie, NameError, NodeName, Reason};
use trunkline_tls::Tls;

use super::server::Adder;
use crate::future;

implements!(NodeBuilder<Cookie>: Clone + Debug + Send + Sync);
const _: fn(NodeBuilder<Cookie>, &'static str) -> NodeBuilder<Cookie> = NodeBuilder::cookie;
const _: fn(NodeBuilder<Cookie>) -> NodeBuilder<Cookie> = NodeBuilder::hidden;
const _: fn(NodeBuilder<Cookie>, Vec<IpAddr>) -> NodeBuilder<Cookie> = NodeBuilder::listen;
const _: fn(NodeBuilder<Cookie>, u16) -> NodeBuilder<Cookie> = NodeBuilder::port;
const _: fn(NodeBuilder<Cookie>, u16) -> NodeBuilder<Cookie> = NodeBuilder::epmd_port;
const _: fn(NodeBuilder<Cookie>, bool) -> NodeBuilder<Cookie> = NodeBuilder::start_epmd;
const _: fn(NodeBuilder<Cookie>, u16) -> NodeBuilder<Cookie> = NodeBuilder::without_epmd;
const _: fn(NodeBuilder<Cookie>, Tls) -> NodeBuilder<Cookie> = NodeBuilder::tls;
const _: fn(NodeBuilder<Cookie>, Arc<dyn Resolve>) -> NodeBuilder<Cookie> = NodeBuilder::resolver;
const _: fn(NodeBuilder<Cookie>, bool) -> NodeBuilder<Cookie> = NodeBuilder::atom_cache;
const _: fn(NodeBuilder<Cookie>, Duration) -> NodeBuilder<Cookie> = NodeBuilder::tick_time;
const _: fn(NodeBuilder<Cookie>, Duration) -> NodeBuilder<Cookie> = NodeBuilder::connect_timeout;
const _: fn(NodeBuilder<Cookie>) -> Pin<Box<dyn Future<Output = Result<Node, Error>> + Send>> =
    NodeBuilder::start;
const _: fn(NodeBuilder<NoCookie>, String) -> NodeBuilder<Cookie> = NodeBuilder::cookie;

implements!(NoCookie: Clone + Copy + Debug + Send + Sync);

implements!(Cookie: HasCookie);

implements!(Node: Clone + Debug + Send + Sync);
const _: fn(&Node, Dest<'static>, u32, Duration) = |this, to, request, limit| {
    future::<Result<String, Error>>(Node::call(this, to, request, limit))
};
const _: fn(&Node, Dest<'static>, u32) =
    |this, to, request| future::<Result<(), Error>>(Node::cast(this, to, request));
const _: fn(&Node, Dest<'static>, u32) =
    |this, to, message| future::<Result<(), Error>>(Node::send(this, to, message));
const _: fn(&Node, &NodeName, &str, &str, u32, Duration) =
    |this, node, module, function, args, limit| {
        future::<Result<String, Error>>(Node::erpc(this, node, module, function, args, limit))
    };
const _: fn(&Node, &str, &str, fn(String) -> Ready<u32>) = Node::export;
const _: fn(&Node, Topology) =
    |this, topology| future::<Result<(), Error>>(Node::join(this, topology));
const _: fn(&Node) -> Option<&Cluster> = Node::cluster;
const _: fn(&Node, &NodeName) = |this, node| future::<Result<(), Error>>(Node::connect(this, node));
const _: fn(&Node) -> Vec<NodeName> = Node::list;
const _: fn(&Node) -> NodeEvents = Node::monitor_nodes;
const _: fn(&Node, usize, Duration) = |this, count, limit| {
    future::<Result<Vec<NodeName>, Error>>(Node::wait_for_nodes(this, count, limit))
};
const _: fn(&Node) = |this| future::<Result<(), Error>>(Node::run(this));
const _: fn(&Node, Duration) = |this, limit| future::<Shutdown>(Node::shutdown(this, limit));
const _: fn(&'static str) -> NodeBuilder = Node::builder;
const _: fn(&Node) -> &NodeName = Node::name;
const _: fn(&Node, fn(Process) -> Ready<Term>) -> Pid = Node::spawn;
const _: fn(&Node) -> Process = Node::process;
const _: fn(&Node, &str) -> Pg = Node::pg;
const _: fn(&Node) -> Global = Node::global;
const _: fn(&Node) -> &trunkline_node::Node = Node::core;
const _: fn(&Node, &str, &str) = |this, pubsub, topic| {
    future::<Result<Subscription<String>, Error>>(Node::subscribe(this, pubsub, topic))
};
const _: fn(&Node, &str, &str, u32) = |this, pubsub, topic, message| {
    future::<Result<(), Error>>(Node::broadcast(this, pubsub, topic, message))
};
const _: fn(&Node, &str, Adder) =
    |this, name, server| future::<Result<Pid, Error>>(Node::start_server(this, name, server));
const _: fn(&Node, &str, Restart, fn() -> Adder) = |this, name, restart, new| {
    future::<Result<Pid, Error>>(Node::supervise(this, name, restart, new))
};

implements!(Topology: Clone + Debug + Send + Sync);
const _: fn(&str) -> Topology = Topology::new;
const _: fn(&str) -> Topology = Topology::dns;
const _: fn(Vec<&'static str>) -> Topology = Topology::nodes;
const _: fn(Topology, &str, u32) -> Topology = Topology::option;

implements!(Subscription<String>: Debug + Send + Sync);
const _: fn(&mut Subscription<String>) =
    |this| future::<Option<Result<String, Error>>>(Subscription::next(this));

implements!(Error: Debug + Display + From<GlobalError> + From<NameError> + From<PgError>
    + From<StartError> + Send + Sync + std::error::Error);
variants! { Error {
    Invalid(String),
    Start(StartError),
    Pg(PgError),
    Global(GlobalError),
    NodeDown(NodeName),
    NoProcess(String),
    NameTaken(Atom),
    Exit(Term),
    Throw(Term),
    Refused(String),
    Encode(String),
    Decode(String),
    TooManyRestarts(Atom),
} }
reads! { Error::Connect { node: NodeName, reason: Box<Reason> } }
reads! { Error::TooFewNodes { connected: usize, wanted: usize, causes: Vec<String> } }
reads! { Error::Exception { reason: Term, stack: Term } }
