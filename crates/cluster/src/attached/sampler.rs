//! Reads the links and figures of any member, over links that exist.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, NodeKind, RpcError};
use trunkline_proto::NodeName;

use super::NodeEnvironment;
use super::beam::{millis, name, node_names, second};
use crate::joining::{bind, value};

const CALL_LIMIT: Duration = Duration::from_secs(3);

/// A module, a function and its arguments.
type Call = (&'static str, &'static str, Vec<Term>);

/// What a member says about itself. A node that can't evaluate Erlang reports only its links.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Sample {
    /// The visible nodes that it is connected to.
    pub links: BTreeSet<NodeName>,
    /// Allocated bytes.
    pub memory: Option<u64>,
    /// Processes and ports that are ready to run.
    pub run_queue: Option<u64>,
    /// The number of processes.
    pub processes: Option<u64>,
}

/// Reads members through the own node.
#[derive(Debug)]
pub struct Sampler {
    own: Own,
    /// The programs `figures` and `relay`, parsed by the first node that can.
    programs: OnceLock<[Term; 2]>,
}

#[derive(Debug)]
enum Own {
    Attached(NodeEnvironment),
    Rust(Node),
}

impl Sampler {
    /// Reads through an attached node.
    pub const fn attached(node: NodeEnvironment) -> Self {
        Self {
            own: Own::Attached(node),
            programs: OnceLock::new(),
        }
    }

    /// Reads through a node of this program.
    pub const fn rust(node: Node) -> Self {
        Self {
            own: Own::Rust(node),
            programs: OnceLock::new(),
        }
    }

    /// Reads the last member of `route`, or the own node if that is empty. Each member on the route
    /// calls the next. `None` if a link is missing or a member is silent for 3 s.
    pub async fn read(&self, route: &[NodeName]) -> Option<Sample> {
        match (&self.own, route) {
            (Own::Attached(node), _) => {
                let beam = node.beam()?;
                self.read_via(&beam.node, &beam.name, route).await
            }
            (Own::Rust(me), [first, rest @ ..]) => self.read_via(me, first, rest).await,
            (Own::Rust(me), []) => Some(Sample {
                links: me.nodes(&[NodeKind::Visible]).into_iter().collect(),
                ..Sample::default()
            }),
        }
    }

    async fn read_via(&self, me: &Node, first: &NodeName, rest: &[NodeName]) -> Option<Sample> {
        let route = Route {
            me,
            first,
            rest,
            programs: &self.programs,
        };
        match route.figures().await {
            Ok(sample) => Some(sample),
            Err(RpcError::Timeout | RpcError::Disconnected) => None,
            Err(_) => Some(Sample {
                links: node_names(&route.call_last(("erlang", "nodes", vec![])).await.ok()?),
                ..Sample::default()
            }),
        }
    }
}

struct Route<'a> {
    me: &'a Node,
    first: &'a NodeName,
    rest: &'a [NodeName],
    programs: &'a OnceLock<[Term; 2]>,
}

impl Route<'_> {
    async fn figures(&self) -> Result<Sample, RpcError> {
        let [figures, _] = self.programs().await?;
        let answer = value(&self.call_last(eval(figures, vec![])).await?);
        match answer.as_ref().and_then(Term::as_tuple) {
            Some([links, memory, run_queue, processes]) => Ok(Sample {
                links: node_names(links),
                memory: memory.as_u64(),
                run_queue: run_queue.as_u64(),
                processes: processes.as_u64(),
            }),
            _ => Err(RpcError::NotSupported),
        }
    }

    async fn call_last(&self, mut call: Call) -> Result<Term, RpcError> {
        for node in self.rest.iter().rev() {
            let [_, relay] = self.programs().await?;
            let (module, function, args) = call;
            let bindings = vec![
                bind("Args", Term::list(args)),
                bind("At", name(node).map_err(|_| RpcError::Disconnected)?),
                bind("Function", Term::atom(function)),
                bind("Limit", millis(CALL_LIMIT)),
                bind("Module", Term::atom(module)),
            ];
            call = eval(relay, bindings);
        }
        let answer = self.call_first(call).await?;
        self.rest.iter().try_fold(answer, |answer, _| {
            let relayed = value(&answer).ok_or(RpcError::Disconnected)?;
            second(&relayed).ok_or_else(|| match relayed.as_tuple() {
                Some([tag, _]) if tag.is_atom("failed") => RpcError::NotSupported,
                _ => RpcError::Disconnected,
            })
        })
    }

    async fn call_first(&self, (module, function, args): Call) -> Result<Term, RpcError> {
        // Without a connection `erpc` would dial.
        self.me
            .connection(self.first)
            .ok_or(RpcError::Disconnected)?;
        self.me
            .erpc(self.first, module, function, args, CALL_LIMIT)
            .await
    }

    async fn programs(&self) -> Result<&[Term; 2], RpcError> {
        if let Some(programs) = self.programs.get() {
            return Ok(programs);
        }
        let figures = self.parse(include_str!("programs/figures.erl")).await?;
        let relay = self
            .parse(include_str!("../joining/programs/relay.erl"))
            .await?;
        Ok(self.programs.get_or_init(|| [figures, relay]))
    }

    async fn parse(&self, text: &str) -> Result<Term, RpcError> {
        let mut term = Term::string(text);
        for (module, function) in [("erl_scan", "string"), ("erl_parse", "parse_exprs")] {
            let answer = self.call_first((module, function, vec![term])).await?;
            term = second(&answer).ok_or(RpcError::NotSupported)?;
        }
        Ok(term)
    }
}

fn eval(program: &Term, bindings: Vec<Term>) -> Call {
    (
        "erl_eval",
        "exprs",
        vec![program.clone(), Term::list(bindings)],
    )
}
