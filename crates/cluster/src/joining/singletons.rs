//! Reads which singletons a peer's mesh has, so that a node outside it starts no second copy.
//!
//! A node also has a singleton's name while its child starts or fails. It then has the owner's pid in
//! the `persistent_term` `{trunkline_trial, Name}`. Without that entry the child counts as running.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use trunkline_etf::{Pid, Term, term};
use trunkline_proto::NodeName;
use trunkline_reconcile::standing::{Owner, Singleton};

use super::native::{Native, SILENT_AFTER};
use super::steps::{Local, Steps};
use crate::member::Board;
use crate::remote::eval::node_atom;

/// The first element of that key. `singleton/trial.ex` has it too.
const TRIAL: &str = "trunkline_trial";

/// A reading has at most this many names. Each takes a call.
const MAX_NAMES: u64 = 500;

impl Steps {
    /// The singletons of our node's kind in the mesh of `peer`. Empty if that doesn't say.
    pub(super) async fn singletons(
        &self,
        peer: &NodeName,
        limit: Duration,
    ) -> BTreeMap<Singleton, Owner> {
        let kind = match self.local {
            Local::Beam(_) => term!(package),
            Local::Rust(_) => term!(atom),
        };
        let program = (&self.programs.singletons, vec![kind, MAX_NAMES.into()]);
        let answer = self.run([peer, peer], program, limit).await;
        parse(&answer.unwrap_or_default(), self.me())
    }
}

impl Native {
    /// The value of `singletons.erl`.
    pub(super) async fn singletons(&self, kind: &Term, limit: u64) -> Term {
        let is_of_kind = |name: &Term| match name.as_tuple() {
            Some([tag, ..]) => kind.is_atom("package") && tag.is_atom("Elixir.Highlander"),
            _ => kind.is_atom("atom") && name.as_atom().is_some(),
        };
        let (owners, _) = self.node.global().owners(u64::MAX).unwrap_or_default();
        let owners = owners.into_iter().filter(|(name, _)| is_of_kind(name));
        let owners = owners.take(usize::try_from(limit).unwrap_or(usize::MAX));

        let entries = join_all(owners.map(|(name, pid)| self.entry(name, pid))).await;
        Term::list(entries.into_iter().flatten())
    }

    async fn entry(&self, name: Term, pid: Pid) -> Option<Term> {
        let node = pid.node.as_str().parse().ok()?;
        let key = Term::tuple([Term::atom(TRIAL), name.clone()]);
        let call = ("persistent_term", "get", vec![key, false.into()]);
        let trial = self.relay(&node, call, SILENT_AFTER).await;
        let runs = trial.is_ok_and(|it| it.as_pid() != Some(&pid));
        Some(Term::tuple([name, node_atom(&node), runs.into()]))
    }
}

/// A Rust node's value for this key of `persistent_term`, if it is that of a trial.
pub(super) fn trial(board: &Board, key: &Term) -> Option<Term> {
    match key.as_tuple()? {
        [tag, name] if tag.is_atom(TRIAL) => board.trial(name.as_atom()?).map(Term::from),
        _ => None,
    }
}

/// Leaves out the names of `me`, which the peer may still have from a link that has ended.
fn parse(answer: &Term, me: &NodeName) -> BTreeMap<Singleton, Owner> {
    let entries = answer.as_list().unwrap_or_default().iter();
    let entries = entries.filter_map(|entry| match entry.as_tuple()? {
        [name, node, runs] if !node.is_atom(me.as_str()) => {
            let owner = match runs.is_atom("true") {
                true => Owner::Runs,
                false => Owner::Tries,
            };
            Some((Singleton(name.to_vec()), owner))
        }
        _ => None,
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_names_and_entries_of_other_forms_are_left_out() {
        let answer = "[{a, 'b@h', true}, {b, 'b@h', false}, {c, 'me@h', true}, {d}, e]";
        let found = parse(&answer.parse().unwrap(), &"me@h".parse().unwrap());
        let key = |name| Singleton(Term::atom(name).to_vec());
        let expected = [(key("a"), Owner::Runs), (key("b"), Owner::Tries)];
        assert_eq!(found, expected.into());
    }
}
