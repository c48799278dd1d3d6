//! The programs for joining meshes. They are short Erlang texts that `erl_eval` runs on any node
//! that the agent is connected to, or on a node connected to one of these. No module is loaded
//! there.

use std::collections::BTreeSet;
use std::time::Duration;

use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};
use trunkline_proto::NodeName;
use trunkline_reconcile::healing::{Mesh, Path};

use super::beam::{Beam, millis, name, node_names};
use crate::MemberError;

/// The time limits of the programs. The timeouts in their texts are shorter.
pub(super) const LOOK_LIMIT: Duration = Duration::from_secs(8);
const TEST_LIMIT: Duration = Duration::from_secs(6);
const DIAL_LIMIT: Duration = Duration::from_secs(20);

/// The programs in the abstract form that `erl_eval:exprs/2` needs.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    relay: Term,
    look: Term,
    test: Term,
    dial: Term,
}

/// The result of [`look`](Programs::look).
#[derive(Clone, Debug)]
pub(super) enum Seen {
    /// The node is in a mesh that `global` keeps complete.
    Whole(Mesh),
    /// The node keeps its links whatever other nodes do: it is hidden, or `connect_all` or
    /// `prevent_overlapping_partitions` is off.
    Partial,
}

impl Programs {
    /// Makes `beam` parse the texts. Fails if the release has no `erl_scan` or `erl_parse`.
    pub(super) async fn read(beam: &Beam) -> Result<Self, MemberError> {
        Ok(Self {
            relay: beam.parse(include_str!("programs/relay.erl")).await?,
            look: beam.parse(include_str!("programs/look.erl")).await?,
            test: beam.parse(include_str!("programs/test.erl")).await?,
            dial: beam.parse(include_str!("programs/dial.erl")).await?,
        })
    }

    /// The mesh of `node`, which is the one of `beam` or connected to its agent.
    pub(super) async fn look(&self, beam: &Beam, node: &NodeName) -> Result<Seen, MemberError> {
        let answer = eval(&beam.node, node, &self.look, vec![], LOOK_LIMIT).await?;
        parse_mesh(&answer, &beam.name)
            .ok_or_else(|| MemberError::Failed(format!("{node} gave {answer}")))
    }

    /// The nodes in `to` that `from` can open a connection to. `via` is connected to `agent`, and
    /// is or knows `from`.
    pub(super) async fn test(
        &self,
        agent: &Node,
        [via, from]: [&NodeName; 2],
        to: &[NodeName],
    ) -> Result<BTreeSet<NodeName>, MemberError> {
        let answer = self
            .run(agent, [via, from], &self.test, to, TEST_LIMIT)
            .await?;
        Ok(node_names(&answer))
    }

    /// Connects `from` to each node in `to`. Returns which of these links exist afterwards.
    pub(super) async fn dial(
        &self,
        agent: &Node,
        [via, from]: [&NodeName; 2],
        to: &[NodeName],
    ) -> Result<BTreeSet<NodeName>, MemberError> {
        let answer = self
            .run(agent, [via, from], &self.dial, to, DIAL_LIMIT)
            .await?;
        Ok(node_names(&answer))
    }

    /// Runs a program about the nodes `to` on `at`, and returns its value.
    async fn run(
        &self,
        agent: &Node,
        [via, at]: [&NodeName; 2],
        program: &Term,
        to: &[NodeName],
        limit: Duration,
    ) -> Result<Term, MemberError> {
        let to = vec![bind("To", names(to)?)];
        if via == at {
            return eval(agent, at, program, to, limit).await;
        }
        let call = ("erl_eval", "exprs", vec![program.clone(), Term::list(to)]);
        let answer = self.relay(agent, [via, at], call, limit).await?;
        let answer = answer.ok_or(MemberError::Detached)?;
        value(&answer).ok_or_else(|| MemberError::Failed(format!("erl_eval at {at} gave no value")))
    }

