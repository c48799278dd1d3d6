//! The parts that the agent is built from. A program that is a node needs only
//! [`Node`](crate::Node).
//!
//! A [`Member`] is a node of the cluster: an [`Attached`] BEAM node that we did not start, or a
//! [`RustNode`] of this program. [`Cluster::start`] gives it sources, which find peers, and the
//! engine of `trunkline-reconcile`, which decides which nodes should be connected. The cluster
//! keeps the member connected until it is stopped.
//!
//! `trunkline-discovery` builds the sources. `trunkline-node`, here `core_node`, is the node
//! underneath: it works with plain terms and finds no peers.
//!
//! Two Rust nodes that know each other's names and stay connected:
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! use std::net::Ipv4Addr;
//! use std::time::Duration;
//!
//! use trunkline::low_level::{Cluster, ClusterConfig, RustNode, build_cx};
//! use trunkline_discovery::{Env, strategies};
//! use trunkline_node::{Node, epmd::server::Server, probe::ProbeConfig};
//! use trunkline_proto::{Cookie, NodeName};
//!
//! // A port mapper of our own; without `epmd_port` the nodes use that of the host.
//! let epmd = Server::bind(&["127.0.0.1:0".parse()?])?;
//! let start = async |name: &str| -> Result<_, Box<dyn std::error::Error>> {
//!     let (me, cookie): (NodeName, _) = (name.parse()?, Cookie::new("secret")?);
//!     let node = Node::builder(me.clone()).cookie(cookie.clone()).epmd_port(epmd.port());
//!     let node = node.listen([Ipv4Addr::LOCALHOST.into()], 0).start().await?;
//!     // How peers are probed before they are dialled, and under which name.
//!     let probing = ProbeConfig {
//!         cookie: Some(cookie),
//!         epmd_port: epmd.port(),
//!         ..ProbeConfig::new(format!("probe-{name}").parse()?)
//!     };
//!     let options = "strategy = 'epmd'\nhosts = ['one@127.0.0.1', 'two@127.0.0.1']";
//!     let topology = strategies::build("ours", &options.parse()?, &build_cx(Env::from_process()))?;
//!     let (member, events) = RustNode::new(node.clone(), probing);
//!     let cluster = Cluster::start(me, member, events, ClusterConfig::new(vec![topology]));
//!     Ok((node, cluster))
//! };
//! let (node, one) = start("one@127.0.0.1").await?;
//! let (_, two) = start("two@127.0.0.1").await?;
//! while one.status().engine.connected() < 1 {
//!     tokio::time::sleep(Duration::from_millis(10)).await;
//! }
//! assert_eq!(node.connected(), ["two@127.0.0.1".parse()?]);
//! one.shutdown().await;
//! two.shutdown().await;
//! # Ok(())
//! # }
//! ```

pub use trunkline_node as core_node;

#[doc(inline)]
pub use crate::attached::{
    AttachConfig, AttachError, Attached, Neighbours, NodeEnvironment, ReadCookie, Sample, Sampler,
    membership,
};
#[doc(inline)]
pub use crate::{
    cluster::change::Change,
    cluster::epmd::{Epmd, build_cx},
    cluster::{Cluster, ClusterConfig, ClusterEvent, ClusterStatus, Paused},
    member::{Joins, Member, MemberError, MemberEvent, MemberEvents},
    rust_node::RustNode,
};
