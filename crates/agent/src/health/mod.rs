//! How the node and its links are doing. For Trunkline's own crates: the JSON is stable, these types are not.

mod alarms;
mod status;

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub(crate) use self::alarms::Alarms;
pub use self::status::{ActiveAlarm, Health, Loss};
use crate::live_status::LiveStatus;
use crate::own_node::OwnNode;

/// Starts the tasks that watch the node. They end at `stop`.
pub(crate) fn start(
    status: &Arc<LiveStatus>,
    node: &OwnNode,
    tasks: &mut JoinSet<()>,
    stop: &CancellationToken,
) {
    let mut spawn = |task: BoxFuture<'static, ()>| {
        tasks.spawn(stop.clone().run_until_cancelled_owned(task).map(drop));
    };
    // Each task: spawn(module::watch(Arc::clone(status), node.sampler()).boxed());
    let _ = (status, node, &mut spawn);
}
