//! Puts a further question to the members that have answered.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use trunkline::eval::{Route, routes};
use trunkline_node::RpcError;
use trunkline_proto::NodeName;

use super::cluster::{Cluster, Session};

const AT_ONCE: usize = 32;

/// Asks the members behind the sessions that are `wanted`, also those that can't evaluate Erlang.
pub(super) async fn ask_each<T>(
    cluster: &Cluster,
    sessions: &[Session],
    wanted: impl Fn(&Session) -> bool,
    question: impl for<'r> Fn(Route<'r>) -> BoxFuture<'r, T>,
) -> BTreeMap<NodeName, T> {
    let links = |node: &NodeName| Some(&cluster.members.get(node)?.facts.as_ref().ok()?.nodes);
    let mut asked = Vec::new();
    for (partition, session) in sessions.iter().enumerate() {
        let mut found = routes(&session.peer.node, usize::MAX, links);
        found.retain(|node, _| {
            cluster.members.get(node).is_some_and(|member| {
                let answers = matches!(member.facts, Ok(_) | Err(RpcError::NotSupported));
                answers && member.partition == partition && wanted(session)
            })
        });
        asked.extend(found.into_iter().map(|(node, hops)| (session, node, hops)));
    }
    let question = &question;
    let answers = stream::iter(asked).map(|(session, node, hops)| async move {
        let Session { me, peer } = session;
        let route = Route::new(me, &peer.node, peer.timeout).over(&hops);
        (node, question(route).await)
    });
    answers.buffer_unordered(AT_ONCE).collect().await
}
