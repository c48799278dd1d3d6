//! `trunkline doctor`: checks this host, the route to each node, and the cluster. It changes nothing.

pub(super) mod checks;
mod cluster;
mod facts;
pub(super) mod finding;
mod local_nodes;
mod report;
mod route;
mod targets;

use std::path::PathBuf;
use std::process::ExitCode;

use futures_util::future::join_all;
use trunkline_agent::socket::{Folders, LocalAgent};

use self::checks::cookie::Fingerprints;
use self::checks::{platform, sources};
use self::cluster::{Cluster, Session};
use self::report::{Report, Subject};
use self::targets::Targets;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{self, JsonFlag};
use crate::peer::{ConnectionArgs, Peer};
use crate::runtime::block_on;

#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("How long each check may wait: 5s, 500ms")))]
pub(crate) struct Args {
    /// Nodes that should be one cluster, name@host [default: the nodes of this host, and the
    /// listed peers that they miss]
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    #[command(flatten)]
    connection: ConnectionArgs,
    /// Also write the result to FILE, as a text without secrets for a ticket
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    #[command(flatten)]
    output: JsonFlag,
}

pub(crate) fn run(args: &Args, cx: &Context) -> Result<ExitCode, Failure> {
    if args.connection.via.is_some() && args.nodes.len() != 1 {
        let cure = "name that NODE alone; the other members are asked through it";
        return Err(Failure::usage("a tunnel leads to one node", "--via", cure));
    }
    let report = block_on(examine(args, cx))?;
    // The file comes first, because a closed stdout ends the process.
    let written = args.report.as_deref().map(|path| report.write(path));
    if args.output.json {
        output::json(&report.json())?;
    } else {
        output::text(&report.text())?;
    }
    written.transpose()?;
    Ok(ExitCode::from(u8::from(!report.is_ok())))
}

async fn examine(args: &Args, cx: &Context) -> Result<Report, Failure> {
    let agents = LocalAgent::all(&Folders::new(cx.env.path("XDG_RUNTIME_DIR"))).await;
    let mut targets = Targets::find(args, &agents, cx).await?;
    let first = targets.nodes.first();
    let sources = sources::check(&agents, first, args.connection.timeout, cx).await;

    let mut routes = Routes::default();
    routes.check(targets.peers(args, &agents, cx).await?).await;
    let mut cluster = Cluster::new();
    cluster.extend(&routes.sessions).await;
    if args.nodes.is_empty() {
        let absent = targets.add_absent(sources.listed, &cluster, args, cx);
        routes.check(absent.await?).await;
        cluster.extend(&routes.sessions).await;
    }
    cluster.confirm(&routes.sessions).await;

    let mut report = routes.report;
    report.add(
        Subject::Cluster,
        checks::of_cluster(&cluster, targets.is_one_cluster),
    );
    report.add(Subject::Host, targets.findings);
    report.add(Subject::Host, [platform::check(&cx.env, &agents)]);
    report.add(Subject::Sources, sources.findings);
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
    async fn check(&mut self, peers: Vec<Peer>) {
        peers.iter().for_each(|peer| self.fingerprints.add(peer));
        let checks = peers
            .iter()
            .map(|peer| route::check(peer, &self.fingerprints));
        let results = join_all(checks).await;
        for (peer, (findings, me)) in peers.into_iter().zip(results) {
            self.report.add(Subject::Node(peer.node.clone()), findings);
            self.sessions.extend(me.map(|me| Session { me, peer }));
        }
    }
}
