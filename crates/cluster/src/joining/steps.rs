//! Carries out what [`Healing`](trunkline_reconcile::healing::Healing) asks for.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use trunkline_etf::Term;
use trunkline_node::{Node, Target};
use trunkline_proto::{NodeName, Reason, Step};
use trunkline_reconcile::Membership;
use trunkline_reconcile::healing::{Claims, Path};

use super::native::Native;
use super::programs::{Function, Programs};
use super::request::{Greeted, closed};
use super::terms::{Seen, binary_name, parse_claims, parse_look};
use crate::MemberError;
use crate::attached::beam::Beam;
use crate::attached::hidden_nodes::HiddenNodes;
use crate::attached::{TwoCookies, databases, membership};
use crate::eval::{Route, node_atom, node_names};

/// The time limits of the programs.
const LOOK_LIMIT: Duration = Duration::from_secs(8);
const TEST_LIMIT: Duration = Duration::from_secs(5);
const CLAIM_LIMIT: Duration = Duration::from_secs(4);
const DIAL_LIMIT: Duration = Duration::from_secs(20);

/// A node tests at most this many others at once. Each test takes two sockets.
const TESTED: usize = 64;

/// A node that we are connected to, and the node that runs the call: itself or a linked one.
type Via<'a> = [&'a NodeName; 2];

/// Our own node.
#[derive(Clone, Debug)]
pub(crate) enum Own {
    Beam(Beam),
    Rust(Arc<Native>),
}

/// Our own node, and the means to ask others.
#[derive(Clone, Debug)]
pub(crate) struct Steps {
    pub(crate) own: Own,
    /// Connects to peers that our node has no link to.
    pub(crate) hidden: HiddenNodes,
    pub(crate) programs: Arc<Programs>,
    /// `None` for a Rust node.
    pub(crate) two_cookies: Option<Arc<TwoCookies>>,
}

impl Steps {
    pub(super) fn me(&self) -> &NodeName {
        match &self.own {
            Own::Beam(beam) => &beam.name,
            Own::Rust(native) => native.node.name(),
        }
    }

    /// Whether `global` keeps the mesh of our node complete, and the node can run our programs.
    pub(crate) async fn is_whole(&self) -> Result<bool, MemberError> {
        Ok(self.read(self.me()).await? != Seen::Partial)
    }

    /// Reads the mesh of our own node or of a peer. Connects to the peer first.
    pub(super) async fn look(
        &self,
        node: &NodeName,
        peer: Option<Greeted>,
    ) -> Result<Seen, Reason> {
        let step = Step::Connect;
        let Some(peer) = peer else {
            return self.read(node).await.map_err(|_| Reason::Timeout { step });
        };
        let caller = self.reach(&peer.target).await?;
        // The engine decides whether another incarnation is wanted too.
        if caller.connection(node).map(|it| it.creation) != Some(peer.creation) {
            return Err(Reason::Closed { step });
        }
        let membership = membership::read(caller, node, LOOK_LIMIT);
        match tokio::join!(membership, self.read(node)) {
            (Some(Membership::Left), _) => Err(Reason::Left),
            (_, seen) => seen.map_err(|_| Reason::Timeout { step }),
        }
    }

    /// Connects the agent to a peer. With two cookies, every pair of both meshes has a common one afterwards.
    async fn reach(&self, peer: &Target) -> Result<&Node, Reason> {
        if let Some(two_cookies) = &self.two_cookies
            && let Some(admitted) = Box::pin(two_cookies.admit(peer, true)).await?
        {
            return admitted.obstacle.map_or(Ok(admitted.caller), Err);
        }
        self.hidden.connect(peer).await
    }

    async fn read(&self, node: &NodeName) -> Result<Seen, MemberError> {
        let look = (&self.programs.look, vec![]);
        match self.run([node, node], look, LOOK_LIMIT).await {
            Ok(answer) => Ok(parse_look(&answer, self.me()).unwrap_or(Seen::Partial)),
            // The node can't run our programs, so nothing can be tested there.
            Err(MemberError::Failed(_)) => Ok(Seen::Partial),
            Err(gone) => Err(gone),
        }
    }

    /// The nodes in `to` that a node can open a connection to. `None` if it doesn't report.
    pub(super) async fn test(&self, from: Via<'_>, to: &[NodeName]) -> Option<BTreeSet<NodeName>> {
        let mut reached = BTreeSet::new();
        for to in to.chunks(TESTED) {
            let test = (&self.programs.test, vec![names(to)]);
            match self.run(from, test, TEST_LIMIT).await {
                Ok(answer) => reached.extend(node_names(&answer)),
                // The node can't run programs, so the other end's test decides, and that end dials.
                Err(MemberError::Failed(_)) => {}
                Err(MemberError::Detached) => return None,
            }
        }
        Some(reached)
    }

    /// Writes our claim into the queue of a node, and reads the links of the node that is asked.
    pub(super) async fn claim(&self, at: Via<'_>, nodes: &BTreeSet<NodeName>) -> Option<Claims> {
        let mut claims = Claims::default();
        match self.write_claim(at, nodes).await {
            Ok(earlier) => claims.earlier = parse_claims(&earlier),
            // The node can't keep a queue.
            Err(MemberError::Failed(_)) => {}
            Err(MemberError::Detached) => return None,
        }
        let [via, _] = at;
        let links = (self.caller(via)).erpc(via, "erlang", "nodes", vec![], CLAIM_LIMIT);
        claims.nodes = node_names(&links.await.ok()?);
        claims.nodes.insert(via.clone());
        Some(claims)
    }

