//! Processes of this node.
//!
//! [`Process`] is what a process holds of itself; [`Inner`] is what the node holds of it. `spawn`
//! runs futures as processes, `remote_spawn` starts processes on other nodes.

mod blocking;
mod reason;
mod receive;
mod remote_spawn;
mod send;
mod signals;
mod spawn;
mod typed;

use std::fmt;
use std::sync::Arc;

use trunkline_etf::{Atom, Pid, Reference, atom};

pub use reason::ExitReason;
pub use receive::{Mark, RecvError};
pub use remote_spawn::SpawnError;
pub(crate) use spawn::{Role, Task, panicked};
pub use typed::Typed;

use self::receive::Received;
use crate::process_table::Inner;
use crate::router::Router;
use crate::{AliasMode, MaxMailbox, Node};

/// A process of this node: it has a pid, receives, sends, links and monitors.
///
/// [`Node::spawn`](crate::Node::spawn) runs a future as a process, which ends when the future
/// returns or panics, or by an exit signal. [`Node::process`](crate::Node::process) makes a process
/// for any other code. It ends when this is dropped, for the reason `shutdown` ([`Process::end`]
/// gives another), or by an exit signal.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use trunkline_etf::term;
/// use trunkline_node::{Message, Node};
/// use trunkline_proto::Cookie;
///
/// let node = Node::builder("me@127.0.0.1".parse()?).cookie(Cookie::new("secret")?).start().await?;
/// let echo = node.spawn(async |mut process| {
///     while let Some(Message::Term(question)) = process.recv().await {
///         let Some([asker, word]) = question.as_tuple() else { continue };
///         let Some(asker) = asker.as_pid() else { continue };
///         process.send(asker, term!({echo, (word)})).await.ok();
///     }
/// });
/// let mut me = node.process();
/// me.send(&echo, term!({(me.pid()), hello})).await?;
/// assert_eq!(me.recv().await, Some(Message::Term(term!({echo, hello}))));
/// # Ok(())
/// # }
/// ```
pub struct Process {
    router: Arc<Router>,
    inner: Arc<Inner>,
    received: Received,
}

/// Shows the pid, the name and the number of messages, never the messages.
impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process")
            .field("pid", &self.inner.label())
            .field("waiting", &self.waiting())
            .field("node", &self.router)
            .finish_non_exhaustive()
    }
}

impl Node {
    /// A process for code that is no task of its own: a pid that others can send to, link and
    /// monitor. [`Node::spawn`] runs a future as a process.
    pub fn process(&self) -> Process {
        let inner = self.router.new_process(None);
        Process::new(Arc::clone(&self.router), inner)
    }
}

impl Process {
    pub(crate) fn new(router: Arc<Router>, inner: Arc<Inner>) -> Self {
        Self {
            router,
            inner,
            received: Received::default(),
        }
    }

    pub(crate) const fn router(&self) -> &Arc<Router> {
        &self.router
    }

    pub(crate) const fn inner(&self) -> &Arc<Inner> {
        &self.inner
    }

    /// The process's pid.
    pub fn pid(&self) -> Pid {
        self.inner.pid.clone()
    }

    /// Whether exit signals come as [`Message::Exit`](crate::Message::Exit), as
    /// `process_flag(trap_exit, Trap)`. Default: no, they end the process unless their reason is
    /// `normal`. What it was before is returned.
    pub fn trap_exit(&self, trap: bool) -> bool {
        let mut signals = self.router.lock_signals();
        signals.trap_exit(self.inner.number, trap)
    }

    /// How much may wait for this process; `None` (the default): any amount. What it was before is
    /// returned.
    ///
    /// All that has not been received counts, what [`recv_matching`](Self::recv_matching) has
    /// looked at and left too.
    pub fn max_mailbox(&self, limit: Option<MaxMailbox>) -> Option<MaxMailbox> {
        self.inner.set_limited(limit.is_some());
        self.inner.mailbox.set_limit(limit, self.received.held())
    }

    /// How many messages were dropped because the mailbox was full
    /// ([`WhenFull::DropNew`](crate::WhenFull::DropNew)).
    pub fn dropped(&self) -> u64 {
        self.inner.mailbox.dropped()
    }

    /// Gives the process a name, that it has until it ends or is unregistered. `false` when it has
    /// one already, or another process of this node has it; `undefined` is no name.
    pub fn register(&self, name: &Atom) -> bool {
        self.router.register(name, &self.inner)
    }

    /// Which process of this node has this name.
    pub fn whereis(&self, name: &Atom) -> Option<Pid> {
        let process = self.router.processes.find_name(name)?;
        Some(process.pid.clone())
    }

    /// An alias: others can send to it as to the pid, until it is given up.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let builder = trunkline_node::Node::builder("me@127.0.0.1".parse()?);
    /// # let node = builder.cookie(trunkline_proto::Cookie::new("secret")?).start().await?;
    /// use trunkline_node::AliasMode;
    ///
    /// let process = node.process();
    /// let alias = process.alias(AliasMode::Explicit);
    /// process.send(&alias, trunkline_etf::term!(hello)).await?;
    /// assert!(process.unalias(&alias));
    /// # Ok(())
    /// # }
    /// ```
    pub fn alias(&self, mode: AliasMode) -> Reference {
        let alias = self.router.processes.reference();
        let mut signals = self.router.lock_signals();
        signals.alias(self.inner.number, &alias, mode);
        alias
    }

    /// Gives an alias up. From its return on nothing comes by it. `false` when it was none.
    pub fn unalias(&self, alias: &Reference) -> bool {
        let mut signals = self.router.lock_signals();
        signals.unalias(self.inner.number, alias)
    }

    /// Ends the process for this reason; `normal` leaves linked processes alive. The future of a
    /// spawned process runs on, but no signal reaches it any more.
    pub fn end(self, reason: impl ExitReason) {
        self.router.end_process(&self.inner, reason.into_reason());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A spawned process ends with its future.
        if self.inner.future.is_none() {
            self.router
                .end_process(&self.inner, atom!("shutdown").into());
        }
    }
}
