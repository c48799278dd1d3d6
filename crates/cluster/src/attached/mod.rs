//! Controls a BEAM node that we did not start, through erpc over one hidden connection.
//!
//! No module of ours is loaded into it. We connect under a fixed name, run one watcher process
//! there (`watcher.rs`, `watching.rs`), and attach again whenever the connection is lost.

mod beam;
mod connect;
mod databases;
mod entry;
mod environment;
mod joining;
pub mod membership;
mod mesh;
mod resolver;
mod sampler;
mod session;
mod watcher;
mod watching;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt as _, join_all};
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::{CancellationToken, DropGuard};
use trunkline_node::probe::ProbeConfig;
use trunkline_node::{Node, Resolve, StartError, SystemResolver, Tls};
use trunkline_proto::{Cookie, NameError, NodeName, Reason, Step};
use trunkline_reconcile::healing::Path;
use trunkline_reconcile::sharing::{Entry, Question};
use trunkline_reconcile::{Attempt, Dial, Proof};

use self::beam::Beam;
pub use self::environment::NodeEnvironment;
use self::joining::{BrokenPaths, Joining};
use self::resolver::NodeResolver;
pub use self::sampler::{Sample, Sampler};
use crate::{Member, MemberError, MemberEvent, MemberEvents};

/// Which node to attach to, and how.
#[derive(Clone, Debug)]
pub struct AttachConfig {
    /// The node.
    pub node: NodeName,
    /// Its cookie.
    pub cookie: Cookie,
    /// Its port, if EPMD need not be asked. Peers are assumed to have the same port until the node
    /// says how it finds them (`-erl_epmd_port`, `erl_epmd_node_listen_port`).
    pub port: Option<u16>,
    /// The port of all port mappers. Default 4369.
    pub epmd_port: u16,
    /// How long one probe of a peer may take, all steps together. Default 5 s.
    pub connect_timeout: Duration,
    /// How many dials the node makes at once for us; each is a process there. Default 64.
    pub max_connects: usize,
    /// Resolves the host parts of names. If it finds nothing, the node is asked. Default: the
    /// operating system.
    pub resolver: Arc<dyn Resolve>,
    /// The TLS options for the node and its peers. Default: plain TCP.
    pub tls: Option<Tls>,
}

impl AttachConfig {
    /// The defaults for this node.
    pub fn new(node: NodeName, cookie: Cookie) -> Self {
        Self {
            node,
            cookie,
            port: None,
            epmd_port: trunkline_node::epmd::DEFAULT_PORT,
            connect_timeout: Duration::from_secs(5),
            max_connects: 64,
            resolver: Arc::new(SystemResolver),
            tls: None,
        }
    }

    /// The name under which we attach. A node accepts one agent: it refuses a second one with the
    /// same name.
    pub fn agent_name(&self) -> Result<NodeName, NameError> {
        format!("trunkline-{}@{}", self.node.alive(), self.node.host()).parse()
    }

    /// The name that our probes use towards peers.
    pub fn probe_name(&self) -> Result<NodeName, NameError> {
        format!("trunkline-probe-{}@{}", self.node.alive(), self.node.host()).parse()
    }
}

/// Reads the cookie of a node again.
pub trait ReadCookie: fmt::Debug + Send + Sync {
    /// The present cookie; `None` if there is none, or it can't have changed.
    fn read_cookie(&self) -> Option<Cookie>;

    /// The file or variable, for a person who has to correct it.
    fn place(&self) -> String;
}

/// The attached node as a [`Member`]. Dropping it closes the connection, which does not affect the
/// application.
pub struct Attached {
    name: NodeName,
    probing: ProbeConfig,
    session: Arc<RwLock<Option<Session>>>,
    broken: BrokenPaths,
    _stop: DropGuard,
}

/// The state while we are attached.
#[derive(Clone, Debug)]
struct Session {
    beam: Beam,
    probing: ProbeConfig,
    /// Set if `global` keeps the node's mesh complete. Peers then join it through this.
    joining: Option<Joining>,
}

impl Attached {
    /// Attaches to the node, and again whenever necessary, until the result is dropped. The node
    /// may start later than we do, and may restart.
    pub async fn start(config: AttachConfig) -> Result<(Self, MemberEvents), AttachError> {
        Self::start_with(config, None).await
    }

