//! `docker_swarm` against a manager that checks each request.

use std::fs;

use crate::support::docker::{Engine, fault};
use crate::support::http_server::{HttpServer, Reply, Request};
use crate::support::{fixture, line, start};
use trunkline_discovery::Env;
use trunkline_discovery::dns::Family;
use trunkline_discovery::platform;
use trunkline_discovery::strategies::{Names, own_name};
use trunkline_reconcile::evidence::NOT_DIALLED;

const ME: &str = "hello@10.0.1.7";

/// A manager that knows the service `web` of the stack `shop`.
fn manager(request: &Request) -> Reply {
    let is_known = request.target.contains("shop_web");
    if request.target.contains("/tasks?") && !is_known {
        return fault(404, "service web not found");
    }
    Engine::new(&fixture("docker/tasks.json")).answer(request)
}

fn options(server: &HttpServer, more: &str) -> String {
    let port = server.port;
    format!(
        "strategy = 'Cluster.Strategy.DockerSwarm'\ndocker_host = 'tcp://127.0.0.1:{port}'\n{more}\n"
    )
}

#[tokio::test]
async fn running_tasks_are_peers() {
    let server = HttpServer::start(manager).await;
    let service = "stack_name = 'shop'\nservice_name = 'web'";
    for (more, found) in [
        ("", [("hello@10.0.1.7", true), ("hello@10.0.1.8", false)]),
        (
            "node_username = 'web'",
            [("web@10.0.1.7", false), ("web@10.0.1.8", false)],
        ),
        (
            "network_name = 'shop_default'",
            [("hello@10.0.1.7", true), ("hello@10.0.1.8", false)],
        ),
    ] {
        let report = start(&options(&server, &format!("{service}\n{more}")), Some(ME))
            .next()
            .await;
        let peers = report.answer.unwrap().peers;
        let (stopping, peers): (Vec<_>, Vec<_>) = peers
            .iter()
            .partition(|peer| peer.labels.contains_key(NOT_DIALLED));
        let peers = peers.iter().map(|peer| (peer.node.as_str(), peer.is_self));
        assert!(peers.eq(found), "{more}");
        assert!(stopping.iter().map(|it| it.node.host()).eq(["10.0.1.9"]));
    }
}

#[tokio::test]
async fn refusals_have_a_remedy() {
    let server = HttpServer::start(manager).await;
    let unknown = line(
        &start(&options(&server, "service_name = 'web'"), Some(ME))
            .next()
            .await,
    );
    assert!(
        unknown.contains("404: service web not found) · check stack_name and service_name"),
        "{unknown}"
    );
    let worker = HttpServer::start(|request| match request.target.as_str() {
        "/_ping" => manager(request),
        _ => fault(503, "This node is not a swarm manager."),
    })
    .await;
    let worker = line(
        &start(&options(&worker, "service_name = 'web'"), Some(ME))
            .next()
            .await,
    );
    assert!(
        worker.ends_with(
            "This node is not a swarm manager.) · only managers of a swarm know its tasks: \
             set docker_host to one, or use the strategy dns with query = \"tasks.SERVICE\""
        ),
        "{worker}"
    );
}

#[tokio::test]
async fn the_own_node_has_the_address_of_its_task() {
    let root = tempfile::tempdir().unwrap();
    let socket = root.path().join("docker.sock");
    let _server = HttpServer::on_socket(&socket, manager);
    let tasks: serde_json::Value = serde_json::from_str(&fixture("docker/tasks.json")).unwrap();
    let id = tasks[1]["Status"]["ContainerStatus"]["ContainerID"]
        .as_str()
        .unwrap();
    fs::create_dir_all(root.path().join("proc/self")).unwrap();
    let mount = format!("9 1 254:1 /var/lib/docker/containers/{id}/hostname /etc/hostname rw\n");
    fs::write(root.path().join("proc/self/mountinfo"), mount).unwrap();

    let env = Env::from_iter([("DOCKER_HOST", format!("unix://{}", socket.display()))]);
    let env = env.with_root(root.path());
    let topology = "strategy = 'docker_swarm'\nstack_name = 'shop'\nservice_name = 'web'";
    let names = Names::of(&topology.parse().unwrap(), &env);
    let options = own_name(vec![names], "hello".parse().ok().as_ref());
    let named = platform::name(&env, &options, Family::V4).await.unwrap();
    assert_eq!(named.node.as_str(), "hello@10.0.1.8");
}
