//! The source that all agents query.

use std::time::Duration;

use trunkline_reconcile::evidence::{Answer, Unknown};

use crate::names::Names;

/// How the source answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Answers {
    /// It lists all nodes.
    #[default]
    All,
    /// It fails.
    Error,
    /// It lists no node.
    Empty,
    /// It lists all nodes but these.
    Without(Vec<usize>),
    /// It lists all nodes, and as many that don't exist.
    WithDead,
    /// Every other answer is this one.
    Flapping(Box<Self>),
    /// It lists all nodes, after this time.
    Late(Duration),
}

/// The time from request to answer.
const LATENCY: Duration = Duration::from_millis(100);

impl Answers {
    /// The answer to one agent's question number `question`, and how long it takes. `fleet` says
    /// for each node whether a correct answer lists it.
    pub(crate) fn answer(
        &self,
        names: &Names,
        fleet: &[bool],
        question: u64,
    ) -> (Duration, Result<Answer, Unknown>) {
        let nodes = fleet.len();
        let list = |listed: &dyn Fn(usize) -> bool| {
            let peers = (0..nodes).filter(|node| fleet[*node] && listed(*node));
            let peers = peers.map(|node| names.peer(node).clone()).collect();
            let notes = Vec::new();
            Ok(Answer { peers, notes })
        };
        match self {
            Self::All => (LATENCY, list(&|_| true)),
            Self::Late(wait) => (*wait, list(&|_| true)),
            Self::Empty => (LATENCY, list(&|_| false)),
            Self::Without(missing) => (LATENCY, list(&|node| !missing.contains(&node))),
            Self::WithDead => {
                let mut answer = list(&|_| true);
                if let Ok(answer) = &mut answer {
                    let dead = (nodes..2 * nodes).map(|node| names.peer(node).clone());
                    answer.peers.extend(dead);
                }
                (LATENCY, answer)
            }
            Self::Flapping(other) if question % 2 == 1 => other.answer(names, fleet, question),
            Self::Flapping(_) => Self::All.answer(names, fleet, question),
            Self::Error => {
                let (what, cure) = ("the API answers 500".into(), "wait".into());
                (LATENCY, Err(Unknown { what, cure }))
            }
        }
    }
}
