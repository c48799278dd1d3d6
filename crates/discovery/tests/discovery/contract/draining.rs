//! Draining is not gone. A machine that was told to stop and may still serve stays in the answer,
//! so that its node keeps its links and its own agent doesn't leave. Its label says not to dial it.

use serde_json::{Value, json};
use trunkline_reconcile::evidence::NOT_DIALLED;

use super::stand_ins::{SECRET, StandIn};
use crate::support::epmd::Mapper;
use crate::support::http_server::{HttpServer, ok};
use crate::support::{self, aws, kubernetes};

/// The address of the one machine that each stand-in has.
const HOST: &str = "10.0.0.1";
const NODE: &str = "app@10.0.0.1";

/// What an answer says about a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listed {
    Dialled,
    Terminating,
    No,
}

use Listed::{Dialled, No, Terminating};

/// Each strategy with the states that its service documents.
const STATES: &[(&str, &[(&str, Listed)])] = &[
    // The provisioning states in "States and billing status of Azure Virtual Machines".
    (
        "azure",
        &[
            ("Creating", Dialled),
            ("Succeeded", Dialled),
            ("Updating", Dialled),
            ("Failed", Dialled),
            ("Deleting", Terminating),
        ],
    ),
    // `specification/resources/droplets/models/droplet.yml` in digitalocean/openapi.
    (
        "digitalocean",
        &[
            ("new", No),
            ("active", Dialled),
            ("off", No),
            ("archive", No),
        ],
    ),
    // "Amazon EC2 instance state changes" in the EC2 user guide.
    (
        "ec2",
        &[
            ("pending", No),
            ("running", Dialled),
            ("stopping", Terminating),
            ("shutting-down", Terminating),
            ("stopped", No),
            ("terminated", No),
        ],
    ),
    // "Amazon ECS task lifecycle" in the ECS developer guide: the last status, and the desired one.
    (
        "ecs",
        &[
            ("PROVISIONING RUNNING", No),
            ("PENDING RUNNING", No),
            ("PENDING STOPPED", No),
            ("ACTIVATING RUNNING", Dialled),
            ("ACTIVATING STOPPED", Terminating),
            ("RUNNING RUNNING", Dialled),
            ("RUNNING STOPPED", Terminating),
            ("DEACTIVATING STOPPED", Terminating),
            ("STOPPING STOPPED", Terminating),
            ("DEPROVISIONING STOPPED", No),
            ("STOPPED STOPPED", No),
            ("DELETED STOPPED", No),
        ],
    ),
    // "Compute Engine instance lifecycle", and `Instance.status` in the API's reference.
    (
        "gce",
        &[
            ("PENDING", No),
            ("PROVISIONING", No),
            ("STAGING", No),
            ("RUNNING", Dialled),
            ("PENDING_STOP", Terminating),
            ("STOPPING", Terminating),
            ("DEPROVISIONING", No),
            ("TERMINATED", No),
            ("REPAIRING", No),
            ("SUSPENDING", No),
            ("SUSPENDED", No),
        ],
    ),
    // `ServerStatus` in `hcloud/server.go` of hetznercloud/hcloud-go.
    (
        "hetzner",
        &[
            ("initializing", No),
            ("starting", No),
            ("running", Dialled),
            ("migrating", Dialled),
            ("unknown", Dialled),
            ("stopping", Terminating),
            ("deleting", Terminating),
            ("off", No),
            ("rebuilding", No),
        ],
    ),
    // "Pod Lifecycle" in the documentation of Kubernetes: the phase, and whether the pod was
    // deleted. A `Pending` pod with an address is listed as not ready.
    (
        "kubernetes",
        &[
            ("Running", Dialled),
            ("Running deleted", Terminating),
            ("Succeeded deleted", No),
            ("Failed", No),
        ],
    ),
];

/// A service with one machine in this state.
async fn stand_in(strategy: &str, state: &'static str) -> StandIn {
    match strategy {
        "azure" => azure(state).await,
        "digitalocean" => droplet(state).await,
        "ec2" => ec2(state).await,
        "ecs" => ecs(state).await,
        "gce" => gce(state).await,
        "hetzner" => hetzner(state).await,
        "kubernetes" => pod(state).await,
        other => panic!("{other} has no stand-in: give it one"),
    }
}

/// An API that gives one answer to every request. It is the metadata service, too.
async fn api(options: &str, mut answer: Value) -> StandIn {
    answer["access_token"] = "it".into();
    answer["expires_in"] = 3599.into();
    let server = HttpServer::start(move |_| ok(answer.to_string())).await;
    let url = server.url();
    let options =
        format!("{options}\nnode_basename = 'app'\napi_url = '{url}'\nmetadata_url = '{url}'\n");
    (options, Box::new(server))
}

/// The one entry serves as the machine and as its network interface.
async fn azure(state: &str) -> StandIn {
    let id =
        "/subscriptions/sub/resourceGroups/shop/providers/Microsoft.Compute/virtualMachines/web-1";
    let properties = json!({
        "provisioningState": state,
        "virtualMachine": { "id": id },
        "ipConfigurations": [{ "properties": { "privateIPAddress": HOST } }],
    });
    let list = json!({ "value": [{ "id": id, "name": "web-1", "properties": properties }] });
    api("subscription_id = 'sub'\ntags_of = 'machines'", list).await
}

