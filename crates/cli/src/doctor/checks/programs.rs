//! What each member reports about its own program: Rust code that is stuck, or an Elixir singleton
//! that fails. Its node still answers, and has logged the same words.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use trunkline_cluster::eval::Route;
use trunkline_etf::Term;
use trunkline_node::RpcError;
use trunkline_proto::NodeName;

use super::members::MEMBERS;
use crate::console::output::visible;
use crate::doctor::cluster::AT_ONCE;
use crate::doctor::examination::Examination;
use crate::doctor::finding::Finding;
use crate::doctor::member::{Kind, Member};

/// At most this many singletons of one node get a line.
const LINES: usize = 10;

/// A function that waits for no process, and returns a list of `{What, Fix}`.
struct Question {
    module: &'static str,
    function: &'static str,
    code: &'static str,
    whether: &'static str,
}

const STUCK: Question = Question {
    module: "trunkline",
    function: "stuck",
    code: "stuck",
    whether: "its program is stuck",
};

const SINGLETON_FAILS: Question = Question {
    module: "Elixir.Trunkline.Singleton.Alarm",
    function: "all",
    code: "singleton_fails",
    whether: "a singleton fails",
};

pub(super) async fn check(exam: &Examination) -> Vec<Finding> {
    let cluster = &exam.cluster;
    let members = cluster.members.iter();
    let asked = members.filter_map(|(node, it)| Some((node, question(it)?)));
    let answers = stream::iter(asked).map(|(node, it)| async move {
        let ask = async |route: Route<'_>| route.call(it.module, it.function, vec![]).await;
        findings(node, it, cluster.ask(node, Duration::ZERO, ask).await)
    });
    answers.buffered(AT_ONCE).concat().await
}

/// A call of a module that isn't loaded would wait for the node's code server.
fn question(member: &Member) -> Option<&'static Question> {
    match &member.kind {
        Kind::Rust(_) => Some(&STUCK),
        Kind::Beam(it) if it.has_singleton_alarms && !it.is_stopping => Some(&SINGLETON_FAILS),
        _ => None,
    }
}

fn findings(node: &NodeName, asked: &Question, answer: Result<Term, RpcError>) -> Vec<Finding> {
    let text = |term: &Term| Some(visible(&String::from_utf8_lossy(term.as_binary()?)));
    let finding = |row: &Term| match row.as_tuple()? {
        [what, fix] => {
            Some(MEMBERS.fail(asked.code, format!("{node}: {}", text(what)?), text(fix)?))
        }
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
            format!("cannot ask {node} whether {}: {why}", asked.whether),
            "run doctor again when it answers",
        )],
    }
}
