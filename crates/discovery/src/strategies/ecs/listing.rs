//! Lists tasks: `ListTasks` and `DescribeTasks` of the ECS API, version 2014-11-13.

use std::collections::BTreeSet;
use std::net::IpAddr;

use futures_util::future::BoxFuture;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{Mutex, OnceCell};
use trunkline_reconcile::evidence::{Answer, Labels};

use crate::DiscoverError;
use crate::clip::clip;
use crate::kit::aws::{self, Aws};
use crate::kit::basename::Basenames;
use crate::kit::entries::{Entry, Listed};
use crate::kit::nulls::nullable;
use crate::kit::paging::Pages;
use crate::source::{Poll, PollCx};

const SERVICE: &str = "AmazonEC2ContainerServiceV20141113";
/// `DescribeTasks` takes no more.
const MOST: usize = 100;

const NETWORK: &str = "set networkMode of the task definition to awsvpc, \
    which gives each task an address of its own";

/// What the options say. A task's own service and cluster are the default.
#[derive(Clone, Debug)]
pub(super) struct Wanted {
    pub(super) cluster: Option<String>,
    pub(super) services: Vec<String>,
    pub(super) family: Option<String>,
}

#[derive(Debug)]
pub(super) struct Tasks {
    aws: Aws,
    wanted: Wanted,
    basenames: Basenames,
    lists: OnceCell<Vec<Value>>,
    /// The ids of listed tasks that have ended. ECS lists them for at least an hour, and they are
    /// described only once.
    ended: Mutex<BTreeSet<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    task_arns: Vec<String>,
    next_token: Option<String>,
}

#[derive(Deserialize)]
struct Described {
    tasks: Vec<Task>,
    #[serde(default, deserialize_with = "nullable")]
    failures: Vec<Failure>,
}

#[derive(Deserialize)]
struct Failure {
    reason: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Task {
    task_arn: String,
    last_status: String,
    #[serde(default, deserialize_with = "nullable")]
    desired_status: String,
    /// `service:web` or `family:web`.
    #[serde(default, deserialize_with = "nullable")]
    group: String,
    #[serde(default, deserialize_with = "nullable")]
    attachments: Vec<Attachment>,
    #[serde(default, deserialize_with = "nullable")]
    containers: Vec<Container>,
}

/// What the status of a task means for its node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Starting,
    Running,
    /// It was told to stop, and may still serve.
    Terminating,
    Ended,
}

#[derive(Deserialize)]
struct Attachment {
    #[serde(default, deserialize_with = "nullable")]
    details: Vec<Detail>,
}

