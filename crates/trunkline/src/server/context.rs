//! What the handlers of a server are given, and what they return.

use std::sync::Arc;

use serde::Serialize;
use tokio::task::JoinSet;
use trunkline_etf::{Checked, Pid, Term, term, to_checked};
use trunkline_node::{ExitReason, Process};

/// The server's own process, and the call that it is handling.
#[derive(Debug)]
pub struct Context {
    pub(super) process: Process,
    /// The caller's `{pid, tag}`, during a call.
    pub(super) from: Option<Term>,
    pub(super) stop: Option<Term>,
    /// Sends for timers, and for [`Caller`]s, which can outlive the server.
    pub(super) replier: Arc<Process>,
    /// The running timers. Dropping the set cancels them.
    pub(super) timers: JoinSet<()>,
}

impl Context {
    /// The server's pid.
    pub fn pid(&self) -> Pid {
        self.process.pid()
    }

    /// The server's process, to send, link, monitor and trap exits.
    pub const fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// The client of the present call, to answer after [`Reply::later`]. Outside of a call there is
    /// no client, and its reply is dropped.
    pub fn caller(&self) -> Caller {
        Caller {
            from: self.from.clone().unwrap_or_default(),
            replier: Arc::clone(&self.replier),
        }
    }

    /// `GenServer.reply/2` from the server's own process. Over a link the reply arrives in order with the
    /// server's messages, and before its exit. [`Reply`] says what happens without a link.
    pub async fn reply(&self, caller: Caller, reply: impl Into<Reply>) {
        let reply: Reply = reply.into();
        reply.send(&self.process, &caller.from).await;
    }

    /// Stops the server when the handler returns. A call still gets its reply. `()` is `:normal`.
    pub fn stop(&mut self, reason: impl ExitReason) {
        self.stop = Some(reason.into_reason());
    }
}

/// A client that waits for a reply: `from` in `handle_call/3`. Any task can hold it.
#[derive(Debug)]
pub struct Caller {
    from: Term,
    replier: Arc<Process>,
}

impl Caller {
    /// The calling process.
    pub fn pid(&self) -> Option<&Pid> {
        self.from.as_tuple()?.first()?.as_pid()
    }

    /// `GenServer.reply/2` from another task. The reply is dropped if the client is gone. In a
    /// handler use [`Context::reply`], which keeps the order of the server's messages.
    pub async fn reply(self, reply: impl Into<Reply>) {
        let reply: Reply = reply.into();
        reply.send(&self.replier, &self.from).await;
    }
}

/// The answer to a call: `value.into()`, or [`Reply::later`].
///
/// A server never waits for a dial in order to reply. Over a link a reply keeps its order with the
/// server's messages, and waits while that link is full. If the caller's node has no link, the reply
/// waits for a dial in the background, and later messages may overtake it. It is dropped if that dial
/// fails, if 1,024 replies or 1 MiB already wait for that node, or if replies wait for 64 other nodes.
///
/// A value without a term, such as NaN, is sent as `{:error, {:bad_reply, text}}`.
#[derive(Debug)]
#[must_use]
pub struct Reply(Option<Checked>);

impl Reply {
    /// `{:noreply, state}`: the server answers later, through [`Context::caller`].
    pub const fn later() -> Self {
        Self(None)
    }

    pub(super) fn of_term(term: &Term) -> Self {
        Self(Some(term.into()))
    }

    pub(super) async fn send(self, sender: &Process, from: &Term) {
        if let Some(reply) = self.0
            && let Err(why) = sender.reply_or_defer(from, &reply).await
        {
            tracing::debug!("a reply is dropped: {why}");
        }
    }
}

impl<T: Serialize> From<T> for Reply {
    fn from(value: T) -> Self {
        match to_checked(&value) {
            Ok(reply) => Self(Some(reply)),
            Err(why) => {
                tracing::error!("cannot encode a reply: {why}");
                Self::of_term(&term!({error, {bad_reply, (why.to_string().as_str())}}))
            }
        }
    }
}