    pub(super) async fn release(&self, at: Via<'_>) {
        // A claim that stays expires.
        self.write_claim(at, &BTreeSet::new()).await.ok();
    }

    async fn write_claim(
        &self,
        at: Via<'_>,
        nodes: &BTreeSet<NodeName>,
    ) -> Result<Term, MemberError> {
        let nodes = Term::list(nodes.iter().map(binary_name));
        let claim = (&self.programs.claim, vec![binary_name(self.me()), nodes]);
        self.run(at, claim, CLAIM_LIMIT).await
    }

    /// Connects a node to each in `to`. Returns which of these links exist afterwards; `None` if it
    /// doesn't report.
    pub(super) async fn dial(&self, from: Via<'_>, to: &[NodeName]) -> Option<BTreeSet<NodeName>> {
        let dial = (&self.programs.dial, vec![names(to)]);
        Some(node_names(&self.run(from, dial, DIAL_LIMIT).await.ok()?))
    }

    /// Connects our node to a peer without a test.
    pub(super) async fn connect(&self, peer: &Target) -> Result<(), Reason> {
        match &self.own {
            Own::Beam(beam) if beam.connect_node(&peer.name).await == Ok(true) => Ok(()),
            Own::Beam(_) => closed(),
            Own::Rust(native) => native.connect(peer).await,
        }
    }

    /// Whether both ends of `path` say which cookie they have for the other, and these differ.
    pub(super) async fn cookies_differ(&self, path: &Path, vias: &[NodeName; 2]) -> bool {
        let salt = Term::binary(rand::random::<[u8; 16]>().to_vec());
        let digest = async |at, peer| {
            let cookie = (&self.programs.cookie, vec![node_atom(peer), salt.clone()]);
            self.run(at, cookie, TEST_LIMIT).await.ok()
        };
        let (one, other) = path.ends();
        let digests = tokio::join!(
            digest([&vias[0], one], other),
            digest([&vias[1], other], one)
        );
        matches!(digests, (Some(one), Some(other)) if one != other)
    }

    /// Makes a visitor leave its mesh, unless a database needs it there.
    pub(super) async fn send_off(&self, [via, visitor]: Via<'_>) -> Result<(), MemberError> {
        let beam = Beam::of(self.caller(via), via);
        databases::release(&beam, visitor).await?;
        beam.global_disconnect_at(visitor).await
    }

    /// Makes our own node leave its mesh, unless a database needs it there.
    pub(super) async fn stay_out(&self) -> Result<(), MemberError> {
        match &self.own {
            Own::Beam(beam) => {
                databases::release(beam, &beam.name).await?;
                beam.global_disconnect().await
            }
            Own::Rust(native) => {
                native.node.global().disconnect().await;
                Ok(())
            }
        }
    }

    /// Has all `members` disconnect `node`, if its host answers none of them. Returns whether they did.
    pub(super) async fn drop_if_dead(
        &self,
        via: &NodeName,
        members: &[NodeName],
        node: &NodeName,
    ) -> bool {
        let (atom, nodes) = (node_atom(node), [node.clone()]);
        let on_all = async |program| {
            let run = |at| self.run([via, at], (program, vec![atom.clone()]), TEST_LIMIT);
            join_all(members.iter().map(run)).await
        };
        // Without EPMD a firewall may admit the distribution port only.
        let tests = join_all(members.iter().map(|at| self.test([via, at], &nodes)));
        let (knocks, tests) = tokio::join!(on_all(&self.programs.knock), tests);
        let mut knocks = knocks.iter().flatten().peekable();
        let is_dead = knocks.peek().is_some()
            && knocks.all(|it| it.is_atom("false"))
            && tests.iter().flatten().all(BTreeSet::is_empty);
        if is_dead {
            on_all(&self.programs.disconnect).await;
        }
        is_dead
    }

    /// Stores the paths that our agent knows as broken, and what it found itself. `trunkline nodes`
    /// reads the first, other agents the second.
    pub(super) async fn publish(&self, broken: Term, found: Term) {
        match &self.own {
            Own::Beam(beam) => {
                // The next change writes both again.
                beam.set_env("broken", broken).await.ok();
                beam.set_env("found", found).await.ok();
            }
            Own::Rust(native) => native.set_found(found),
        }
    }

    /// Closes the hidden connection to a peer.
    pub(super) fn disconnect(&self, peer: &NodeName) {
        self.hidden.towards(peer).disconnect(peer);
    }

    async fn run(
        &self,
        [via, at]: Via<'_>,
        (function, args): (&Function, Vec<Term>),
        limit: Duration,
    ) -> Result<Term, MemberError> {
        let route = Route::new(self.caller(via), via, limit).to(at);
        function.run(route, args).await
    }

    /// The node that can call `via`. A Rust node calls itself.
    fn caller(&self, via: &NodeName) -> &Node {
        match &self.own {
            Own::Rust(native) if native.node.name() == via => &native.node,
            _ => self.hidden.towards(via),
        }
    }
}

pub(super) fn names<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> Term {
    Term::list(nodes.into_iter().map(node_atom))
}
