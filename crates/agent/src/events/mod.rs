//! What happened: each agent records it, and one reader merges and folds the records of all.
//! For Trunkline's own crates: the file and the JSON are stable, these types are not.
//!
//! | file | what it does |
//! |---|---|
//! | `record` | one event, as the file and other agents see it |
//! | `recorder` | makes records of what the node and the agent report |
//! | `store` | the records in memory, for the page, the status and other agents |
//! | `file` | keeps them across restarts |
//! | `exchange` | the request for records and its answer, at both ends |
//! | `merge` | asks all agents, and corrects their clocks |
//! | `fold` | turns records into incidents |

mod exchange;
mod file;
mod fold;
mod merge;
mod record;
mod recorder;
mod store;

use std::sync::Arc;
use std::time::SystemTime;

use axum::Router;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use trunkline_discovery::Env;

pub(crate) use self::exchange::answer;
pub use self::exchange::{Reply, Unasked, ask};
pub use self::file::{without_our_state_folder, xdg_state_folder};
pub use self::fold::{Deploys, Event, Incident};
pub use self::merge::Merged;
pub(crate) use self::store::Store;
use crate::live_status::LiveStatus;
use crate::own_node::OwnNode;
use crate::status::millis;

/// Records events until `stop`, and answers other agents. Returns the route for the unix socket.
pub(crate) fn start(
    status: &Arc<LiveStatus>,
    node: &OwnNode,
    env: &Env,
    tasks: &mut JoinSet<()>,
    stop: &CancellationToken,
) -> Router {
    let path = file::path(env, &status.node, status.epmd_port);
    let writer = file::Writer::start(path, status.events.clone());
    let recorder = recorder::Recorder::new(Arc::clone(status), node.sampler(), writer);
    tasks.spawn(recorder.run(stop.clone()));
    exchange::serve(status, node, tasks, stop)
}

/// Unix time in milliseconds.
pub fn now_ms() -> u64 {
    millis(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}
