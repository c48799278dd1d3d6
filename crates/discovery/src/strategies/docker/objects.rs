//! What the API says of containers and tasks, as far as it is used.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use super::engine::{Engine, Filters};
use crate::DiscoverError;
use crate::kit::nulls::nullable;

/// The two lists of the API that know addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum List {
    /// Those of one engine.
    Containers,
    /// Those of a whole swarm.
    Tasks,
}

/// A running container.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) id: String,
    /// The name of the container, or the id of the task.
    pub(super) name: String,
    /// Its addresses on each network where it has one.
    pub(super) networks: BTreeMap<String, Vec<IpAddr>>,
    /// It was told to stop, and may still work for a while.
    pub(super) stopping: bool,
}

impl List {
    /// The running containers that match.
    pub(super) async fn ask(
        self,
        engine: &Engine,
        filters: &Filters,
    ) -> Result<Vec<Running>, DiscoverError> {
        Ok(match self {
            Self::Containers => {
                let found: Vec<Container> = engine.list("containers/json", filters).await?;
                let running = found.into_iter().filter(Container::runs);
                running.map(Container::running).collect()
            }
            Self::Tasks => {
                let found: Vec<Task> = engine.list("tasks", filters).await?;
                let running = found.into_iter().filter(|it| it.status.state == "running");
                running.map(Task::running).collect()
            }
        })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Container {
    id: String,
    #[serde(default, deserialize_with = "nullable")]
    names: Vec<String>,
    /// `running`, `paused`, `restarting`, `exited`, …
    state: String,
    /// For people: `Up 3 days`. New versions of Podman say only here that a container is `Stopping`
    /// (`LibpodToContainer` in its `pkg/api/handlers/compat/containers.go`).
    status: Option<String>,
    network_settings: Option<Settings>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Settings {
    networks: Option<BTreeMap<String, Endpoint>>,
}

/// The addresses are empty texts where there is none.
#[derive(Deserialize)]
struct Endpoint {
    #[serde(rename = "IPAddress")]
    ipv4: Option<String>,
    #[serde(rename = "GlobalIPv6Address")]
    ipv6: Option<String>,
}

impl Container {
    fn runs(&self) -> bool {
        matches!(&*self.state, "running" | "stopping")
    }

    fn running(self) -> Running {
        let networks = self.network_settings.and_then(|it| it.networks);
        let networks = networks.into_iter().flatten();
        let name = self
            .names
            .first()
            .map_or("", |name| name.trim_start_matches('/'));
        Running {
            name: name.to_owned(),
            stopping: self.state == "stopping" || self.status.as_deref() == Some("Stopping"),
            networks: with_address(networks.map(|(name, endpoint)| {
                let texts = [endpoint.ipv4, endpoint.ipv6];
                (name, texts.into_iter().flatten().collect())
            })),
            id: self.id,
        }
    }
}

#[derive(Deserialize)]
struct Task {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "Status")]
    status: Status,
    /// `shutdown` in an update or on a drained host, `remove` when the service shrinks. The status
    /// is `running` until the container has ended (`design/task_model.md` in moby/swarmkit).
    #[serde(rename = "DesiredState")]
    desired: Option<String>,
    #[serde(rename = "NetworksAttachments")]
    attachments: Option<Vec<Attachment>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    state: String,
    container_status: Option<ContainerStatus>,
}

#[derive(Deserialize)]
struct ContainerStatus {
    #[serde(rename = "ContainerID")]
    id: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attachment {
    network: Network,
    /// `10.0.1.5/24`.
    addresses: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Network {
    spec: Spec,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Spec {
    name: String,
    /// Whether it only takes traffic for published ports to the tasks.
    #[serde(default)]
    ingress: bool,
}

impl Task {
    fn running(self) -> Running {
        let attachments = self.attachments.into_iter().flatten();
        let joined = attachments.filter(|it| !it.network.spec.ingress);
        Running {
            networks: with_address(joined.map(|it| {
                let addresses = it.addresses.into_iter().flatten();
                (it.network.spec.name, addresses.collect())
            })),
            id: self
                .status
                .container_status
                .and_then(|it| it.id)
                .unwrap_or_default(),
            name: self.id,
            stopping: matches!(self.desired.as_deref(), Some("shutdown" | "remove")),
        }
    }
}

fn with_address(
    networks: impl Iterator<Item = (String, Vec<String>)>,
) -> BTreeMap<String, Vec<IpAddr>> {
    let read = |text: &String| text.split('/').next()?.parse().ok();
    let networks = networks.map(|(name, texts)| (name, texts.iter().filter_map(read).collect()));
    networks
        .filter(|(_, ips): &(_, Vec<_>)| !ips.is_empty())
        .collect()
}
