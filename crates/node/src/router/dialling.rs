//! Dials other nodes.

use std::sync::Arc;

use tokio::time::Instant;
use trunkline_proto::handshake::Local;
use trunkline_proto::{NodeName, Reason};

use super::Router;
use crate::Target;
use crate::connection::{self, Connection};
use crate::establish::handshake::Framed;
use crate::establish::handshake::initiator::{self, OnAlive};
use crate::peers::closed;

/// Reports the result of a dial when dropped. So the report also comes when the node closes, or
/// when the dial panics in a resolver, which is code of the program.
struct Dial {
    router: Arc<Router>,
    peer: NodeName,
    number: u64,
    result: Option<Result<Arc<Connection>, Reason>>,
}

impl Drop for Dial {
    fn drop(&mut self) {
        let result = self.result.take().unwrap_or(Err(closed()));
        self.router.dialled(&self.peer, self.number, result);
    }
}

impl Router {
    /// Starts a task that dials a node. [`Step::Cancel`](crate::peers::Step::Cancel) ends it early.
    pub(crate) fn dial(self: &Arc<Self>, number: u64, target: Target, until: Instant) {
        let Some(cancelled) = self.dial_token(number) else {
            return;
        };
        let mut dial = Dial {
            router: Arc::clone(self),
            peer: target.name.clone(),
            number,
            result: None,
        };
        let task = format!("dialling {}", target.name);
        self.life.spawn(task, async move {
            dial.result = tokio::select! {
                // A cancelled dial takes no further step. If it answered the challenge, the peer
                // would get a connection that this node drops.
                biased;
                () = cancelled.cancelled() => None,
                result = dial.router.dial_now(number, &target, until) => Some(result),
            };
            drop(dial);
        });
    }

    async fn dial_now(
        &self,
        number: u64,
        target: &Target,
        until: Instant,
    ) -> Result<Arc<Connection>, Reason> {
        let peer = &target.name;
        let settings = &self.settings;
        let cookie = {
            let admission = self.admission();
            if !admission.admits(peer) {
                return Err(Reason::NotAllowed { here: true });
            }
            admission.cookie_of(peer).clone()
        };

        let me = settings.route.me.clone();
        let me = Local::new(me, settings.flags, settings.creation);
        let on_alive = || {
            if self.is_connected(peer) {
                // The peer has dialled this node in the meantime, and its `alive` refers to that
                // connection.
                OnAlive::GiveUp
            } else {
                settings.on_alive
            }
        };

        let route = &settings.route;
        let connected = initiator::connect(route, me, target, on_alive, &cookie, until).await;
        let (connected, framed) = connected?;
        Ok(self.new_connection(connected, number, framed))
    }

    /// Creates a connection after its handshake.
    pub(crate) fn new_connection(
        &self,
        connected: trunkline_proto::handshake::Connected,
        number: u64,
        framed: Framed,
    ) -> Arc<Connection> {
        let settings = connection::Settings {
            tick_time: self.settings.tick_time,
            tick_intensity: self.settings.tick_intensity,
            sending: self.settings.sending,
            messages: self.settings.messages,
        };
        let socket = framed.into_parts();
        Connection::new(connected, number, socket, settings, &self.budget)
    }
}
