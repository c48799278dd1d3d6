//! Plain dialling, as libcluster does it: the node connects each listed name every five seconds,
//! and disconnects what has left the list.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::agent::Wake;
use crate::shared::Shared;

/// The process that does this in one node.
#[derive(Clone, Debug)]
pub(crate) struct Dialler {
    node: usize,
    /// Distinguishes it from earlier ones of the same node.
    life: u64,
    questions: u64,
    /// The last answer of the source.
    listed: BTreeSet<usize>,
}

impl Dialler {
    /// It starts with its node, and asks the source at once.
    pub(crate) fn start(node: usize, shared: &mut Shared) -> Self {
        let life = shared.number();
        shared.wake(node, life, Duration::ZERO, Wake::Ask);
        Self {
            node,
            life,
            questions: 0,
            listed: BTreeSet::new(),
        }
    }

    pub(crate) fn woken(&mut self, life: u64, wake: Wake, shared: &mut Shared) {
        if life != self.life || !shared.otp.is_alive(self.node) {
            return;
        }
        match wake {
            Wake::Ask => {
                self.questions += 1;
                let (wait, answer) = shared.ask(self.node, self.questions);
                shared.wake(self.node, life, wait, Wake::Answer(Box::new(answer)));
            }
            Wake::Answer(answer) => {
                if let Ok(answer) = *answer {
                    let peers = answer.peers.iter();
                    let listed = peers.filter_map(|peer| shared.number_of(&peer.node));
                    self.follow(listed.collect(), shared);
                }
                shared.wake(self.node, life, shared.interval, Wake::Ask);
            }
            _ => {}
        }
    }

    /// All dials start at once, so a peer that doesn't answer delays no other.
    fn follow(&mut self, listed: BTreeSet<usize>, shared: &mut Shared) {
        for peer in self.listed.difference(&listed) {
            shared.otp.disconnect(self.node, *peer);
        }
        for peer in listed.iter().filter(|peer| **peer != self.node) {
            shared.otp.call(self.node, *peer);
        }
        self.listed = listed;
    }
}
