//! A container or task that was told to stop stays in the answer until it ends, and is not dialled.

use serde_json::{Value, json};
use trunkline_reconcile::evidence::NOT_DIALLED;

use crate::support::docker::Engine;
use crate::support::http_server::{HttpServer, Reply};
use crate::support::{first, fixture};

const GONE: Option<&str> = None;
const DIALLED: Option<&str> = Some("");
const TERMINATING: Option<&str> = Some("terminating");

/// The label `not_dialled` of the only peer, which is empty if it has none.
async fn label(server: &HttpServer, options: &str) -> Option<String> {
    let options = format!("{options}\ndocker_host = 'tcp://127.0.0.1:{}'", server.port);
    let answer = first(&options, Some("app@10.0.0.9")).await.answer.unwrap();
    let mut peer = answer.peers.into_iter().next()?;
    Some(peer.labels.remove(NOT_DIALLED).unwrap_or_default())
}

/// An engine that has only the first object of the list, with these changes.
fn engine(list: &str, change: impl Fn(&mut Value)) -> Engine {
    let mut engine = Engine::new(&fixture(list));
    change(&mut engine.list[0]);
    engine.list = json!([engine.list[0]]);
    engine
}

/// The states are those of `design/task_model.md` in moby/swarmkit, and `remove` of its
/// orchestrator.
#[tokio::test]
async fn task_is_listed_while_it_runs() {
    for (state, desired, expected) in [
        ("ready", "ready", GONE),
        ("starting", "running", GONE),
        ("running", "running", DIALLED),
        ("running", "shutdown", TERMINATING),
        ("running", "remove", TERMINATING),
        ("shutdown", "shutdown", GONE),
        ("failed", "running", GONE),
        ("orphaned", "shutdown", GONE),
    ] {
        let engine = engine("docker/tasks.json", |task| {
            task["Status"]["State"] = state.into();
            task["DesiredState"] = desired.into();
        });
        let server = HttpServer::start(move |request| engine.answer(request)).await;
        let found = label(&server, "strategy = 'docker_swarm'\nservice_name = 'web'").await;
        assert_eq!(found.as_deref(), expected, "{state}, {desired}");
    }
}

/// `stopping` is a state of Podman alone (`libpod/define/containerstate.go`), so only Podman is
/// asked for all containers. Its newer versions call it `running` (`LibpodToContainer`).
#[tokio::test]
async fn container_of_podman_is_listed_while_it_stops() {
    for (podman, state, status, expected) in [
        (None, "running", "Up 3 days", DIALLED),
        (None, "removing", "Removal In Progress", GONE),
        (Some("4.3.1"), "running", "Up 3 days", DIALLED),
        (Some("4.3.1"), "stopping", "Stopping", TERMINATING),
        (Some("4.3.1"), "exited", "Exited (0) 1 second ago", GONE),
        (Some("6.0.0-dev"), "running", "Stopping", TERMINATING),
    ] {
        let engine = engine("docker/containers.json", |container| {
            container["State"] = state.into();
            container["Status"] = status.into();
        });
        let server = HttpServer::start(move |request| {
            let mut reply = engine.answer(request);
            if let (Reply::Say(_, headers, _), Some(version)) = (&mut reply, podman) {
                headers.push(("Libpod-Api-Version", version.into()));
            }
            reply
        })
        .await;
        let found = label(&server, "strategy = 'docker'\nlabels = 'cluster'").await;
        assert_eq!(found.as_deref(), expected, "{podman:?}: {state}");
        let asks_for_all = server.requests()[1].query("all").is_some();
        assert_eq!(asks_for_all, podman.is_some(), "{podman:?}");
    }
}
