//! Reads the topologies of a running node. The node runs one short program for it, and nothing
//! changes there.

use trunkline_cluster::eval::{Program, Route, millis};
use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};
use trunkline_proto::Reason;

use super::data::Data;
use super::note::Note;
use super::original::{Found, Original};
use crate::console::failure::Failure;
use crate::context::Context;
use crate::reach::peer::{Peer, PeerArgs};
use crate::runtime::block_on;

/// `doctor` runs it too.
pub(crate) static TOPOLOGIES: Program = Program::new(include_str!("node.erl"));

/// Connects to the node that `args` name and reads its topologies.
pub(super) fn read(args: &PeerArgs, cx: &Context) -> Result<Found, Failure> {
    block_on(async {
        let peer = Peer::find(args, cx).await?;
        let cookies = peer.cookies()?;
        let asked = peer
            .under_free_name(async |name| {
                let me = peer.connect(name, cookies).await?;
                Ok::<_, Reason>(match ask(&me, &peer).await {
                    Ok(answer) => Ok(answer),
                    Err(why) => Err(peer.did_not_run(&me, &without_terms(why)).await),
                })
            })
            .await;
        let answer = asked.map_err(|why| peer.unreachable(&why))??;
        Ok(found(&answer, peer.node.to_string()))
    })
}

/// The value of the program in `node.erl`.
async fn ask(me: &Node, peer: &Peer) -> Result<Term, RpcError> {
    // The rest is for the way there and back.
    let variables = [
        ("Limit", millis(peer.timeout / 3 * 2)),
        ("Most", u32::MAX.into()),
    ];
    let route = Route::new(me, &peer.node, peer.timeout);
    TOPOLOGIES.run(route, &variables).await
}

/// An error without the terms of the node, which may hold a secret.
fn without_terms(why: RpcError) -> RpcError {
    match why {
        RpcError::Throw(_) | RpcError::Exit(_) | RpcError::Error { .. } => {
            RpcError::Exit(Term::atom("an_error_in_erl_eval"))
        }
        other => other,
    }
}

/// What is in `{Answers, Environment}`.
fn found(answer: &Term, source: String) -> Found {
    let (answers, environment) = match answer.as_tuple() {
        Some([answers, environment]) => (answers.as_list().unwrap_or_default(), environment),
        _ => (&[][..], answer),
    };
    let mut found = Found::new(source);
    for answer in answers.iter().filter_map(Term::as_tuple) {
        match answer {
            [kind, silent] if silent.is_atom("silent") => found.notes.push(busy(kind)),
            [kind, options] if kind.is_atom("dns_cluster") => {
                found.add(Original::dns_cluster(&Data::from(options)));
            }
            [_, topologies] => found.add_all(&Data::from(topologies)),
            _ => {}
        }
    }
    found.add_idle(&Data::from(environment));
    found
}

fn busy(kind: &Term) -> Note {
    let who = match kind.is_atom("dns_cluster") {
        true => "DNSCluster",
        false => "a Cluster.Supervisor",
    };
    Note::new(
        format!("{who} did not answer in time, so its topologies are missing"),
        "retry with a longer --timeout",
    )
}
