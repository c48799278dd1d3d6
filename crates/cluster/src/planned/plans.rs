//! Which nodes go on purpose, our own included.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use trunkline_node::DownReason;
use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::{Event, Membership};

use super::notice::MAX_AWAY;
use super::{Notice, Word};

/// How long a node may take to stop, and then how long it may stay away. A deploy that pulls an
/// image fits into it. The shipped alerts wait as long. No notice holds longer, so a lost one does
/// no lasting harm.
pub(crate) const AWAY_LIMIT: Duration = Duration::from_secs(300);

/// How long a node that is back may take to be listed, and to pass its health checks, which come
/// every 30 s.
const WARM_UP: Duration = Duration::from_secs(60);

/// At most this many peers are remembered. The ends of further ones are warnings.
const MAX_PEERS: usize = 1024;

#[derive(Debug)]
pub(crate) struct Plans {
    me: NodeName,
    membership: Membership,
    /// Set when our own node stops: until when that explains anything.
    own_stop: Option<Instant>,
    /// Whether our own node got the signal to stop. A node that is still starting attaches after that.
    is_signalled: bool,
    peers: BTreeMap<NodeName, Plan>,
    /// Nodes that came back, and the end of their [`WARM_UP`].
    back: BTreeMap<NodeName, Instant>,
}

#[derive(Debug)]
struct Plan {
    /// `Draining`, `Left` or `Stopping`.
    word: Word,
    place: Place,
    /// `None` while our dials show that the peer has left.
    until: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Linked,
    Away,
    Forgotten,
}

impl Plan {
    fn holds(&self) -> bool {
        self.until.is_none_or(is_ahead)
    }
}

impl Plans {
    pub(crate) const fn new(me: NodeName) -> Self {
        Self {
            me,
            membership: Membership::Joined,
            own_stop: None,
            is_signalled: false,
            peers: BTreeMap::new(),
            back: BTreeMap::new(),
        }
    }

    /// Whether this node, our own or a peer, drains, has left, stops or has stopped on purpose.
    pub(crate) fn has(&self, node: &NodeName) -> bool {
        match *node == self.me {
            true => self.drains_or_has_left() || self.is_stopping(),
            false => self.peers.get(node).is_some_and(Plan::holds),
        }
    }

    /// Whether an operator's order stands for our own node.
    pub(crate) fn drains_or_has_left(&self) -> bool {
        self.membership != Membership::Joined
    }

    /// Whether our own node stops, or has stopped on purpose.
    pub(crate) fn is_stopping(&self) -> bool {
        self.own_stop.is_some_and(is_ahead)
    }

    /// As [`is_stopping`](Self::is_stopping), however long the stop takes.
    pub(super) const fn was_told_to_stop(&self) -> bool {
        self.is_signalled || self.own_stop.is_some()
    }

