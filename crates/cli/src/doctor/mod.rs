//! Checks this host, the route to each node, and the cluster. It changes nothing.
//!
//! Each check has a file in `checks/`. `links/verdict/` judges a link or a silent member. A question to a member goes through `ask`
//! in `cluster.rs`, which avoids bad links.

pub(crate) mod checks;
mod cluster;
mod each_member;
mod facts;
pub(crate) mod finding;
mod links;
mod load;
mod local_nodes;
mod member;
mod process;
pub(crate) mod report;
mod route;
mod targets;
mod wanted;
mod way;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use trunkline_agent::socket::{Folders, LocalAgent};
use trunkline_reconcile::other_image;

use self::checks::cookie::Fingerprints;
use self::checks::{alarms, member_cookies, platform, sources};
use self::cluster::Cluster;
use self::links::Survey;
use self::process::Processes;
use self::report::{Report, Subject};
use self::targets::Targets;
use self::way::Session;
use crate::console::failure::Failure;
use crate::context::Context;
use crate::reach::peer::{ConnectionArgs, Peer};

/// What to examine.
pub(crate) struct Request<'a> {
    /// Nodes that should be one cluster. Without any, those of this host are examined.
    pub(crate) nodes: &'a [String],
    pub(crate) connection: &'a ConnectionArgs,
    /// Whether to send a large message over each link.
    pub(crate) large: bool,
    /// Whether to look for the processes that fill a saturated link.
    pub(crate) senders: bool,
}

pub(crate) async fn examine(request: &Request<'_>, cx: &Context) -> Result<Report, Failure> {
    let agents = LocalAgent::all(&Folders::new(cx.env.path("XDG_RUNTIME_DIR"))).await;
    let mut targets = Targets::find(request, &agents, cx).await?;
    let mut routes = Routes::default();
    let peers = targets.peers(request, &agents, cx).await?;
    routes.check(peers, None).await;
    let draining = agents.iter().flat_map(|agent| agent.health().draining);
    let mut cluster = Cluster::new(draining.collect());
    cluster.extend(&routes.sessions).await;
    let asked = wanted::ask_all(&cluster, &routes.sessions).await;
    let (first, limit) = (targets.nodes.first(), request.connection.timeout);
    let mut sources = sources::check(&agents, first, &wanted::libraries(&asked), limit, cx).await;
    let is_list_complete = sources.is_complete();
    if request.nodes.is_empty() {
        let absent = targets.add_absent(sources.listed, &cluster, request, cx);
        routes.check(absent.await?, Some(&mut sources.apart)).await;
        cluster.extend(&routes.sessions).await;
    }
    cluster.confirm(&routes.sessions).await;
    let mut survey = Survey::take(&cluster, request.senders).await;
    let explain =
        |node: &_, fault: &mut _| checks::silent_host::explain_one(node, fault, &agents, &survey);
    let (duplicates, peers, processes, mnesia, certificates) = tokio::join!(
        checks::name::duplicates(&cluster, &routes.sessions),
        checks::peers::check(
            &cluster,
            &routes.sessions,
            asked,
            &routes.fingerprints,
            explain
        ),
        Processes::describe(&cluster, &survey),
        checks::mnesia::check(&cluster, &routes.sessions),
        checks::certificates::check(&cluster, &routes.sessions),
    );
    if request.large {
        survey.send_large(&cluster, limit).await;
    }

    let mut report = routes.report;
    checks::silent_host::explain(&mut report, &agents, &survey);
    let mut of_cluster = checks::of_cluster(
        &cluster,
        &routes.sessions,
        &survey,
        &processes,
        targets.is_one_cluster,
    );
    // The lists tell better whether the node should have a peer.
    let mut codes = peers.iter().filter_map(|it| it.code);
    if codes.any(|code| code != "not_checked") {
        of_cluster.retain(|it| it.code != Some("alone"));
    }
    report.add(Subject::Cluster, duplicates);
    report.add(Subject::Cluster, of_cluster.into_iter().chain(peers));
    let mut expected = targets.nodes;
    expected.extend(sources.all);
    report.cookies = routes.sessions.iter().find_map(|session| {
        let (cookies, shown) = (&session.cookies, &routes.fingerprints);
        member_cookies::change(&cluster, cookies, shown, &expected, is_list_complete)
    });
    let of_change = report.cookies.as_ref().map(member_cookies::of_change);
    report.add(Subject::Cluster, of_change.unwrap_or_default());
    report.add(Subject::Cluster, mnesia.into_iter().chain(certificates));
    report.add(Subject::Host, targets.findings);
    report.add(Subject::Host, [platform::check(&cx.env, &agents)]);
    report.add(Subject::Sources, sources.findings);
    report.add(Subject::Sources, sources::of_other_images(&sources.apart));
    for agent in &agents {
        let findings = alarms::check(&agent.node, &agent.health(), &report);
        report.add(Subject::Host, findings);
    }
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
            if apart.is_some() && result.as_ref().is_err_and(other_image::involves_runner) {
                continue;
            }
            if let (Err(why), Some(apart)) = (&result, &mut apart)
                && other_image::find(&peer.node, why).is_some()
            {
                apart.insert(peer.node.to_string());
                continue;
            }
            let me = result.ok().flatten();
            self.report.add(Subject::Node(peer.node.clone()), findings);
            if let (Some(me), Some(cookies)) = (me, peer.cookies.clone()) {
                let cookies = Arc::new(cookies);
                self.sessions.push(Session { me, peer, cookies });
            }
        }
    }
}
