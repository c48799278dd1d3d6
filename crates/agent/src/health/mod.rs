//! How the node and its links are doing. For Trunkline's own crates: the JSON is stable, these types are not.

mod alarms;
mod bad_links;
pub mod certificates;
pub mod figures;
mod link_ages;
pub mod mnesia;
mod questions;
mod readings;
mod silence;
mod status;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use trunkline_node::Tls;
use trunkline_proto::NodeName;

pub(crate) use self::alarms::{Alarms, CODES, NODE_SILENT};
pub(crate) use self::readings::LatestLinks;
pub(crate) use self::silence::Silence;
pub use self::status::{ActiveAlarm, CertificateEnds, CookieChange, Health, Loss};
use crate::live_status::LiveStatus;
use crate::own_node::OwnNode;

/// The limit of a request to the own node. The end of the connection ends it sooner. With a short limit, requests would pile up in a
/// frozen node.
const UNTIL_ANSWERED: Duration = Duration::from_secs(24 * 60 * 60);

/// Starts the tasks that watch the node. They end at `stop`.
pub(crate) fn start(
    status: &Arc<LiveStatus>,
    node: &OwnNode,
    name: &NodeName,
    tls: Option<Tls>,
    tasks: &mut JoinSet<()>,
    stop: &CancellationToken,
) {
    let mut spawn = |task: BoxFuture<'static, ()>| {
        tasks.spawn(stop.clone().run_until_cancelled_owned(task).map(drop));
    };
    spawn(readings::watch(Arc::clone(status), node.sampler()).boxed());
    // A member runs in this process, so it can't be silent while the agent runs.
    if let OwnNode::Attached(_) = node {
        spawn(link_ages::watch(status.cluster.clone(), node.sampler()).boxed());
        spawn(silence::watch(Arc::clone(status), node.sampler()).boxed());
        spawn(mnesia::watch(Arc::clone(status), node.sampler(), name.clone()).boxed());
    }
    if let Some(tls) = tls {
        spawn(certificates::watch(Arc::clone(status), node.sampler(), name.clone(), tls).boxed());
    }
}
