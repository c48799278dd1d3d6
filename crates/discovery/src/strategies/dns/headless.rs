//! Names the causes for which the DNS of Kubernetes lists no pods: a Service that isn't headless,
//! and pods that aren't ready. The sections are those of `docs/specification.md` in kubernetes/dns.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::timeout;
use trunkline_reconcile::evidence::{Answer, Peer};
use trunkline_reconcile::note::Note;

use crate::DiscoverError;
use crate::dns::{Resolver, Said};
use crate::error::DnsFailure;
use crate::source::{Poll, PollCx};

/// The label of a peer that is a Service with a cluster IP. Its value is the Service's name.
const NOT_HEADLESS: &str = "not_headless";

const NO_READY_POD: &str = "check the spelling of the name; a headless Service lists only ready pods: \
    if they wait for the cluster, as with min_nodes above 1, set publishNotReadyAddresses: true in it";

/// The longest time by which the search for a cause delays an answer.
const PATIENCE: Duration = Duration::from_millis(500);

/// A query that may be for a Service.
#[derive(Debug)]
pub(super) struct Headless {
    ask: Box<dyn Poll>,
    resolver: Resolver,
    /// The last address that was looked up, and its names.
    known: Mutex<Option<(IpAddr, Vec<String>)>>,
}

impl Headless {
    pub(super) fn new(ask: impl Poll + 'static, resolver: Resolver) -> Self {
        Self {
            ask: Box::new(ask),
            resolver,
            known: Mutex::default(),
        }
    }

    /// The peer stays in the answer, because a single node can be named after its Service.
    async fn ask(&self, cx: &PollCx) -> Result<Answer, DiscoverError> {
        let mut answer = self.ask.poll(cx).await.map_err(without_ready_pods)?;
        if let [peer] = &mut answer.peers[..]
            && !peer.is_self
            && let Some(service) = self.names(peer).await.into_iter().find(|it| is_service(it))
        {
            let what = format!(
                "the Service {service} is not headless, so DNS gives its cluster IP and not its pods"
            );
            let fix = "use a Service with clusterIP: None";
            answer.notes.push(Note::with_fix(&what, fix));
            peer.labels.insert(NOT_HEADLESS.into(), service);
        }
        Ok(answer)
    }

    /// The target of the peer's SRV record, or the names of its address.
    async fn names(&self, peer: &Peer) -> Vec<String> {
        if let Some(target) = peer.labels.get("srv.target") {
            return vec![target.clone()];
        }
        let Some(ip) = peer.address else {
            return Vec::new();
        };
        let mut known = self.known.lock().await;
        if known.as_ref().is_none_or(|(last, _)| *last != ip) {
            *known = match timeout(PATIENCE, self.resolver.names_of(ip)).await {
                Ok(Ok(names)) => Some((ip, names)),
                Ok(Err(why)) if is_unknown(&why) => Some((ip, Vec::new())),
                _ => None,
            };
        }
        known.iter().flat_map(|(_, names)| names.clone()).collect()
    }
}

impl Poll for Headless {
    fn poll<'a>(&'a self, cx: &'a PollCx) -> BoxFuture<'a, Result<Answer, DiscoverError>> {
        Box::pin(self.ask(cx))
    }
}

/// SRV and PTR records lead to `SERVICE.NAMESPACE.svc.DOMAIN` for a cluster IP (2.3.2, 2.3.3). For
/// a pod one more label comes first (2.4.2, 2.4.3), and its namespace may be called `svc`.
fn is_service(name: &str) -> bool {
    let mut labels = name.split('.').skip(2);
    labels.next() == Some("svc") && labels.next().is_some_and(|label| label != "svc")
}

/// A headless Service without a ready pod has no name (2.4.1).
fn without_ready_pods(error: DiscoverError) -> DiscoverError {
    match &error {
        DiscoverError::Dns { why, .. } if why.is_missing_name() => DiscoverError::NotReady {
            what: error.to_string(),
            cure: NO_READY_POD.into(),
        }
        .no_cluster(),
        _ => error,
    }
}

fn is_unknown(why: &DnsFailure) -> bool {
    why.said().any(|said| *said == Said::NoSuchName)
}