    /// Makes `via` call a function on `at` over an existing link. `None` if `at` can't be asked.
    pub(super) async fn relay(
        &self,
        agent: &Node,
        [via, at]: [&NodeName; 2],
        (module, function, args): (&'static str, &'static str, Vec<Term>),
        limit: Duration,
    ) -> Result<Option<Term>, MemberError> {
        let bindings = vec![
            bind("At", name(at)?),
            bind("Module", Term::atom(module)),
            bind("Function", Term::atom(function)),
            bind("Args", Term::list(args)),
            bind("Limit", millis(limit)),
        ];
        let answer = eval(agent, via, &self.relay, bindings, limit + limit / 4).await?;
        Ok(match answer.as_tuple() {
            Some([ok, result]) if ok.is_atom("ok") => Some(result.clone()),
            _ => None,
        })
    }
}

/// Runs a program on a node that `agent` is connected to, and returns its value.
async fn eval(
    agent: &Node,
    at: &NodeName,
    program: &Term,
    bindings: Vec<Term>,
    limit: Duration,
) -> Result<Term, MemberError> {
    let args = vec![program.clone(), Term::list(bindings)];
    let answer = agent.erpc(at, "erl_eval", "exprs", args, limit).await;
    let answer = answer.map_err(|why| match &why {
        RpcError::Disconnected | RpcError::Timeout => MemberError::Detached,
        _ => MemberError::Failed(format!("erl_eval at {at}: {why}")),
    })?;
    value(&answer).ok_or_else(|| MemberError::Failed(format!("erl_eval at {at} gave no value")))
}

/// The value in `{value, Value, Bindings}`.
pub(super) fn value(answer: &Term) -> Option<Term> {
    match answer.as_tuple()? {
        [tag, value, _] if tag.is_atom("value") => Some(value.clone()),
        _ => None,
    }
}

/// Binds a variable of a program.
pub(super) fn bind(variable: &'static str, value: Term) -> Term {
    Term::tuple([Term::atom(variable), value])
}

fn names(nodes: &[NodeName]) -> Result<Term, MemberError> {
    let names = nodes.iter().map(name).collect::<Result<Vec<_>, _>>()?;
    Ok(Term::list(names))
}

/// Leaves out what the agent of `me` found itself.
fn parse_mesh(answer: &Term, me: &NodeName) -> Option<Seen> {
    let [whole, nodes, agents, broken] = answer.as_tuple()? else {
        return None;
    };
    if !whole.is_atom("true") {
        return Some(Seen::Partial);
    }
    Some(Seen::Whole(Mesh {
        nodes: node_names(nodes),
        agents: node_names(agents),
        broken: others_found(broken, me),
    }))
}

fn others_found(agents: &Term, me: &NodeName) -> BTreeSet<Path> {
    let agents = agents.as_list().unwrap_or_default().iter();
    let found = agents.filter_map(|agent| match agent.as_tuple()? {
        [node, found] if node.as_atom()?.as_str() != me.as_str() => Some(parse_broken(found)),
        _ => None,
    });
    found.flatten().collect()
}

/// Broken paths that another agent wrote. Skips invalid ones.
fn parse_broken(paths: &Term) -> BTreeSet<Path> {
    let end = |end: &Term| std::str::from_utf8(end.as_binary()?).ok()?.parse().ok();
    let path = |path: &Term| match path.as_tuple()? {
        [one, other] => Some(Path::new(end(one)?, end(other)?)),
        _ => None,
    };
    let paths = paths.as_list().unwrap_or_default();
    paths.iter().filter_map(path).collect()
}

/// Broken paths for other agents. Names are binaries, because an atom would never be freed.
pub(super) fn broken_term(paths: &BTreeSet<Path>) -> Term {
    let end = |name: &NodeName| Term::binary(name.as_str().as_bytes().to_vec());
    let path = |path: &Path| {
        let (one, other) = path.ends();
        Term::tuple([end(one), end(other)])
    };
    Term::list(paths.iter().map(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_paths_are_read_as_written() {
        let path = |one: &str, other: &str| Path::new(one.parse().unwrap(), other.parse().unwrap());
        let paths = BTreeSet::from([path("a@h", "b@h"), path("c@h", "b@h")]);
        assert_eq!(parse_broken(&broken_term(&paths)), paths);
        assert_eq!(parse_broken(&Term::atom("undefined")), BTreeSet::new());
    }
}
