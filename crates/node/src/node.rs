//! The handle of a running node.

use std::any::Any;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use thiserror::Error;
use tokio_util::sync::DropGuard;
use trunkline_etf::{Atom, Pid};
pub use trunkline_proto::handshake::Connected;
use trunkline_proto::{Creation, NodeName, Reason};

use crate::ids::atom_of;
use crate::router::Router;
use crate::{Nameless, NodeBuilder, Target, WantsCookie};

/// A node of an Erlang cluster, hidden unless it was built [`visible`](NodeBuilder::visible). A
/// cheap handle; the node stops, and its connections end, with the last one.
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) router: Arc<Router>,
    pub(crate) services: Arc<Services>,
    _running: Option<Arc<Running>>,
}

/// The servers that start at their first use. Their types belong to higher layers.
#[derive(Debug, Default)]
pub(crate) struct Services {
    pub(crate) global: OnceLock<Box<dyn Any + Send + Sync>>,
    pub(crate) scopes: Mutex<HashMap<Atom, Box<dyn Any + Send + Sync>>>,
}

/// Ends the node when the last handle goes.
#[derive(Debug)]
struct Running {
    router: Arc<Router>,
    _guard: DropGuard,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.router.close();
        self.router.end_processes();
        self.router.disconnect_all();
    }
}

impl Node {
    /// Begins to set up a node with this name.
    ///
    /// ```no_run
    /// # async fn start(cookie: trunkline_proto::Cookie) -> Result<(), Box<dyn std::error::Error>> {
    /// use trunkline_node::{Node, Target};
    ///
    /// let node = Node::builder("me@10.0.0.5".parse()?).cookie(cookie).start().await?;
    /// node.connect(&Target::new("app@10.0.0.1".parse()?)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(name: NodeName) -> NodeBuilder {
        NodeBuilder::new(name)
    }

    /// Begins to set up a node without a name: the first node that it connects to gives it one,
    /// `XXXXXXXXXXXXX@host` (`-name undefined` in Erlang). For clients that come and go: a name of
    /// its own for each would be an atom that its peers never forget.
    ///
    /// ```no_run
    /// # async fn start(cookie: trunkline_proto::Cookie) -> Result<(), Box<dyn std::error::Error>> {
    /// use trunkline_node::{Node, Target};
    ///
    /// let app = Target::new("app@10.0.0.1".parse()?);
    /// let node = Node::nameless("10.0.0.5").cookie(cookie).start_through(&app).await?;
    /// println!("I am {}", node.name());
    /// # Ok(())
    /// # }
    /// ```
    pub fn nameless(host: impl Into<String>) -> NodeBuilder<WantsCookie, Nameless> {
        NodeBuilder::nameless(host.into())
    }

    pub(crate) fn new(router: Arc<Router>, guard: DropGuard) -> Self {
        let running = Running {
            router: Arc::clone(&router),
            _guard: guard,
        };
        Self {
            router,
            services: Arc::default(),
            _running: Some(Arc::new(running)),
        }
    }

    /// A handle for the node's own servers. It does not keep the node running, and has no access to
    /// [`Services`].
    pub(crate) fn unowned(&self) -> Self {
        Self {
            router: Arc::clone(&self.router),
            services: Arc::default(),
            _running: None,
        }
    }

    /// The node's name.
    pub fn name(&self) -> &NodeName {
        &self.router.settings.route.me
    }

    /// Which incarnation it is.
    pub fn creation(&self) -> Creation {
        self.router.settings.creation
    }

    /// Where it listens; `None` when it only dials.
    pub fn port(&self) -> Option<u16> {
        self.router.settings.port
    }

    /// Connects to a node; at once when the connection exists. When both sides dial at the same
    /// moment this is good with whichever connection comes to be. Cancel safe: an attempt goes on
    /// to its end.
    ///
    /// # Errors
    /// Why there is no connection. Nothing of the attempt is left behind.
    pub async fn connect(&self, target: &Target) -> Result<Connected, ConnectError> {
        let connected = self.router.connect(target).await;
        connected
            .map(|connection| connection.info.clone())
            .map_err(ConnectError)
    }

    /// What was agreed with a connected node.
    pub fn connection(&self, peer: &NodeName) -> Option<Connected> {
        let connection = self.router.connection(&atom_of(peer))?;
        Some(connection.info.clone())
    }

    /// The tick time to use with a connected node from now on: its own `net_ticktime`.
    pub fn set_tick_time(&self, peer: &NodeName, tick_time: Duration) {
        if let Some(connection) = self.router.connection(&atom_of(peer)) {
            connection.set_tick_time(tick_time);
        }
    }

    /// Gives a process of this node a name. `false` when it has one already or is not there, or
    /// another process has the name; `undefined` is no name.
    pub fn register(&self, name: &Atom, pid: &Pid) -> bool {
        let found = self.router.processes.find(pid);
        found.is_some_and(|process| self.router.register(name, &process))
    }

    /// Takes a name from the process that has it. `false`: no process has it.
    pub fn unregister(&self, name: &Atom) -> bool {
        self.router.processes.unregister(name)
    }

    /// Which process of this node has this name.
    pub fn whereis(&self, name: &Atom) -> Option<Pid> {
        let process = self.router.processes.find_name(name)?;
        Some(process.pid.clone())
    }

    /// All names that processes of this node have, sorted.
    pub fn registered(&self) -> Vec<Atom> {
        let mut names = self.router.processes.names();
        names.sort();
        names
    }

    /// Whether a process of this node lives, as `is_process_alive/1`: one that an exit signal has
    /// reached does not, though its future may run to the next point where it waits.
    pub fn is_alive(&self, pid: &Pid) -> bool {
        let found = self.router.processes.find(pid);
        found.is_some_and(|process| !process.is_over())
    }

    /// Whether a message waits in the mailbox of this local process.
    // For the crate `trunkline`. It is no part of the public API.
    #[doc(hidden)]
    pub fn has_messages(&self, pid: &Pid) -> bool {
        let found = self.router.processes.find(pid);
        found.is_some_and(|process| process.waiting() > 0)
    }
}

/// A connection attempt failed. Nothing of it is left behind.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct ConnectError(Reason);

impl ConnectError {
    /// Why, in the words that every part of the project uses.
    pub const fn reason(&self) -> &Reason {
        &self.0
    }

    /// Why, in the words that every part of the project uses.
    pub fn into_reason(self) -> Reason {
        self.0
    }
}
