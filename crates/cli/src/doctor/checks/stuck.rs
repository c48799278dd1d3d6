//! Whether the program or a singleton of a Rust member is stuck. Its node still answers, and has
//! logged the same words.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use trunkline::eval::Route;
use trunkline_etf::Term;
use trunkline_node::RpcError;
use trunkline_proto::NodeName;

use super::members::MEMBERS;
use crate::console::output::visible;
use crate::doctor::cluster::AT_ONCE;
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;

/// At most this many singletons of one node get a line.
const LINES: usize = 10;

pub(super) async fn check(exam: &Examination) -> Vec<Finding> {
    let cluster = &exam.cluster;
    let rust = cluster.members.iter().filter(|(_, it)| it.is_rust());
    let answers = stream::iter(rust).map(|(node, _)| async move {
        let ask = async |route: Route<'_>| route.call("trunkline", "stuck", vec![]).await;
        findings(node, cluster.ask(node, Duration::ZERO, ask).await)
    });
    answers.buffered(AT_ONCE).concat().await
}

fn findings(node: &NodeName, answer: Result<Term, RpcError>) -> Vec<Finding> {
    let text = |term: &Term| Some(visible(&String::from_utf8_lossy(term.as_binary()?)));
    let finding = |row: &Term| match row.as_tuple()? {
        [what, fix] => Some(MEMBERS.fail("stuck", format!("{node}: {}", text(what)?), text(fix)?)),
        _ => None,
    };
    match answer {
        Ok(rows) => {
            let rows = rows.as_list().unwrap_or_default().iter();
            rows.filter_map(finding).take(LINES).collect()
        }
        // An older node lacks the function.
        Err(RpcError::Error { .. } | RpcError::NotSupported) => Vec::new(),
        Err(why) => vec![MEMBERS.warn(
            "not_checked",
            format!("cannot ask {node} whether its program is stuck: {why}"),
            "run doctor again when it answers",
        )],
    }
}
