//! What sources report, and how agents share it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::net::IpAddr;
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::evidence::{
    Answer, Kind, Labels, NOT_DIALLED, Peer, SourceId, TopologyId, Unknown,
};
use trunkline_reconcile::sharing::{Answered, Entry, Question, REWRITE, Sharing, Step};

const _: fn(Labels) -> BTreeMap<String, String> = |this| this;
const _: &str = NOT_DIALLED;

implements!(Peer: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
literal! { Peer {
    node: NodeName, address: Option<IpAddr>, port: Option<u16>, is_self: bool, labels: Labels,
} }
const _: fn(NodeName) -> Peer = Peer::named;

implements!(Answer: Clone + Debug + Default + Eq + Hash + PartialEq + Send + Sync);
reads! { Answer { peers: Vec<Peer>, notes: Vec<String> } }

implements!(Unknown: Clone + Debug + Eq + Hash + PartialEq + Send + Sync);
literal! { Unknown { what: String, cure: String } }

implements!(Kind: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
exhaustive! { Kind { Authoritative, Sampling } }

implements!(SourceId: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send
    + Sync);
const _: fn(String) -> SourceId = SourceId;

implements!(TopologyId: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send
    + Sync);
const _: fn(String) -> TopologyId = TopologyId;

implements!(Entry: Clone + Debug + Default + Eq + Hash + PartialEq + Send + Sync);
literal! { Entry { age: Duration, leaving: bool, answers: BTreeMap<Question, Option<Answered>> } }
const _: fn(&Entry) -> bool = Entry::is_live;

implements!(Answered: Clone + Copy + Debug + Eq + Hash + PartialEq + Send + Sync);
literal! { Answered { age: Duration, good_for: Duration, digest: u64 } }

implements!(Question: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send
    + Sync);
const _: fn([u8; 16]) -> Question = Question;

const _: Duration = REWRITE;

implements!(Sharing: Clone + Debug + Eq + Hash + PartialEq + Send + Sync);
const _: fn(NodeName, Question, Duration) -> Sharing = Sharing::new;
const _: fn(&mut Sharing, Instant, &BTreeSet<NodeName>) -> Step = Sharing::next;
const _: fn(&mut Sharing, Instant, &NodeName, Option<&Entry>) = Sharing::heard;
const _: fn(&mut Sharing, Instant) -> Duration = Sharing::took;
const _: fn(&mut Sharing, Instant, bool, Duration, Duration) -> Duration = Sharing::asked;

implements!(Step: Clone + Debug + Eq + Hash + PartialEq + Send + Sync);
variants! { Step { Read(NodeName), Take(NodeName), Ask, Wait(Duration) } }
