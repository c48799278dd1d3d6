//! The I/O of joins, for a member whose mesh `global` keeps complete.
//! [`Joiner`](trunkline_reconcile::healing::joiner::Joiner) makes all decisions.
//!
//! | file | what it does |
//! |---|---|
//! | `greeting` | gets a peer's greeting, and keeps that connection until its dial |
//! | `request` | how a member hands peers and link events to the joiner |
//! | `joiner` | the task: feeds the machine, and starts what it asks for |
//! | `steps` | what it asks for: look, test, claim, dial, knock, disconnect |
//! | `programs` | what a step runs on a node: an Erlang program on a BEAM, a function on a Rust node |
//! | `native` | these functions of a Rust node |
//! | `terms` | what agents write for each other |
//! | `unresolved` | which paths are broken because a name doesn't resolve |
//! | `log` | the machine's events as log lines |
//!
//! A step that runs on a node is a file `programs/<name>.erl`, and the same function for Rust nodes in `native.rs`.

mod greeting;
mod joiner;
mod log;
mod native;
mod programs;
mod request;
mod steps;
mod terms;
mod unresolved;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use tokio::sync::{mpsc, watch};
use trunkline_proto::NodeName;
use trunkline_reconcile::healing::joiner::Mode;
use trunkline_reconcile::healing::{Hold, Listing, Path};

pub(crate) use greeting::{Greeter, Seen};
pub(crate) use joiner::JoinTask;
pub(crate) use native::Native;
pub(crate) use programs::Programs;
pub(crate) use request::{Joining, Turn};
pub(crate) use steps::{Own, Steps};

use crate::MemberEvent;
use crate::cluster::lock;

/// How a member is connected to the peers that it lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Joins {
    /// Two meshes are tested first, and stay apart while a test or dial between them fails.
    Tested,
    /// Each listed peer is dialled without a test, one at a time, as libcluster does.
    Direct,
    /// A peer is dialled at once, and tested only after a failure. At most one node is kept out.
    #[default]
    Auto,
}

/// What a member and its joiner tell each other. It outlives the joiner.
#[derive(Debug, Default)]
pub struct Board {
    joins: watch::Sender<Joins>,
    listing: watch::Sender<Listing>,
    broken: Mutex<BTreeSet<Path>>,
    held_back: Mutex<BTreeMap<NodeName, Hold>>,
    /// Gets the changes of the member's visible links.
    visible: Mutex<Option<mpsc::UnboundedSender<MemberEvent>>>,
}

impl Board {
    /// Replaces the earlier subscriber.
    pub(crate) fn subscribe_visible(&self, subscriber: mpsc::UnboundedSender<MemberEvent>) {
        *lock(&self.visible) = Some(subscriber);
    }

    pub(crate) fn tell_visible(&self, event: &MemberEvent) {
        if let (Some(subscriber), MemberEvent::LinkUp(_) | MemberEvent::LinkDown(..)) =
            (&*lock(&self.visible), event)
        {
            subscriber.send(event.clone()).ok();
        }
    }

    /// Whether the agent runs rounds at all.
    pub(crate) fn is_tested(&self) -> bool {
        self.mode() != Mode::Direct
    }

    fn mode(&self) -> Mode {
        match *self.joins.borrow() {
            Joins::Auto => Mode::Auto,
            Joins::Tested => Mode::Tested,
            Joins::Direct => Mode::Direct,
        }
    }

    pub(crate) fn set_joins(&self, joins: Joins) {
        self.joins.send_replace(joins);
    }

    pub(crate) fn set_listing(&self, listing: Listing) {
        self.listing.send_replace(listing);
    }

    pub(crate) fn broken(&self) -> BTreeSet<Path> {
        lock(&self.broken).clone()
    }

    pub(crate) fn held_back(&self) -> BTreeMap<NodeName, Hold> {
        lock(&self.held_back).clone()
    }

    fn show(&self, broken: &BTreeSet<Path>, held_back: BTreeMap<NodeName, Hold>) {
        lock(&self.broken).clone_from(broken);
        *lock(&self.held_back) = held_back;
    }
}
