//! `trunkline nodes`: lists the connections of a node, or with `--matrix` those of the whole cluster.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::process::ExitCode;

use serde::Serialize;
use trunkline_etf::{Atom, Term};
use trunkline_node::{Node, RpcError};
use trunkline_proto::{Cookie, NodeName, Reason};

use crate::context::Context;
use crate::failure::Failure;
use crate::matrix::Matrix;
use crate::output::{self, JsonFlag, SyntaxFlag};
use crate::peer::{Peer, PeerArgs};
use crate::runtime::block_on;

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    peer: PeerArgs,
    /// Show who sees whom, and the missing edges
    #[arg(long)]
    matrix: bool,
    #[command(flatten)]
    output: JsonFlag,
    #[command(flatten)]
    syntax: SyntaxFlag,
}

/// The output of `--json`.
#[derive(Serialize)]
struct Out {
    node: String,
    visible: Vec<String>,
    hidden: Vec<String>,
}

pub(crate) fn run(args: Args, cx: &Context) -> Result<ExitCode, Failure> {
    block_on(async {
        let peer = Peer::find(&args.peer, cx).await?;
        let secret_cookie = peer.cookie()?;
        let asked = peer
            .under_free_name(async |me| {
                let connection = Connection::connect(me, &peer, secret_cookie.clone()).await?;
                Ok(if args.matrix {
                    connection.matrix().await.map(Answer::Matrix)
                } else {
                    connection.visible_and_hidden().await.map(Answer::Nodes)
                })
            })
            .await;
        let answer = asked.map_err(|why| peer.unreachable(&why))?;
        let answer = answer.map_err(|why| peer.unanswered(&why))?;
        print(&answer, args.output, args.syntax)?;
        output::done()
    })
}

enum Answer {
    Nodes(Out),
    Matrix(Matrix),
}

fn print(answer: &Answer, flag: JsonFlag, syntax: SyntaxFlag) -> Result<(), Failure> {
    match (answer, flag.json) {
        (Answer::Nodes(out), true) => output::json(out),
        (Answer::Nodes(out), false) => output::text(&text(out, syntax)),
        (Answer::Matrix(matrix), true) => output::json(matrix),
        (Answer::Matrix(matrix), false) => output::text(&matrix.text(|name| syntax.node(name))),
    }
}

fn text(out: &Out, syntax: SyntaxFlag) -> String {
    let mut text = format!("{}\n", syntax.node(&out.node));
    for (kind, nodes) in [("visible", &out.visible), ("hidden", &out.hidden)] {
        for node in nodes {
            text.push_str(&format!("  {kind}  {}\n", syntax.node(node)));
        }
    }
    if out.visible.is_empty() && out.hidden.is_empty() {
        text.push_str("  no connections\n");
    }
    text
}

/// A hidden node of this command, connected to the peer.
struct Connection<'a> {
    me: Node,
    peer: &'a Peer,
}

impl<'a> Connection<'a> {
    async fn connect(name: NodeName, peer: &'a Peer, cookie: Cookie) -> Result<Self, Reason> {
        let me = peer.connect(name, cookie).await?;
        Ok(Self { me, peer })
    }

    async fn visible_and_hidden(&self) -> Result<Out, RpcError> {
        let path = [self.peer.node.clone()];
        let (visible, hidden) =
            tokio::join!(self.nodes(&path, "visible"), self.nodes(&path, "hidden"));
        let names = |nodes: BTreeSet<NodeName>| nodes.iter().map(ToString::to_string).collect();
        let mut hidden = hidden?;
        // The node of this command ends before the user reads the list.
        hidden.remove(self.me.name());
        Ok(Out {
            node: self.peer.node.to_string(),
            visible: names(visible?),
            hidden: names(hidden),
        })
    }

