//! The verbs that act on a running node, against real nodes.

mod membership;
mod rpc;
mod rpc_connection;
mod via;
mod wait;

use std::time::Duration;

const COOKIE: &str = "verbs-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(120);