#[derive(Deserialize)]
struct Detail {
    name: Option<String>,
    value: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Container {
    #[serde(default, deserialize_with = "nullable")]
    network_interfaces: Vec<Interface>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Interface {
    ipv6_address: Option<String>,
}

impl Poll for Tasks {
    fn poll<'a>(&'a self, cx: &'a PollCx) -> BoxFuture<'a, Result<Answer, DiscoverError>> {
        Box::pin(aws::answer(cx, "ecs", &self.basenames, self.list()))
    }
}

impl Tasks {
    pub(super) fn new(aws: Aws, wanted: Wanted, basenames: Basenames) -> Self {
        Self {
            aws,
            wanted,
            basenames,
            lists: OnceCell::new(),
            ended: Mutex::default(),
        }
    }

    /// The addresses of all tasks whose containers run, and notes on running tasks without one.
    async fn list(&self) -> Result<Listed, DiscoverError> {
        let mut found = Vec::new();
        let mut notes = Vec::new();
        for task in self.tasks().await? {
            let id = id(&task.task_arn);
            let state = task.state();
            match (task.address(), state) {
                (Some(ip), State::Running | State::Terminating) => {
                    let mut entry = Entry {
                        text: ip.to_string(),
                        labels: Labels::from_iter([("id".to_owned(), id.to_owned())]),
                    };
                    if state == State::Terminating {
                        entry.set_terminating();
                    }
                    found.push(entry);
                }
                (None, State::Running) if task.last_status == "RUNNING" => {
                    notes.push(format!("task {} has no address of its own", clip(id)));
                }
                _ => {}
            }
        }

        match (&found[..], notes.first()) {
            ([], Some(note)) => Err(DiscoverError::NotReady {
                what: note.clone(),
                cure: NETWORK.into(),
            }),
            _ => Ok((found, notes)),
        }
    }

    /// All listed tasks, without those that are known to have ended.
    async fn tasks(&self) -> Result<Vec<Task>, DiscoverError> {
        let mut ended = self.ended.lock().await;
        let mut tasks = Vec::new();
        let mut listed = BTreeSet::new();
        for list in self.lists.get_or_try_init(|| self.lists()).await? {
            // In this order, a task that is told to stop between the two requests is not missed.
            let mut arns = self.arns(list, "RUNNING").await?;
            arns.extend(self.arns(list, "STOPPED").await?);
            arns.retain(|arn| listed.insert(id(arn).to_owned()) && !ended.contains(id(arn)));
            for arns in arns.chunks(MOST) {
                for task in self.describe(&list["cluster"], arns).await? {
                    if task.state() == State::Ended {
                        ended.insert(id(&task.task_arn).to_owned());
                    } else {
                        tasks.push(task);
                    }
                }
            }
        }
        ended.retain(|id| listed.contains(id));
        Ok(tasks)
    }

    /// A request to list tasks for each service, or for the family.
    async fn lists(&self) -> Result<Vec<Value>, DiscoverError> {
        let Wanted {
            cluster,
            services,
            family,
        } = &self.wanted;
        let task = match (cluster, services.is_empty() && family.is_none()) {
            (Some(_), false) => None,
            _ => self.aws.machine.task().await?,
        };
        let own = task.as_ref().map(|task| task.cluster.as_str());
        let cluster = cluster.as_deref().or(own).unwrap_or("default");
        let of =
            |key: &str, value: &str| json!({ "cluster": cluster, key: value, "maxResults": MOST });

        if let Some(family) = family {
            return Ok(vec![of("family", family)]);
        }
        if !services.is_empty() {
            let services = services.iter().map(|service| of("serviceName", service));
            return Ok(services.collect());
        }

        let Some(task) = &task else {
            return Err(DiscoverError::NotReady {
                what: "service_name is not set, and this is not a task of ECS".into(),
                cure: "set service_name or family".into(),
            });
        };
        let cluster = json!(task.cluster);
        let own = std::slice::from_ref(&task.arn);
        let found = self.describe(&cluster, own).await?;
        let group = found.first().and_then(|task| task.group.split_once(':'));
        match group {
            Some(("service", name)) => Ok(vec![of("serviceName", name)]),
            Some(("family", name)) => Ok(vec![of("family", name)]),
            _ => Err(DiscoverError::NotReady {
                what: "this task belongs to no service".into(),
                cure: "set service_name or family".into(),
            }),
        }
    }

    /// The tasks with this desired status.
    async fn arns(&self, list: &Value, desired: &str) -> Result<Vec<String>, DiscoverError> {
        let mut found = Vec::new();
        let mut pages = Pages::new("AWS");
        let mut request = list.clone();
        request["desiredStatus"] = desired.into();
        loop {
            let page: Page = self.aws.json("ListTasks", SERVICE, &request).await?;
            let next = pages.next(page.task_arns.len(), page.next_token)?;
            found.extend(page.task_arns);
            let Some(token) = next else { return Ok(found) };
            request["nextToken"] = token.into();
        }
    }

    /// At most 100 tasks.
    async fn describe(&self, cluster: &Value, arns: &[String]) -> Result<Vec<Task>, DiscoverError> {
        let request = json!({ "cluster": cluster, "tasks": arns });
        let found = self.aws.json("DescribeTasks", SERVICE, &request);
        let found: Described = found.await?;
        let reasons = found.failures.into_iter().filter_map(|it| it.reason);
        // A task that ended meanwhile is missing.
        match reasons.into_iter().find(|reason| reason != "MISSING") {
            None => Ok(found.tasks),
            Some(reason) => Err(DiscoverError::NotReady {
                what: format!("ECS doesn't describe all tasks: {}", clip(&reason)),
                cure: "retrying".into(),
            }),
        }
    }
}

/// The last part of a task's ARN.
fn id(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or_default()
}

impl Task {
    /// See "Amazon ECS task lifecycle" in the developer guide. A load balancer registers a task
    /// that is `ACTIVATING` and drains one that is `DEACTIVATING`. In `STOPPING` the containers
    /// have their stop signal.
    fn state(&self) -> State {
        match self.last_status.as_str() {
            "ACTIVATING" | "RUNNING" if self.desired_status != "STOPPED" => State::Running,
            "ACTIVATING" | "RUNNING" | "DEACTIVATING" | "STOPPING" => State::Terminating,
            "DEPROVISIONING" | "STOPPED" | "DELETED" => State::Ended,
            // `PROVISIONING` and `PENDING`.
            _ => State::Starting,
        }
    }

    /// Its own IPv4 address, otherwise its IPv6 address. Tasks in the network modes bridge and host
    /// have none.
    fn address(&self) -> Option<IpAddr> {
        let details = self.attachments.iter().flat_map(|it| &it.details);
        let named = |detail: &&Detail| detail.name.as_deref() == Some("privateIPv4Address");
        let mut ipv4 = details.filter(named).filter_map(|it| it.value.as_deref());
        let interfaces = self.containers.iter().flat_map(|it| &it.network_interfaces);
        let mut ipv6 = interfaces.filter_map(|it| it.ipv6_address.as_deref());
        ipv4.next().or_else(|| ipv6.next())?.parse().ok()
    }
}
