//! Retries the peers whose handshake failed, after our node's cookie has changed.

use alloc::vec::Vec;

use trunkline_proto::{Instant, Reason};

use crate::Engine;
use crate::timer::Timer;

impl Engine {
    /// Our node has another cookie now. Peers that may have refused the old one are tried at once.
    pub fn cookie_changed(&mut self, now: Instant) {
        self.advance(now);
        let mut refused = Vec::new();
        for (name, peer) in &self.peers {
            if let Some(
                Reason::CookieMismatch
                | Reason::DiffersFromHere { .. }
                | Reason::NotDialled
                | Reason::Booting,
            ) = peer.reason
            {
                refused.push(name.clone());
            }
        }
        for name in refused {
            self.unready(&name);
            if let Some(peer) = self.peers.get_mut(&name) {
                peer.fresh_start();
                peer.reason = None;
            }
            self.timers.cancel(&Timer::Attempt(name.clone()));
            self.settle(&name);
        }
    }
}