async fn droplet(state: &str) -> StandIn {
    let droplet = json!({
        "id": 1, "name": "web-1", "status": state, "region": { "slug": "nyc3" }, "tags": [],
        "networks": { "v4": [{ "ip_address": HOST, "type": "private" }], "v6": [] },
    });
    let list = json!({ "droplets": [droplet], "links": {}, "meta": { "total": 1 } });
    api("token = 'it'", list).await
}

async fn gce(state: &str) -> StandIn {
    let instance = json!({
        "id": "1", "name": "web-1", "zone": "us-west1-a", "status": state,
        "networkInterfaces": [{ "networkIP": HOST }],
    });
    let list = json!({ "items": { "zones/us-west1-a": { "instances": [instance] } } });
    api("project = 'shop'", list).await
}

async fn hetzner(state: &str) -> StandIn {
    let server = json!({ "id": 1, "name": "web-1", "status": state, "public_net": { "ipv4": { "ip": HOST } } });
    let list = json!({ "servers": [server], "meta": { "pagination": {} } });
    api("token = 'it'\nlabel_selector = 'web'", list).await
}

/// Applies the filter `instance-state-name` ("DescribeInstances" in the EC2 API reference).
async fn ec2(state: &'static str) -> StandIn {
    let server = HttpServer::start(move |request| {
        let filter = request.field("Filter.2.Name");
        assert_eq!(filter.as_deref(), Some("instance-state-name"));
        let mut wanted = (1..).map_while(|n| request.field(&format!("Filter.2.Value.{n}")));
        ok(match wanted.any(|wanted| wanted == state) {
            true => aws::instances(&[("i-1", HOST)], "").replace("running", state),
            false => aws::instances(&[], ""),
        })
    })
    .await;
    let access = aws::access(&server.url(), SECRET);
    let options = format!("autoscaling_group = 'web'\n{access}");
    (options, Box::new(server))
}

/// Lists by the desired status, which is `RUNNING` by default ("ListTasks" in the ECS API
/// reference).
async fn ecs(state: &'static str) -> StandIn {
    let (last, desired) = state.split_once(' ').unwrap();
    let mut task = aws::task("1", Some(HOST));
    task["lastStatus"] = last.into();
    task["desiredStatus"] = desired.into();
    let server = HttpServer::start(move |request| {
        let body: Value = serde_json::from_str(&request.body).unwrap();
        let wanted = body["desiredStatus"].as_str().unwrap_or("RUNNING");
        let answer = match aws::check(request).as_str() {
            "ListTasks" if wanted == desired => json!({ "taskArns": [task["taskArn"]] }),
            "ListTasks" => json!({ "taskArns": [] }),
            _ => json!({ "tasks": [task] }),
        };
        ok(answer.to_string())
    })
    .await;
    let access = aws::access(&server.url(), SECRET);
    let options = format!("cluster = 'shop'\nservice_name = 'web'\n{access}");
    (options, Box::new(server))
}

async fn pod(state: &str) -> StandIn {
    let phase = state.trim_end_matches(" deleted");
    let deleted = (phase != state).then_some("2026-01-01T00:00:00Z");
    let pod = json!({
        "metadata": { "name": "web-1", "namespace": "shop", "deletionTimestamp": deleted },
        "spec": {},
        "status": { "phase": phase, "podIP": HOST },
    });
    let list = json!({ "metadata": { "resourceVersion": "1" }, "items": [pod] });
    kubernetes::stand_in(SECRET, ok(list.to_string())).await
}

/// What the agent of the node `me` is told about the machine.
async fn listed(options: &str, me: &str) -> Listed {
    let answer = support::first(options, Some(me)).await.answer;
    let peers = answer.expect(options).peers;
    let Some(peer) = peers.iter().find(|peer| peer.node.as_str() == NODE) else {
        return No;
    };
    assert_eq!(peer.is_self, me == NODE, "{options}");
    // The engine keeps the old labels of a peer that has none, so a restarted machine needs some.
    assert!(!peer.labels.is_empty(), "{options}");
    match peer.labels.get(NOT_DIALLED) {
        None => Dialled,
        Some(reason) => {
            assert_eq!(reason, "terminating", "{options}");
            Terminating
        }
    }
}

#[tokio::test]
async fn draining_machine_is_listed_and_not_dialled() {
    for (strategy, states) in STATES {
        for (state, expected) in *states {
            let (options, _server) = stand_in(strategy, state).await;
            let options = format!("strategy = '{strategy}'\n{options}");
            for me in ["app@10.0.0.9", NODE] {
                let found = listed(&options, me).await;
                assert_eq!(found, *expected, "{strategy}: {state}, seen by {me}");
            }
        }
    }
}

#[tokio::test]
async fn learned_node_of_a_draining_machine_is_not_dialled() {
    support::hosts().set(HOST, Mapper::Lists(vec![("app".to_owned(), 9000)]));
    // Pods have no `node_basename = "learn"`.
    for (strategy, states) in STATES.iter().filter(|(name, _)| *name != "kubernetes") {
        for (state, expected) in states.iter().filter(|(_, listed)| *listed != No) {
            let (options, _server) = stand_in(strategy, state).await;
            let mut options: toml::Table = options.parse().unwrap();
            options.insert("strategy".into(), (*strategy).into());
            options.insert("node_basename".into(), "learn".into());
            let found = listed(&options.to_string(), "app@10.0.0.9").await;
            assert_eq!(found, *expected, "{strategy}: {state}");
        }
    }
}
