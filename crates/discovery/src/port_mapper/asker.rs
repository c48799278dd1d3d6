//! Asks the port mapper of one host.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_ok;
use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};
use trunkline_proto::NodeName;

use super::{MapperFailure, PortMapper, Registered};
use crate::config::{BuildCx, ConfigError};

/// A host runs a few nodes. Something that lists more names is not a port mapper, and all of them
/// would be dialled.
const MAX_NAMES: usize = 1024;
/// How many nodes of one host are greeted at once.
const SIDE_BY_SIDE: usize = 16;

/// The limit for all greetings of one host together. A node that hasn't answered by then counts as
/// visible.
const GREETINGS: Duration = Duration::from_secs(1);

/// A hidden node is greeted again after this time. A visible one may have got its name and its
/// fixed port between two requests.
const HIDDEN: Duration = Duration::from_secs(60);

/// Selects names by the part before the `@`.
#[derive(Clone)]
pub(crate) struct Wanted(Arc<dyn Fn(&str) -> bool + Send + Sync>);

/// Asks port mappers, and skips names that are never peers.
#[derive(Clone, Debug)]
pub(crate) struct Asker {
    mapper: Arc<dyn PortMapper>,
    pub(crate) port: u16,
    /// Whether to skip hidden nodes, too. Each new node is greeted to find out.
    pub(crate) visible_only: bool,
}

/// A request, with what is known before it.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    /// The local node.
    pub(crate) me: Option<NodeName>,
    /// The part after the `@` of the names on this host.
    pub(crate) host: String,
    /// The last answer.
    pub(crate) before: Vec<Known>,
    pub(crate) wanted: Wanted,
    /// No greeting lasts beyond this time, so that a far node with TLS is still listed.
    pub(crate) due: Option<Instant>,
}

/// A registered name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Known {
    pub(crate) name: Registered,
    /// Kept so that no visible node is greeted twice. `None` if the node did not say.
    hidden: Option<bool>,
    /// When the node was greeted.
    at: Instant,
}

impl Known {
    pub(crate) fn is_hidden(&self) -> bool {
        self.hidden == Some(true)
    }

    fn is_valid(&self) -> bool {
        self.hidden
            .is_some_and(|hidden| !hidden || self.at.elapsed() < HIDDEN)
    }
}

impl Asker {
    /// Uses the port mapper of `cx`. `place` is for the error if there is none.
    pub(crate) fn new(cx: &BuildCx, place: &str) -> Result<Self, ConfigError> {
        let mapper = cx.port_mapper.clone().ok_or_else(|| {
            let what = "this program has no port mapper to ask";
            let cure = "give BuildCx a port_mapper: trunkline::build_cx does";
            ConfigError::new(place, None, what, cure)
        })?;
        Ok(Self {
            mapper,
            port: cx.epmd_port,
            visible_only: false,
        })
    }

    /// The names that are registered on a host with these addresses; the first address that answers
    /// counts. Helpers (`rem-…`, `trunkline-…`), unwanted names and invalid ones are left out.
    /// Hidden nodes are included, so that they are remembered.
    pub(crate) async fn ask(
        &self,
        addresses: &[IpAddr],
        question: &Question,
    ) -> Result<Vec<Known>, MapperFailure> {
        if addresses.is_empty() {
            return Err(MapperFailure::Silent(self.port));
        }
        let each = addresses.iter().map(|ip| Box::pin(self.names(*ip)));
        let ((ip, names), _others) = select_ok(each).await?;
        let peers = names.into_iter().filter_map(|name| {
            let node = node(&name.alive, &question.host)?;
            (question.wanted.0)(&name.alive).then_some((name, node))
        });
        let limit = Instant::now() + GREETINGS;
        let deadline = question.due.map_or(limit, |due| due.min(limit));
        let known = stream::iter(peers).map(|(name, node)| async move {
            let known = question.before.iter().find(|known| known.name == name);
            if let Some(known) = known.filter(|known| known.is_valid()) {
                return known.clone();
            }

            let at = Instant::now();
            let asked = self.is_hidden(ip, &name, &node, question);
            let hidden = timeout_at(deadline, asked).await.unwrap_or_default();
            Known { name, hidden, at }
        });
        Ok(known.buffered(SIDE_BY_SIDE).collect().await)
    }

    async fn names(&self, ip: IpAddr) -> Result<(IpAddr, Vec<Registered>), MapperFailure> {
        let names = self.mapper.names(ip, self.port).await?;
        if names.len() > MAX_NAMES {
            return Err(MapperFailure::NotEpmd {
                port: self.port,
                why: format!("it lists {} nodes", names.len()),
            });
        }
        Ok((ip, names))
    }

    async fn is_hidden(
        &self,
        ip: IpAddr,
        name: &Registered,
        node: &NodeName,
        question: &Question,
    ) -> Option<bool> {
        let me = question.me.as_ref().filter(|_| self.visible_only)?;
        if me.alive() == node.alive() && me.canonical() == node.canonical() {
            return Some(false);
        }
        self.mapper.is_hidden(me, node, ip, name.port).await
    }
}

/// `None` for shells and helpers, and for invalid names.
pub(crate) fn node(alive: &str, host: &str) -> Option<NodeName> {
    let node: NodeName = format!("{alive}@{host}").parse().ok()?;
    (!trunkline_reconcile::is_helper(&node)).then_some(node)
}

impl Wanted {
    pub(crate) fn new(wanted: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(wanted))
    }
}

impl fmt::Debug for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Wanted")
    }
}
