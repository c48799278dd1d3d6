//! A peer dials this node.

use trunkline_proto::handshake::{Race, race};
use trunkline_proto::{Instant, NodeName};

use super::outgoing::{Attempt, Trying};
use super::{Numbered, Peers};
use crate::DownReason;
use crate::establish::handshake::acceptor::Verdict;

impl<C: Clone, W> Peers<C, W> {
    /// A node calls, and has shown its name. Returns the number of the call and the answer. `None`:
    /// the answer is `nok`, and the call is over.
    pub(crate) fn called(&mut self, now: Instant, name: &NodeName) -> Option<(u64, Verdict)> {
        if self.closed {
            return None;
        }
        let number = self.number();
        self.with(name, |peers, peer| {
            let verdict = match peer.attempt.as_ref().map(|attempt| attempt.state) {
                _ if peer.is_connected() => Verdict::Alive,
                Some(Trying::Dials(_)) if race(&peers.me, name) == Race::Ours => return None,
                Some(Trying::Dials(dial)) => {
                    peers.yield_dial(now, peer, dial);
                    Verdict::Simultaneous
                }
                _ => Verdict::Accept,
            };
            peer.calls.insert(number, false);
            Some((number, verdict))
        })
    }

    /// An incoming node asks for a name, and gets this one. `None` if the name is in use.
    pub(crate) fn called_nameless(&mut self, name: &NodeName) -> Option<u64> {
        if self.peers.contains_key(name) {
            return None;
        }
        let number = self.number();
        self.with(name, |_, peer| peer.calls.insert(number, false));
        Some(number)
    }

    /// The peer has proved the cookie, and is told so next: it drops its other connections then,
    /// and so does this node. False: a later call or dial has overtaken this call, which has to
    /// end.
    pub(crate) fn proved(&mut self, name: &NodeName, call: u64) -> bool {
        self.with(name, |peers, peer| {
            let is_newest = !peer.is_overtaken(call);
            if is_newest {
                peer.calls.insert(call, true);
                peers.stop(peer, &DownReason::Replaced);
            }
            is_newest
        })
    }

    /// A call has ended, with a connection or without. False: the connection is not wanted, and has
    /// to be dropped.
    pub(crate) fn accepted(
        &mut self,
        now: Instant,
        name: &NodeName,
        call: u64,
        connection: Option<C>,
    ) -> bool {
        self.with(name, |peers, peer| {
            let is_known = peer.calls.remove(&call).is_some();
            if let Some(connection) = connection.filter(|_| !peers.closed)
                && is_known
                && !peer.is_overtaken(call)
            {
                let number = call;
                peers.install(peer, Numbered { number, connection });
                return true;
            }
            let awaits = |it: &Attempt| matches!(it.state, Trying::AwaitsCall(_));
            if peer.calls.is_empty() && peer.attempt.as_ref().is_some_and(awaits) {
                peers.call_is_over(now, peer);
            }
            false
        })
    }
}
