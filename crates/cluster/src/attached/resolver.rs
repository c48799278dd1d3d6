//! Resolves hosts as the attached node does. It may have its own hosts file
//! (`ERL_INETRC`) or an `-epmd_module`.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError, RwLock, Weak};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use trunkline_node::Resolve;

use super::Session;

/// Asks `first`, and then the attached node if that finds nothing. A node with its own `lookup` is
/// asked before `first`, because it may dial another address.
#[derive(Debug)]
pub(super) struct NodeResolver {
    pub(super) first: Arc<dyn Resolve>,
    /// The session. The reference is weak, because the session owns the agent's hidden node, which
    /// has this resolver.
    pub(super) session: Weak<RwLock<Option<Session>>>,
}

impl Resolve for NodeResolver {
    fn resolve<'a>(&'a self, host: &'a str) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        async move {
            if let Some(found) = self.ask_own_lookup(host).await {
                return Ok(found);
            }
            let found = self.first.resolve(host).await;
            if found.as_ref().is_ok_and(|found| !found.is_empty()) {
                return found;
            }
            match self.ask_node(host).await {
                Some(address) => Ok(vec![address]),
                None => found,
            }
        }
        .boxed()
    }
}

impl NodeResolver {
    async fn ask_own_lookup(&self, host: &str) -> Option<Vec<IpAddr>> {
        let (local, beam) = self.with_session(|it| (it.local.clone(), it.beam.clone()))?;
        Some(local.own_addresses_for(&beam, host).await).filter(|it| !it.is_empty())
    }

    async fn ask_node(&self, host: &str) -> Option<IpAddr> {
        let beam = self.with_session(|it| it.beam.clone())?;
        beam.address(host).await.ok()?
    }

    fn with_session<T>(&self, read: impl FnOnce(&Session) -> T) -> Option<T> {
        let session = self.session.upgrade()?;
        let session = session.read().unwrap_or_else(PoisonError::into_inner);
        session.as_ref().map(read)
    }
}