    /// The connections of all nodes in the cluster. Each call goes from node to node over existing links, because a call to an
    /// unconnected node would make the BEAM dial it.
    async fn matrix(&self) -> Result<Matrix, RpcError> {
        let start = vec![self.peer.node.clone()];
        let first = self.nodes(&start, "visible").await?;
        let mut views = BTreeMap::from([(self.peer.node.clone(), Some(first.clone()))]);
        let mut next = VecDeque::from(paths(&start, &first));
        while !next.is_empty() {
            let mut round = Vec::new();
            for path in next.drain(..) {
                let Some(node) = path.last() else { continue };
                if !views.contains_key(node) {
                    views.insert(node.clone(), None);
                    round.push(path);
                }
            }
            let asked = round.iter().map(|path| self.nodes(path, "visible"));
            let answers = futures_util::future::join_all(asked).await;
            for (path, answer) in round.iter().zip(answers) {
                let (Some(node), Ok(seen)) = (path.last(), answer) else {
                    continue;
                };
                next.extend(paths(path, &seen));
                views.insert(node.clone(), Some(seen));
            }
        }
        let matrix = Matrix::new(&views).with_broken(self.broken().await);
        Ok(match &self.peer.agent {
            Some(agent) => {
                let missed = agent.status.absent().into_iter();
                let missed = missed.map(|peer| peer.node.clone()).collect();
                matrix.with_absent(agent.node.as_str(), missed)
            }
            None => matrix,
        })
    }

    /// Pairs that can't connect. The agent writes them into its node's application environment.
    async fn broken(&self) -> Vec<[String; 2]> {
        let args = vec![Term::atom("trunkline"), Term::atom("broken"), Term::nil()];
        let (node, limit) = (&self.peer.node, self.peer.timeout);
        let written = self
            .me
            .erpc(node, "application", "get_env", args, limit)
            .await;
        let end = |end: &Term| String::from_utf8(end.as_binary()?.to_vec()).ok();
        let pair = |path: &Term| match path.as_tuple()? {
            [one, other] => Some([end(one)?, end(other)?]),
            _ => None,
        };
        let written = written.unwrap_or_else(|_| Term::nil());
        let paths = written.as_list().unwrap_or_default();
        paths.iter().filter_map(pair).collect()
    }

    /// Calls `nodes(Kind)` on the last node of `path`. Each node on the path calls the next one.
    async fn nodes(&self, path: &[NodeName], kind: &str) -> Result<BTreeSet<NodeName>, RpcError> {
        // A node name is always short enough for an atom.
        let atom = |text: &str| Atom::new(text).map_or_else(|_| Term::nil(), Term::from);
        let limit = i64::try_from(self.peer.timeout.as_millis()).unwrap_or(i64::MAX);
        let mut call = (Term::atom("erlang"), Term::atom("nodes"), vec![atom(kind)]);
        for node in path.iter().skip(1).rev() {
            let (module, function, args) = call;
            let args = vec![
                atom(node.as_str()),
                module,
                function,
                Term::list(args),
                limit.into(),
            ];
            call = (Term::atom("erpc"), Term::atom("call"), args);
        }
        let (module, function) = if path.len() > 1 {
            ("erpc", "call")
        } else {
            ("erlang", "nodes")
        };
        let limit = self.peer.timeout;
        let answer = self
            .me
            .erpc(&self.peer.node, module, function, call.2, limit);
        Ok(names(&answer.await?))
    }
}

/// Extends `path` by each of the nodes in `seen`.
fn paths(path: &[NodeName], seen: &BTreeSet<NodeName>) -> Vec<Vec<NodeName>> {
    let beyond = |node: &NodeName| path.iter().chain([node]).cloned().collect();
    seen.iter().map(beyond).collect()
}

/// The node names in a list of atoms.
pub(super) fn names(answer: &Term) -> BTreeSet<NodeName> {
    let list = answer.as_list().unwrap_or_default().iter();
    list.filter_map(|node| node.as_atom()?.as_str().parse().ok())
        .collect()
}

/// The nodes in a list, without shells and other tools that connect for a while.
pub(super) fn members(answer: &Term) -> BTreeSet<NodeName> {
    let mut nodes = names(answer);
    nodes.retain(|node| !trunkline_reconcile::is_helper(node));
    nodes
}
