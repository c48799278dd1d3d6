//! Requests to join peers, and how a member makes them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use trunkline_node::Target;
use trunkline_node::probe::{Depth, ProbeConfig};
use trunkline_proto::{Creation, NodeName, Reason, Step};

use crate::MemberEvent;
use crate::own_name::probe;

/// How often a peer that can't join yet is probed, because it may be gone. That is for each 16
/// peers that wait, so that the probes of a cold start don't grow with the square of the fleet.
const PROBE_AGAIN: Duration = Duration::from_secs(10);

/// Accepts peers that should join the mesh of our node.
#[derive(Clone, Debug)]
pub(crate) struct Joining {
    requests: mpsc::UnboundedSender<Request>,
    /// How many calls of [`join`](Self::join) run.
    waiting: Arc<AtomicU32>,
}

/// The other end of a [`Joining`].
#[derive(Debug)]
pub(crate) struct Requests(pub(super) mpsc::UnboundedReceiver<Request>);

/// A peer that has greeted us, and its incarnation.
#[derive(Clone, Debug)]
pub(super) struct Greeted {
    pub(super) target: Target,
    pub(super) creation: Creation,
}

#[derive(Debug)]
pub(super) enum Request {
    Join(Greeted, oneshot::Sender<Result<(), Reason>>),
    /// The peer should not be joined any more.
    GiveUp(NodeName),
    /// A listed peer doesn't answer.
    Unanswered,
    Up(NodeName),
    Down(NodeName),
    /// All visible links of our node.
    Links(BTreeSet<NodeName>),
}

impl Joining {
    pub(crate) fn channel() -> (Self, Requests) {
        let (sender, requests) = mpsc::unbounded_channel();
        let joining = Self {
            requests: sender,
            waiting: Arc::default(),
        };
        (joining, Requests(requests))
    }

    /// Joins `target`, which greeted us as `creation`, to the mesh of our node as soon as the join
    /// will hold. Fails when that incarnation is gone. Dropping the future gives up.
    pub(crate) async fn join(
        &self,
        probing: &ProbeConfig,
        target: Target,
        creation: Creation,
    ) -> Result<(), Reason> {
        let probing = ProbeConfig {
            depth: Depth::Greeting,
            ..probing.clone()
        };
        let (answer, answered) = oneshot::channel();
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _wanted = Wanted(self, target.name.clone());
        let greeted = Greeted {
            target: target.clone(),
            creation,
        };
        self.send(Request::Join(greeted, answer));
        let gone = async {
            loop {
                sleep(PROBE_AGAIN).await;
                sleep(PROBE_AGAIN * (self.waiting.load(Ordering::Relaxed) / 16)).await;
                probe(&probing, &target).await.result?;
            }
        };
        tokio::select! {
            result = answered => result.unwrap_or_else(|_| closed()),
            result = gone => result,
        }
    }

    /// Ends a waiting [`join`](Self::join).
    pub(crate) fn give_up(&self, peer: &NodeName) {
        self.send(Request::GiveUp(peer.clone()));
    }

    /// A listed peer doesn't answer the agent.
    pub(crate) fn unanswered(&self) {
        self.send(Request::Unanswered);
    }

    /// An event of a visible link.
    pub(crate) fn event(&self, event: &MemberEvent) {
        match event {
            MemberEvent::LinkUp(peer) => self.send(Request::Up(peer.clone())),
            MemberEvent::LinkDown(peer, _) => self.send(Request::Down(peer.clone())),
            _ => {}
        }
    }

    pub(crate) fn links(&self, visible: BTreeSet<NodeName>) {
        self.send(Request::Links(visible));
    }

    fn send(&self, request: Request) {
        // If the joiner has ended, the request has no effect any more.
        self.requests.send(request).ok();
    }
}

struct Wanted<'a>(&'a Joining, NodeName);

impl Drop for Wanted<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
        self.0.give_up(&self.1);
    }
}

pub(super) const fn closed() -> Result<(), Reason> {
    Err(Reason::Closed {
        step: Step::Connect,
    })
}
