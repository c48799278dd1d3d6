//! Messages of the application. If a link is missing, `net_kernel` dials.

use std::time::Duration;

use super::global::Message;
use super::links::Waiting;
use super::{Event, Otp};

/// The time between two calls of [`Otp::keep_calling`].
const CALL_INTERVAL: Duration = Duration::from_secs(1);

impl Otp {
    /// `node` sends a message to each of these nodes that it is linked to.
    pub fn send_to(&mut self, node: usize, to: &[usize]) {
        for peer in to {
            if self.is_linked(node, *peer) {
                self.tell(node, *peer, Message::Any);
            }
        }
    }

    /// `node` sends a message to `peer`, and dials it if they have no link.
    pub fn call(&mut self, node: usize, peer: usize) {
        self.dial(node, peer, Waiting::Message);
    }

    /// `node` calls `peer` now and every second, until `node` ends.
    pub fn keep_calling(&mut self, node: usize, peer: usize) {
        if self.is_alive(node) {
            self.call(node, peer);
            let event = Event::Calls { node, peer };
            self.queue.add(self.now + CALL_INTERVAL, event);
        }
    }

    /// The application sends a message to all nodes.
    pub(super) fn chat(&mut self, node: usize) {
        let Some(chat) = self.config.chat else {
            return;
        };
        self.queue.add(self.now + chat, Event::Chats { node });
        for peer in (0..self.len()).filter(|peer| *peer != node) {
            self.call(node, peer);
        }
    }
}
