//! Joining a mesh, and why a join is held back.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::Engine;
use trunkline_reconcile::evidence::{Answer, OWN_ENTRY_UNSEEN, SourceId, Unknown};
use trunkline_reconcile::healing::{
    Ask, Claims, Healing, HealingEvent, Hold, Listing, Mesh, Path, Refusal, View,
};

const _: fn(&Engine, Instant) -> Listing = Engine::listing;
const _: fn(&mut Engine, Instant) = Engine::cookie_changed;
const _: fn(&mut Engine, Instant, &SourceId, Answer, Unknown) = Engine::observe_failing;

const _: &str = OWN_ENTRY_UNSEEN;

const _: fn(&mut Healing, Instant, &NodeName, Option<Claims>) = Healing::claimed;
const _: fn(&mut Healing, Instant, &NodeName) = Healing::dial_unreported;
const _: fn(&mut Healing, &Path) = Healing::cookies_differ;
const _: fn(&mut Healing, Instant, Listing) = Healing::listed;
const _: fn(&mut Healing, Instant, &NodeName, Option<View>) = Healing::viewed;
const _: fn(&Healing) -> BTreeMap<Path, Refusal> = Healing::refused;
const _: fn(&Healing) -> &BTreeMap<NodeName, Hold> = Healing::held_back;
const _: fn(&Healing) -> bool = Healing::is_joining;

variants! { Ask {
    Claim { via: NodeName, at: NodeName, nodes: BTreeSet<NodeName> },
    Release { via: NodeName, at: NodeName },
    CompareCookies { path: Path, vias: [NodeName; 2] },
    List,
    SendOff { via: NodeName, visitor: NodeName, peer: NodeName },
    StayOut { visitor: NodeName },
    DropIfDead { via: NodeName, members: Vec<NodeName>, node: NodeName },
} }

variants! { HealingEvent { HeldBack(Hold) } }

implements!(Hold: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
variants! { Hold {
    Broken(Path),
    Refused(Path, Refusal),
    DeadLink(Path),
    Visitor { visitor: NodeName, peer: NodeName },
    Larger(Path),
    Silent(NodeName),
    Queued(NodeName),
} }
const _: fn(&Hold) -> &'static str = Hold::code;
const _: fn(&Hold) -> &'static str = Hold::fix;

implements!(Refusal: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);
variants! { Refusal { Unknown, Cookie } }

implements!(Claims: Clone + Debug + Default + Eq + Hash + PartialEq + Send + Sync);
reads! { Claims { earlier: Vec<BTreeSet<NodeName>>, nodes: BTreeSet<NodeName> } }

implements!(Listing: Clone + Debug + Default + Eq + Hash + PartialEq + Send + Sync);
reads! { Listing {
    listed: BTreeSet<NodeName>, missing: BTreeSet<NodeName>, age: Option<Duration>, keep: bool,
} }

implements!(View: Clone + Debug + Default + Eq + From<Mesh> + Hash + PartialEq + Send + Sync);
reads! { View { mesh: Mesh, silent: BTreeSet<NodeName>, refused: BTreeMap<Path, Refusal> } }
