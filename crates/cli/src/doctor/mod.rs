//! Checks this host, the route to each node, and the cluster. It changes nothing.

pub(crate) mod checks;
mod cluster;
mod each_member;
mod facts;
pub(crate) mod finding;
mod local_nodes;
pub(crate) mod report;
mod route;
mod targets;

use std::collections::BTreeSet;

use futures_util::future::join_all;
use trunkline_agent::socket::{Folders, LocalAgent};
use trunkline_reconcile::other_image;

use self::checks::cookie::Fingerprints;
use self::checks::{platform, sources};
use self::cluster::{Cluster, Session};
use self::report::{Report, Subject};
use self::targets::Targets;
use crate::context::Context;
use crate::failure::Failure;
use crate::peer::{ConnectionArgs, Peer};

/// What to examine.
pub(crate) struct Request<'a> {
    /// Nodes that should be one cluster. Without any, those of this host are examined.
    pub(crate) nodes: &'a [String],
    pub(crate) connection: &'a ConnectionArgs,
}

pub(crate) async fn examine(request: &Request<'_>, cx: &Context) -> Result<Report, Failure> {
    let agents = LocalAgent::all(&Folders::new(cx.env.path("XDG_RUNTIME_DIR"))).await;
    let mut targets = Targets::find(request, &agents, cx).await?;
    let first = targets.nodes.first();
    let mut sources = sources::check(&agents, first, request.connection.timeout, cx).await;

    let mut routes = Routes::default();
    let peers = targets.peers(request, &agents, cx).await?;
    routes.check(peers, None).await;
    let mut cluster = Cluster::new();
    cluster.extend(&routes.sessions).await;
    if request.nodes.is_empty() {
        let absent = targets.add_absent(sources.listed, &cluster, request, cx);
        routes.check(absent.await?, Some(&mut sources.apart)).await;
        cluster.extend(&routes.sessions).await;
    }
    cluster.confirm(&routes.sessions).await;

    let mut report = routes.report;
    report.add(
        Subject::Cluster,
        checks::of_cluster(&cluster, targets.is_one_cluster),
    );
    let mnesia = checks::mnesia::check(&cluster, &routes.sessions);
    let certificates = checks::certificates::check(&cluster, &routes.sessions);
    let (mnesia, certificates) = tokio::join!(mnesia, certificates);
    report.add(Subject::Cluster, mnesia.into_iter().chain(certificates));
    report.add(Subject::Host, targets.findings);
    report.add(Subject::Host, [platform::check(&cx.env, &agents)]);
    report.add(Subject::Sources, sources.findings);
    report.add(Subject::Sources, sources::of_other_images(&sources.apart));
    Ok(report)
}

/// The findings on the routes to nodes, and the connections that succeeded.
#[derive(Default)]
struct Routes {
    report: Report,
    sessions: Vec<Session>,
    fingerprints: Fingerprints,
}

impl Routes {
    /// Peers whose machines run another image go into `apart`, if it is given, and get no findings.
    async fn check(&mut self, peers: Vec<Peer>, mut apart: Option<&mut BTreeSet<String>>) {
        peers.iter().for_each(|peer| self.fingerprints.add(peer));
        let checks = peers
            .iter()
            .map(|peer| route::check(peer, &self.fingerprints));
        let results = join_all(checks).await;
        for (peer, (findings, result)) in peers.into_iter().zip(results) {
            if let (Err(why), Some(apart)) = (&result, &mut apart)
                && other_image::find(&peer.node, why).is_some()
            {
                apart.insert(peer.node.to_string());
                continue;
            }
            let me = result.ok().flatten();
            self.report.add(Subject::Node(peer.node.clone()), findings);
            self.sessions.extend(me.map(|me| Session { me, peer }));
        }
    }
}
