//! Collects what the checks read: the routes to the nodes, the members' facts, their links, and the
//! sources.

use std::mem;

use trunkline_agent::socket::{Folders, LocalAgent};
use trunkline_discovery::Env;
use trunkline_proto::NodeName;

use super::Request;
use super::checks::sources::Sources;
use super::cluster::Cluster;
use super::facts::Facts;
use super::links::Survey;
use super::process::Processes;
use super::route::Routes;
use super::targets::Targets;
use super::wanted::{self, Asked};
use crate::console::failure::Failure;
use crate::context::Context;

/// The input of every check.
pub(super) struct Examination {
    pub(super) env: Env,
    /// The agents on this host.
    pub(super) agents: Vec<LocalAgent>,
    pub(super) targets: Targets,
    /// Whether the node is dialled through `--via`.
    pub(super) is_tunnelled: bool,
    pub(super) routes: Routes,
    pub(super) cluster: Cluster,
    /// The peers that each dialled node's libcluster or dns_cluster lists.
    pub(super) wanted: Asked,
    pub(super) sources: Sources,
    pub(super) survey: Survey,
    /// The processes that findings name. They are read while checks ask the members, so those
    /// checks see none.
    pub(super) processes: Processes,
}

impl Examination {
    pub(super) async fn collect(request: &Request<'_>, cx: &Context) -> Result<Self, Failure> {
        let agents = LocalAgent::all(&Folders::new(cx.env.path("XDG_RUNTIME_DIR"))).await;
        let mut targets = Targets::find(request, &agents, cx).await?;

        let mut routes = Routes::default();
        let peers = targets.peers(request, &agents, cx).await?;
        routes.dial(peers, None).await;

        let draining = agents.iter().flat_map(|agent| agent.health().draining);
        let mut cluster = Cluster::new(draining.collect());
        cluster.extend(&routes.sessions).await;

        // The nodes are asked first: no source is guessed beside a library that finds their peers.
        let wanted = wanted::ask_all(&cluster, &routes.sessions).await;
        let first = targets.nodes.first();
        let limit = request.connection.timeout;
        let libraries = wanted::libraries(&wanted);
        let mut sources = Sources::collect(&agents, first, &libraries, limit, cx).await;

        if request.nodes.is_empty() {
            let listed = mem::take(&mut sources.listed);
            let absent = targets.add_absent(listed, &cluster, request, cx).await?;
            routes.dial(absent, Some(&mut sources)).await;
            cluster.extend(&routes.sessions).await;
        }

        cluster.confirm(&routes.sessions).await;
        let survey = Survey::take(&cluster, request.senders).await;
        Ok(Self {
            env: cx.env.clone(),
            agents,
            targets,
            is_tunnelled: request.connection.via.is_some(),
            routes,
            cluster,
            wanted,
            sources,
            survey,
            processes: Processes::default(),
        })
    }

    /// The BEAM members that have answered, one partition after the other.
    pub(super) fn answers(&self) -> Vec<(&NodeName, &Facts)> {
        self.cluster.partitions().concat()
    }

    /// The groups of members that must agree. Partitions form one group only if they should be one
    /// cluster.
    pub(super) fn groups(&self) -> Vec<Vec<(&NodeName, &Facts)>> {
        let partitions = self.cluster.partitions();
        if self.targets.is_one_cluster && !partitions.is_empty() {
            vec![partitions.concat()]
        } else {
            partitions
        }
    }
}
