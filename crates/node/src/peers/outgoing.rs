//! This node dials a peer.

use std::time::Duration;

use trunkline_proto::{Instant, NodeName, Reason};

use super::{Numbered, Peer, Peers, Step, closed};
use crate::Target;

/// Pause after a dial that lost against the peer's own. Doubles each time. OTP dials once
/// and leaves the rest to the next sender; here the peer's own attempt may fail, or this node may
/// listen nowhere.
const PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// At most this many dials of one attempt yield to a call of the peer. A caller without the cookie
/// can use the peer's name.
const MAX_YIELDS: u32 = 5;

/// This node wants to connect.
#[derive(Debug)]
pub(super) struct Attempt {
    pub(super) target: Target,
    pub(super) until: Instant,
    pub(super) yields: u32,
    pub(super) pause: Duration,
    pub(super) state: Trying,
    /// Why the last dial failed, if that was not for lack of time.
    pub(super) why: Option<Reason>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Trying {
    Dials(u64),
    /// A call of the peer goes first.
    AwaitsCall(Instant),
    /// The peer said `nok`.
    Pauses(Instant),
}

impl<C: Clone, W> Peers<C, W> {
    /// Answers `waiting` with a connection, and makes one where there is none.
    pub(crate) fn connect(&mut self, now: Instant, target: &Target, waiting: W) {
        self.with(&target.name, |peers, peer| {
            if let Some(up) = &peer.up {
                let answer = Step::Answer(waiting, Ok(up.connection.clone()));
                return peers.steps.push_back(answer);
            }
            peer.waiting.push(waiting);
            if peers.closed {
                peers.fail(peer, &closed());
            } else if peer.attempt.is_none() && peer.next.is_none() {
                peer.attempt = Some(Attempt {
                    target: target.clone(),
                    until: now + peers.limit,
                    yields: 0,
                    pause: PAUSE,
                    state: Trying::Pauses(now),
                    why: None,
                });
                peers.go_on(now, peer);
            }
        });
    }

    /// A dial has ended. False: its connection is not wanted any more, and has to be dropped.
    pub(crate) fn dialled(
        &mut self,
        now: Instant,
        name: &NodeName,
        number: u64,
        result: Result<C, Reason>,
    ) -> bool {
        self.with(name, |peers, peer| {
            let has_proved = peer.has_proved();
            let attempt = peer.attempt.as_mut();
            let Some(attempt) = attempt.filter(|it| it.state == Trying::Dials(number)) else {
                return false;
            };

            match result {
                Ok(connection) => {
                    peer.attempt = None;
                    // The peer has dropped any other one for it.
                    peers.install(peer, Numbered { number, connection });
                    return true;
                }
                // The peer's own call came to a connection meanwhile.
                Err(_) if peer.up.is_some() || peer.next.is_some() => peer.attempt = None,
                Err(Reason::LostRace) => peers.pause(now, peer),
                // `alive` may mean the connection that the peer has just been acknowledged.
                Err(Reason::AlreadyConnected) if has_proved => peers.pause(now, peer),
                Err(why) => {
                    // A dial for which there was no time left explains less than the one before.
                    let known = attempt.why.take().filter(|_| now >= attempt.until);
                    peers.fail(peer, &known.unwrap_or(why));
                }
            }
            false
        })
    }

    /// A pause or a wait for a call is over.
    pub(crate) fn handle_timeout(&mut self, now: Instant, name: &NodeName) {
        self.with(name, |peers, peer| {
            let Some(attempt) = &peer.attempt else {
                return;
            };
            match attempt.state {
                Trying::Pauses(until) if now >= until && now >= attempt.until => {
                    peers.fail(peer, &Reason::LostRace);
                }
                Trying::Pauses(until) if now >= until => peers.go_on(now, peer),
                Trying::AwaitsCall(until) if now >= until => peers.call_is_over(now, peer),
                _ => {}
            }
        });
    }

    /// A call of the peer wins the race against this dial. The dial goes on if calls have taken
    /// enough of its time.
    pub(super) fn yield_dial(&mut self, now: Instant, peer: &mut Peer<C, W>, number: u64) {
        if let Some(attempt) = &mut peer.attempt
            && let Some(until) = attempt.yields(now, self.limit)
        {
            attempt.yields += 1;
            self.steps.push_back(Step::Cancel { number });
            self.wait(peer, Trying::AwaitsCall(until), until);
        }
    }

    /// Nothing came of the call that went first.
    pub(super) fn call_is_over(&mut self, now: Instant, peer: &mut Peer<C, W>) {
        match &peer.attempt {
            // No dial has met it, so there is nothing to wait for.
            Some(attempt) if attempt.yields == 0 => self.dial(peer),
            _ => self.pause(now, peer),
        }
    }

    /// The peer dials too. A dial would meet its next call again.
    fn pause(&mut self, now: Instant, peer: &mut Peer<C, W>) {
        if let Some(attempt) = &mut peer.attempt {
            let until = (now + attempt.pause).min(attempt.until);
            attempt.pause = (attempt.pause * 2).min(LONGEST_PAUSE);
            attempt.why = Some(Reason::LostRace);
            self.wait(peer, Trying::Pauses(until), until);
        }
    }

    /// Dials, unless a call of the peer is under way.
    fn go_on(&mut self, now: Instant, peer: &mut Peer<C, W>) {
        let attempt = peer.attempt.as_ref();
        match attempt.and_then(|it| it.yields(now, self.limit)) {
            Some(until) if !peer.calls.is_empty() => {
                self.wait(peer, Trying::AwaitsCall(until), until);
            }
            _ => self.dial(peer),
        }
    }

    fn dial(&mut self, peer: &mut Peer<C, W>) {
        let number = self.number();
        if let Some(attempt) = &mut peer.attempt {
            attempt.state = Trying::Dials(number);
            self.steps.push_back(Step::Dial {
                number,
                target: attempt.target.clone(),
                until: attempt.until,
            });
        }
    }

    fn wait(&mut self, peer: &mut Peer<C, W>, state: Trying, until: Instant) {
        if let Some(attempt) = &mut peer.attempt {
            attempt.state = state;
            let peer = peer.name.clone();
            self.steps.push_back(Step::Wait { peer, until });
        }
    }

    pub(super) fn fail(&mut self, peer: &mut Peer<C, W>, why: &Reason) {
        peer.attempt = None;
        for waiting in peer.waiting.drain(..) {
            let answer = Step::Answer(waiting, Err(why.clone()));
            self.steps.push_back(answer);
        }
    }
}

impl Attempt {
    /// Until when this attempt yields to a call of the peer. `None`: it doesn't, so that calls
    /// without a proof always leave time for a dial.
    fn yields(&self, now: Instant, limit: Duration) -> Option<Instant> {
        let left = self.until.saturating_since(now);
        (self.yields < MAX_YIELDS && left >= limit / 2).then(|| now + left / 2)
    }
}