    /// Why the link to this peer has ended or will end, if that is planned. Draining ends no link.
    pub(crate) fn cause_of_loss(&self, peer: &NodeName) -> Option<&'static str> {
        let plan = self.peers.get(peer).filter(|plan| plan.holds());
        match plan.map(|plan| plan.word) {
            Some(Word::Left) => Some("that node has left"),
            Some(Word::Stopping) => Some("that node stops"),
            _ if self.is_stopping() => Some("our own node stops"),
            _ if self.membership == Membership::Left => Some("our own node has left"),
            _ => None,
        }
    }

    /// Whether health checks and sources may lack this node: it has a plan, or is just back from one.
    pub(super) fn excuses(&self, node: &NodeName) -> bool {
        self.has(node) || self.back.get(node).copied().is_some_and(is_ahead)
    }

    /// The nodes that are [excused](Self::excuses), forgotten ones and our own included.
    pub(super) fn excused(&self) -> BTreeSet<&NodeName> {
        let known = self.peers.keys().chain(self.back.keys()).chain([&self.me]);
        known.filter(|node| self.excuses(node)).collect()
    }

    /// The peers to show as draining, and our own node if it stops.
    pub(crate) fn shown(&self) -> BTreeSet<NodeName> {
        let mut plans: Vec<_> = self.peers.iter().collect();
        plans.retain(|(_, plan)| plan.holds() && plan.place != Place::Forgotten);
        let own = self.is_stopping().then_some(&self.me);
        let peers = plans.into_iter().map(|(peer, _)| peer);
        peers.chain(own).cloned().collect()
    }

    pub(super) fn hello(&self) -> Notice {
        Notice::new(&self.me, Word::Hello)
    }

    /// What a peer should know from us; `None` if there is nothing.
    pub(super) fn news(&self) -> Option<Notice> {
        let stopped = self.peers.iter().filter_map(|(peer, plan)| {
            let left = plan.until?.checked_duration_since(Instant::now())?;
            let is_stopped = plan.word == Word::Stopping && plan.place == Place::Away;
            is_stopped.then(|| (peer.clone(), left))
        });
        let word = match self.is_stopping() {
            true => Word::Stopping,
            false => self.membership.into(),
        };
        let notice = Notice {
            away: stopped.take(MAX_AWAY).collect(),
            ..Notice::new(&self.me, word)
        };
        // `Joined` is news when our node is just back.
        (self.excuses(&self.me) || !notice.away.is_empty()).then_some(notice)
    }

    pub(crate) fn set_membership(&mut self, membership: Membership) {
        if membership == Membership::Joined && self.membership != membership {
            self.returned(&self.me.clone());
        }
        self.membership = membership;
    }

    /// Our own node begins to stop.
    pub(crate) fn stop(&mut self) {
        self.own_stop.get_or_insert_with(limit);
    }

    /// Our own node got the signal to stop, and won't start again.
    pub(super) fn signalled(&mut self) {
        self.is_signalled = true;
        self.stop();
    }

    /// Our own node runs, perhaps again.
    pub(crate) fn attached(&mut self) {
        if self.own_stop.take().is_some() {
            self.returned(&self.me.clone());
        }
    }

    /// The absence of our own node needs a person.
    pub(crate) fn stays_away(&mut self) {
        self.own_stop = None;
        self.detached();
    }

    /// Our own node is gone, and its links with it.
    pub(crate) fn detached(&mut self) {
        self.membership = Membership::Joined;
        self.own_stop = self.own_stop.filter(|at| is_ahead(*at)).map(|_| limit());
        let peers: Vec<_> = self.peers.keys().cloned().collect();
        peers.iter().for_each(|peer| self.link_ended(peer, ""));
    }

    /// Takes a notice. `links` are those of our own node.
    pub(crate) fn hear(&mut self, notice: &Notice, links: &BTreeSet<NodeName>) {
        let Notice { from, word, away } = notice;
        let known = self.peers.get(from).map(|plan| (plan.word, plan.place));
        let holds = self.has(from);
        match word {
            Word::Stopping if *from == self.me => self.stop(),
            _ if *from == self.me => {}
            Word::Hello | Word::Unwatched => {}
            // A repeated notice gives a hanging stop no more time.
            _ if known == Some((Word::Stopping, Place::Linked))
                && (holds || *word == Word::Stopping) => {}
            Word::Joined if known.is_some() => self.returned(from),
            Word::Joined => {}
            Word::Draining | Word::Left | Word::Stopping => {
                let is_linked = links.contains(from);
                let place = if is_linked {
                    Place::Linked
                } else {
                    Place::Away
                };
                self.insert(from, *word, place, Some(limit()));
            }
        }
        for (peer, left) in away {
            if !links.contains(peer) && *peer != self.me && !self.peers.contains_key(peer) {
                let until = Instant::now() + AWAY_LIMIT.min(*left);
                self.insert(peer, Word::Stopping, Place::Away, Some(until));
            }
        }
    }

    /// A link to this node came up.
    pub(crate) fn link_began(&mut self, peer: &NodeName) {
        if (self.peers.get(peer)).is_some_and(|plan| plan.place != Place::Linked) {
            self.returned(peer);
        }
    }

    /// A node that stops or leaves closes its links. Silence is a lost host or a broken path.
    pub(crate) fn link_ended(&mut self, peer: &NodeName, why: &str) {
        let plan = self.peers.get_mut(peer);
        let Some(plan) = plan.filter(|plan| plan.place == Place::Linked) else {
            return;
        };
        let was_silent = why == "net_tick_timeout" || why == DownReason::TickTimeout.to_string();
        if plan.word == Word::Draining || was_silent || !plan.holds() {
            self.peers.remove(peer);
        } else {
            (plan.place, plan.until) = (Place::Away, Some(limit()));
        }
    }

    /// Learns from an event of the engine, which also knows of changes that no watcher reported.
    pub(crate) fn follow(&mut self, event: &Event) {
        match event {
            Event::Connected { peer } => self.link_began(peer),
            Event::Lost { peer, why } => self.link_ended(peer, why),
            Event::CannotConnect { peer, reason } => match self.peers.get(peer) {
                _ if *reason == Reason::Left => self.insert(peer, Word::Left, Place::Away, None),
                // The node is back, and something else is wrong.
                Some(_) if reason.is_lasting() => drop(self.peers.remove(peer)),
                // A node that has left has no link over which it could announce its stop.
                Some(plan) if plan.word == Word::Left && plan.holds() => {
                    self.insert(peer, Word::Stopping, Place::Away, Some(limit()));
                }
                _ => {}
            },
            Event::Forgotten { peer } => {
                self.link_ended(peer, "");
                if let Some(plan) = self.peers.get_mut(peer) {
                    plan.place = Place::Forgotten;
                    plan.until.get_or_insert_with(limit);
                }
            }
            _ => {}
        }
    }

    fn returned(&mut self, peer: &NodeName) {
        self.peers.remove(peer);
        self.back.retain(|_, until| is_ahead(*until));
        self.back.insert(peer.clone(), Instant::now() + WARM_UP);
    }

    fn insert(&mut self, peer: &NodeName, word: Word, place: Place, until: Option<Instant>) {
        (self.peers).retain(|_, plan| plan.holds() || plan.place == Place::Linked);
        if self.peers.len() < MAX_PEERS || self.peers.contains_key(peer) {
            self.peers.insert(peer.clone(), Plan { word, place, until });
        }
    }
}

fn limit() -> Instant {
    Instant::now() + AWAY_LIMIT
}

fn is_ahead(moment: Instant) -> bool {
    Instant::now() < moment
}
