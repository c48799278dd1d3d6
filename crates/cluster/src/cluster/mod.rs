//! Keeps a member connected: its sources, the engine, and the task that drives them.

mod bursts;
pub(crate) mod change;
mod driver;
pub(crate) mod epmd;
mod event;
mod handle;
mod images;
mod new_app;
mod plan_questions;
pub(crate) mod planned;
mod shared;
mod sharing;
mod sources;
mod work;

pub use event::{ClusterEvent, cure_for_agent, cure_for_local_node, cure_for_refused_cookie};
pub use handle::{Cluster, ClusterConfig, ClusterStatus, Paused};