    /// As [`start`](Self::start), and reads the cookie again from `cookie_source` whenever the node
    /// refuses it.
    pub async fn start_with_cookie_source(
        config: AttachConfig,
        cookie_source: Arc<dyn ReadCookie>,
    ) -> Result<(Self, MemberEvents), AttachError> {
        Self::start_with(config, Some(cookie_source)).await
    }

    async fn start_with(
        config: AttachConfig,
        cookie_source: Option<Arc<dyn ReadCookie>>,
    ) -> Result<(Self, MemberEvents), AttachError> {
        let me = config.agent_name()?;
        let session = Arc::new(RwLock::new(None));
        let resolver: Arc<dyn Resolve> = Arc::new(NodeResolver {
            first: Arc::clone(&config.resolver),
            session: Arc::downgrade(&session),
        });
        let probing = ProbeConfig {
            cookie: Some(config.cookie.clone()),
            timeout: config.connect_timeout,
            epmd_port: config.epmd_port,
            peer_port: config.port,
            resolver: Arc::clone(&resolver),
            tls: config.tls.clone(),
            ..ProbeConfig::new(config.probe_name()?)
        };
        let mut node = Node::builder(me)
            .cookie(config.cookie.clone())
            .epmd_port(config.epmd_port)
            // A second agent must not replace the first one.
            .respect_existing()
            // The session decides when to dial.
            .auto_connect(false)
            .resolver(resolver);
        if let Some(tls) = config.tls {
            node = node.tls(tls);
        }
        let node = node.start().await?;
        let (events, received) = mpsc::unbounded_channel();
        let broken = BrokenPaths::default();
        let stop = CancellationToken::new();
        let keeper = session::Keeper {
            node,
            target: trunkline_node::Target {
                name: config.node.clone(),
                address: None,
                port: config.port,
            },
            probing: probing.clone(),
            cookie_source,
            session: Arc::clone(&session),
            broken: Arc::clone(&broken),
            events,
            reading: AtomicBool::new(false),
            noticed: Mutex::default(),
            dials: Arc::new(Semaphore::new(config.max_connects.max(1))),
        };
        tokio::spawn(stop.clone().run_until_cancelled_owned(keeper.run()));
        let attached = Self {
            name: config.node,
            probing,
            session,
            broken,
            _stop: stop.drop_guard(),
        };
        Ok((attached, received))
    }

    /// The name of the attached node.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Resolves hosts as probes do. If nothing else finds a host, the node is asked.
    pub fn resolver(&self) -> Arc<dyn Resolve> {
        Arc::clone(&self.probing.resolver)
    }

    /// The environment of the node.
    pub fn environment(&self) -> NodeEnvironment {
        let session = Arc::downgrade(&self.session);
        NodeEnvironment { session }
    }

    /// The visible and hidden nodes that are connected to the node, ours included.
    pub async fn neighbours(&self) -> Result<Neighbours, MemberError> {
        let beam = self.session()?.beam;
        let (visible, hidden) = tokio::join!(beam.nodes("visible"), beam.nodes("hidden"));
        Ok(Neighbours {
            visible: visible?,
            hidden: hidden?,
        })
    }

    fn session(&self) -> Result<Session, MemberError> {
        let session = self.session.read().unwrap_or_else(PoisonError::into_inner);
        session.clone().ok_or(MemberError::Detached)
    }
}

/// The nodes that are connected to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbours {
    /// `nodes()`.
    pub visible: BTreeSet<NodeName>,
    /// `nodes(hidden)`.
    pub hidden: BTreeSet<NodeName>,
}

