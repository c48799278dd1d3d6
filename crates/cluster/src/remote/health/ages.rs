//! Notes in a node when its links were made. Neither OTP nor the kernel records that.
//!
//! ```erlang
//! application:set_env(trunkline, link_times, [{Controller, MonotonicMilliseconds}])
//! ```
//!
//! The note outlives the agent, and every [`Reading`](super::Reading) of the node finds it.

use std::collections::BTreeMap;
use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::RpcError;
use trunkline_proto::NodeName;

use crate::remote::eval::{Program, Route, node_atom};

static AGES: Program = Program::new(include_str!("ages.erl"));

/// Notes these ages of links in the last node of `route`. Its other links keep their notes.
///
/// # Errors
///
/// The node is silent, or can't evaluate Erlang.
pub async fn note_ages(
    route: Route<'_>,
    ages: &BTreeMap<NodeName, Duration>,
) -> Result<(), RpcError> {
    let ages = ages.iter().map(|(peer, age)| {
        let ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        Term::tuple([node_atom(peer), ms.into()])
    });
    let variables = [("Ages", Term::list(ages))];
    AGES.run(route, &variables).await.map(drop)
}
