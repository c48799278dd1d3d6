//! Reads the figures of one member, through the first node.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};

use crate::forms::parse;
use crate::peer::Peer;
use crate::relay;
use crate::syntax_tree::bindings;
use crate::verb::nodes::members;

/// Above this many processes mailboxes are read only on request, because that visits every process.
const SCAN_LIMIT: u64 = 100_000;

/// What a member says about itself.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Sample {
    /// The visible nodes that it is connected to.
    pub(super) links: BTreeSet<String>,
    pub(super) otp: String,
    pub(super) uptime_s: u64,
    /// Bytes by the kinds of `erlang:memory/0`. Empty when the node's allocators are turned off.
    pub(super) memory: BTreeMap<String, u64>,
    pub(super) run_queue: u64,
    pub(super) processes: Usage,
    pub(super) ports: Usage,
    pub(super) atoms: Usage,
    /// The fullest first. `None` when they were not read.
    pub(super) mailboxes: Option<Vec<Mailbox>>,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Usage {
    pub(super) count: u64,
    pub(super) limit: u64,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Mailbox {
    pub(super) pid: String,
    pub(super) name: Option<String>,
    pub(super) messages: u64,
    pub(super) memory: u64,
    pub(super) function: String,
}

/// The parsed program. It travels as a syntax tree, since a fun runs only on the release that made it.
pub(super) struct Sampler<'a> {
    me: &'a Node,
    peer: &'a Peer,
    sample: Term,
}

impl<'a> Sampler<'a> {
    pub(super) async fn new(me: &'a Node, peer: &'a Peer) -> Result<Self, RpcError> {
        Ok(Self {
            me,
            peer,
            sample: parse(me, peer, include_str!("sample.erl")).await?,
        })
    }

    /// Reads the last member of `route`, or the first node if that is empty.
    pub(super) async fn read(
        &self,
        route: &[String],
        force_scan: bool,
    ) -> Result<Sample, RpcError> {
        let (first, timeout) = (&self.peer.node, self.peer.timeout);
        let limit = if force_scan { u64::MAX } else { SCAN_LIMIT };
        let args = vec![self.sample.clone(), bindings([("limit", limit.into())])];
        let hops = Vec::from_iter(route.iter().map(String::as_str));
        let answer = relay::erl_eval(self.me, first, &hops, "exprs", args, timeout).await?;
        let sample = answer
            .as_tuple()
            .and_then(|parts| Sample::from_term(parts.get(1)?));
        sample.ok_or_else(|| RpcError::Exit(Term::atom("bad_answer")))
    }
}

impl Sample {
    pub(super) fn total_memory(&self) -> Option<u64> {
        self.memory.get("total").copied()
    }

    /// The number of messages in the fullest mailbox.
    pub(super) fn fullest_mailbox(&self) -> Option<u64> {
        Some(
            self.mailboxes
                .as_ref()?
                .first()
                .map_or(0, |mailbox| mailbox.messages),
        )
    }

    fn from_term(term: &Term) -> Option<Self> {
        let [
            links,
            otp,
            uptime,
            memory,
            run_queue,
            processes,
            ports,
            atoms,
            mailboxes,
        ] = term.as_tuple()?
        else {
            return None;
        };
        let kind = |term: &Term| match term.as_tuple()? {
            [kind, bytes] => kind.to_text().zip(bytes.as_u64()),
            _ => None,
        };
        let usage = |term: &Term| match term.as_tuple()? {
            [count, limit] => Some(Usage {
                count: count.as_u64()?,
                limit: limit.as_u64()?,
            }),
            _ => None,
        };
        Some(Self {
            links: members(links).iter().map(ToString::to_string).collect(),
            otp: otp.to_text()?,
            uptime_s: uptime.as_u64()?,
            memory: memory.as_list()?.iter().filter_map(kind).collect(),
            run_queue: run_queue.as_u64()?,
            processes: usage(processes)?,
            ports: usage(ports)?,
            atoms: usage(atoms)?,
            mailboxes: mailboxes
                .as_list()
                .map(|all| all.iter().filter_map(Mailbox::from_term).collect()),
        })
    }
}

impl Mailbox {
    fn from_term(term: &Term) -> Option<Self> {
        let [pid, name, messages, memory, function] = term.as_tuple()? else {
            return None;
        };
        Some(Self {
            pid: pid.to_text()?,
            name: name.as_atom().map(|name| name.as_str().to_owned()),
            messages: messages.as_u64()?,
            memory: memory.as_u64()?,
            function: match function.as_tuple() {
                Some([module, name, arity]) => format!("{module}:{name}/{arity}"),
                _ => String::new(),
            },
        })
    }
}