impl Member for Attached {
    fn connect(&self, target: Dial, proof: Proof) -> BoxFuture<'_, Attempt> {
        async move {
            match self.session() {
                Ok(session) => connect::connect(&session, target, proof).await,
                Err(_) => detached().into(),
            }
        }
        .boxed()
    }

    fn look(&self, target: Dial) -> BoxFuture<'_, Attempt> {
        async move {
            // The probe is our own. It needs no attached node, and says nothing about one that is
            // away.
            let session = self.session();
            let probing = session.map_or_else(|_| self.probing.clone(), |s| s.probing);
            connect::look(&probing, target).await
        }
        .boxed()
    }

    fn links(&self) -> BoxFuture<'_, Result<BTreeSet<NodeName>, MemberError>> {
        async move {
            let session = self.session()?;
            let links = session.beam.nodes("connected").await?;
            if let Some(joining) = &session.joining {
                joining.links(&links);
            }
            Ok(links)
        }
        .boxed()
    }

    fn leave(&self) -> BoxFuture<'_, Result<(), MemberError>> {
        async move {
            let beam = self.session()?.beam;
            databases::release(&beam, &beam.name).await?;
            beam.global_disconnect().await
        }
        .boxed()
    }

    fn ask_leave(&self, peer: NodeName) -> BoxFuture<'_, Result<(), MemberError>> {
        async move {
            let beam = self.session()?.beam;
            databases::release(&beam, &peer).await?;
            beam.global_disconnect_at(&peer).await
        }
        .boxed()
    }

    fn disconnect(&self, peer: NodeName) -> BoxFuture<'_, Result<(), MemberError>> {
        async move { self.session()?.beam.disconnect_node(&peer).await }.boxed()
    }

    fn find_agents(&self, among: Vec<NodeName>) -> BoxFuture<'_, BTreeMap<NodeName, bool>> {
        async move {
            let Ok(Session { beam, .. }) = self.session() else {
                return BTreeMap::new();
            };
            let asked = among.into_iter().map(|peer| has_agent(&beam, peer));
            join_all(asked).await.into_iter().flatten().collect()
        }
        .boxed()
    }

    fn give_up(&self, peer: &NodeName) {
        if let Ok(Session {
            joining: Some(joining),
            ..
        }) = self.session()
        {
            joining.give_up(peer);
        }
    }

    fn broken_paths(&self) -> BTreeSet<Path> {
        let broken = self.broken.read().unwrap_or_else(PoisonError::into_inner);
        broken.clone()
    }

    fn write_entry(&self, entry: Entry) -> BoxFuture<'_, Result<(), MemberError>> {
        async move { entry::write(&self.session()?.beam, &entry).await }.boxed()
    }

    fn write_texts(
        &self,
        texts: BTreeMap<Question, Vec<u8>>,
    ) -> BoxFuture<'_, Result<(), MemberError>> {
        async move { entry::write_texts(&self.session()?.beam, texts).await }.boxed()
    }

    fn read_entry(&self, peer: NodeName) -> BoxFuture<'_, Result<Option<Entry>, MemberError>> {
        async move { entry::read(&self.session()?.beam, &peer).await }.boxed()
    }

    fn read_text(
        &self,
        peer: NodeName,
        question: Question,
    ) -> BoxFuture<'_, Result<Option<Vec<u8>>, MemberError>> {
        async move { entry::read_text(&self.session()?.beam, &peer, &question).await }.boxed()
    }
}

/// Whether an agent is attached to `peer`; `None` if the peer does not answer. Our own node has
/// one: us.
async fn has_agent(beam: &Beam, peer: NodeName) -> Option<(NodeName, bool)> {
    if peer == beam.name {
        return Some((peer, true));
    }
    let hidden = beam.hidden_at(&peer).await.ok()?;
    // Agents of other nodes may be connected to it, too.
    let agent = format!("trunkline-{peer}");
    let found = hidden.iter().any(|node| node.as_str() == agent);
    Some((peer, found))
}

const fn detached() -> Result<(), Reason> {
    Err(Reason::Closed {
        step: Step::Connect,
    })
}

impl fmt::Debug for Attached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Attached")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

/// Why attaching can't begin. A node that is not up yet is not such an error.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AttachError {
    /// The node's name is too long for ours to be derived from it.
    #[error("no agent can be named for that node: {0}")]
    Name(#[from] NameError),
    /// Our own hidden node could not start.
    #[error("the agent's own node cannot start: {0}")]
    Start(#[from] StartError),
}

fn say(events: &mpsc::UnboundedSender<MemberEvent>, event: MemberEvent) {
    // If the driver is gone, it has dropped us too, and the event is not needed.
    events.send(event).ok();
}
