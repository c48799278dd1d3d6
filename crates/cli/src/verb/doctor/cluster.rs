//! Collects the facts of all members. Requests travel only over connections that exist.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use futures_util::{StreamExt as _, stream};
use trunkline_etf::Term;
use trunkline_node::{Node, RpcError};
use trunkline_proto::NodeName;

use super::facts::Facts;
use crate::peer::Peer;
use crate::syntax_tree::bindings;
use crate::{program, relay};

/// Locks, syncs and missing connections are normal while nodes join. They count when they last this long.
pub(super) const SECOND_LOOK: Duration = Duration::from_secs(5);

/// At most this many members are asked at once.
const AT_ONCE: usize = 32;

/// A hidden node of this command, connected to `peer`.
pub(super) struct Session {
    pub(super) me: Node,
    pub(super) peer: Peer,
}

/// All nodes that the dialled ones are connected to, directly or not.
pub(super) struct Cluster {
    pub(super) members: BTreeMap<NodeName, Member>,
    /// Pairs in one partition that are not connected with each other.
    pub(super) missing: BTreeSet<[NodeName; 2]>,
    /// Each member hashes its cookie with this number.
    challenge: u32,
}

pub(super) struct Member {
    /// The index of the first session that reaches it.
    pub(super) partition: usize,
    pub(super) facts: Result<Facts, RpcError>,
}

/// The members that have answered.
pub(super) type Answers<'a> = [(&'a NodeName, &'a Facts)];

impl Cluster {
    pub(super) fn new() -> Self {
        Self {
            members: BTreeMap::new(),
            missing: BTreeSet::new(),
            challenge: rand::random(),
        }
    }

    /// Adds the partition of each session whose node is no member yet.
    pub(super) async fn extend(&mut self, sessions: &[Session]) {
        for (partition, session) in sessions.iter().enumerate() {
            let node = &session.peer.node;
            if self.members.contains_key(node) {
                continue;
            }
            match Reader::parse(session).await {
                Ok(reader) => self.walk(&reader, partition).await,
                Err(why) => {
                    self.members.insert(
                        node.clone(),
                        Member {
                            partition,
                            facts: Err(why),
                        },
                    );
                }
            }
        }
        self.missing = self
            .partitions()
            .iter()
            .flat_map(|answers| missing(answers))
            .collect();
    }

    /// Looks a second time if something may be temporary, and keeps only the problems that both looks show.
    pub(super) async fn confirm(&mut self, sessions: &[Session]) {
        let is_idle = |facts: &Facts| {
            facts.global_answers && facts.locks.is_empty() && facts.syncing.is_empty()
        };
        let mut members = self.members.values();
        if self.missing.is_empty()
            && members.all(|member| member.facts.as_ref().map_or(true, is_idle))
        {
            return;
        }
        tokio::time::sleep(SECOND_LOOK).await;
        let first = std::mem::replace(self, Self::new());
        self.extend(sessions).await;
        self.missing.retain(|pair| first.missing.contains(pair));
        for (node, member) in &mut self.members {
            let Ok(now) = &mut member.facts else { continue };
            let before = first
                .members
                .get(node)
                .and_then(|member| member.facts.as_ref().ok());
            now.locks
                .retain(|lock| before.is_some_and(|facts| facts.locks.contains(lock)));
            now.syncing
                .retain(|peer| before.is_some_and(|facts| facts.syncing.contains(peer)));
            now.global_answers |= before.is_some_and(|facts| facts.global_answers);
        }
    }

    /// The members that have answered, in groups without a connection between them.
    pub(super) fn partitions(&self) -> Vec<Vec<(&NodeName, &Facts)>> {
        let mut partitions = BTreeMap::<_, Vec<_>>::new();
        for (node, member) in &self.members {
            if let Ok(facts) = &member.facts {
                partitions
                    .entry(member.partition)
                    .or_default()
                    .push((node, facts));
            }
        }
        partitions.into_values().collect()
    }

    /// Breadth first. A round maps each of its nodes to the hops that lead to it.
    async fn walk(&mut self, reader: &Reader<'_>, partition: usize) {
        let challenge = self.challenge;
        let mut round = BTreeMap::from([(reader.session.peer.node.clone(), Vec::new())]);
        while !round.is_empty() {
            let requests = stream::iter(std::mem::take(&mut round));
            let requests = requests.map(|(node, hops)| async move {
                (reader.facts(&hops, challenge).await, node, hops)
            });
            let mut answers = requests.buffer_unordered(AT_ONCE);
            while let Some((facts, node, hops)) = answers.next().await {
                for next in facts.iter().flat_map(|facts| &facts.nodes) {
                    let further = || hops.iter().chain([next]).cloned().collect();
                    round.entry(next.clone()).or_insert_with(further);
                }
                self.members.insert(node, Member { partition, facts });
            }
            round.retain(|node, _| !self.members.contains_key(node));
        }
    }
}

fn missing(answers: &Answers<'_>) -> Vec<[NodeName; 2]> {
    let mut pairs = Vec::new();
    for (n, &(a, of_a)) in answers.iter().enumerate() {
        for &(b, of_b) in answers.iter().skip(n + 1) {
            if !of_a.nodes.contains(b) || !of_b.nodes.contains(a) {
                pairs.push([a.clone(), b.clone()]);
            }
        }
    }
    pairs
}

/// `facts.erl` in the form that `erl_eval` takes. Unlike a fun, that form works across OTP releases.
struct Reader<'a> {
    session: &'a Session,
    forms: Term,
}

impl<'a> Reader<'a> {
    async fn parse(session: &'a Session) -> Result<Self, RpcError> {
        const PARSE: &str = "element(2, erl_parse:parse_exprs(element(2, erl_scan:string(Text)))).";
        let Session { me, peer } = session;
        let text = Term::string(include_str!("facts.erl"));
        let args = program::eval_args(PARSE, [("Text", text)]);
        let forms = relay::erl_eval(me, &peer.node, &[], "expr", args, peer.timeout).await?;
        Ok(Self { session, forms })
    }

    /// The facts of the last node in `hops`, or of the session's node when there is none.
    async fn facts(&self, hops: &[NodeName], challenge: u32) -> Result<Facts, RpcError> {
        let Session { me, peer } = self.session;
        let limit = i64::from(u32::try_from(peer.timeout.as_millis()).unwrap_or(u32::MAX));
        let variables = bindings([
            ("Challenge", challenge.into()),
            ("Limit", (limit / 2).into()),
        ]);
        let args = vec![self.forms.clone(), variables];
        let hops = Vec::from_iter(hops.iter().map(NodeName::as_str));
        let asked = SystemTime::now();
        let answer = relay::erl_eval(me, &peer.node, &hops, "exprs", args, peer.timeout).await?;
        let value = answer.as_tuple().and_then(|parts| parts.get(1));
        value
            .and_then(|value| Facts::read(value, asked))
            .ok_or(RpcError::NotSupported)
    }
}
