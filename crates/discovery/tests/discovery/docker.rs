//! `docker` against an engine that checks each request.

use std::fs;
use std::sync::{Arc, Mutex};

use crate::support::docker::{Engine, fault};
use crate::support::http_server::{HttpServer, Reply, Request, Then};
use crate::support::tls::signed;
use crate::support::{cx, fixture, line, start, start_with};
use serde_json::{Value, json};
use trunkline_discovery::config::BuildCx;
use trunkline_discovery::dns::Family;
use trunkline_discovery::platform::{self, NameSource};
use trunkline_discovery::strategies::{self, Names, own_name};
use trunkline_discovery::{Env, Report};

const ME: &str = "app@172.18.0.9";

fn engine() -> Engine {
    Engine::new(&fixture("docker/containers.json"))
}

async fn serve(engine: Engine) -> HttpServer {
    HttpServer::start(move |request| engine.answer(request)).await
}

fn options(server: &HttpServer, more: &str) -> String {
    let port = server.port;
    format!("strategy = 'docker'\ndocker_host = 'tcp://127.0.0.1:{port}'\n{more}\n")
}

fn nodes(report: &Report) -> Vec<&str> {
    let peers = &report.answer.as_ref().unwrap().peers;
    peers.iter().map(|peer| peer.node.as_str()).collect()
}

#[tokio::test]
async fn only_running_containers_with_all_labels_are_peers() {
    let server = serve(engine()).await;
    for (more, found) in [
        (
            "compose_service = 'web'",
            &["app@172.18.0.2", "app@172.18.0.3"][..],
        ),
        (
            "compose_project = 'shop'\ncompose_service = 'web'\nlabels = ['cluster', 'cluster=none']",
            &[],
        ),
        (
            "labels = 'cluster=hello'\nnetwork_name = 'shop_default'",
            &["app@172.18.0.2", "app@172.18.0.3", "app@172.18.0.6"],
        ),
        (
            "network_name = 'shop_jobs'\nnode_basename = 'worker'",
            &["worker@172.19.0.6"],
        ),
    ] {
        let report = start(&options(&server, more), Some(ME)).next().await;
        assert_eq!(nodes(&report), found, "{more}");
    }
    // The own node has an IPv6 address, so its peers have, too.
    let options = options(&server, "compose_service = 'web'");
    let report = start(&options, Some("app@fd00:18::3")).next().await;
    assert_eq!(nodes(&report), ["app@fd00:18::2", "app@fd00:18::3"]);
    let selves = report
        .answer
        .unwrap()
        .peers
        .into_iter()
        .map(|peer| peer.is_self);
    assert_eq!(selves.collect::<Vec<_>>(), [false, true]);
}

#[tokio::test]
async fn a_container_in_several_networks_needs_the_name_of_one() {
    let server = serve(engine()).await;
    let report = start(&options(&server, "compose_service = 'worker'"), Some(ME))
        .next()
        .await;
    assert_eq!(
        line(&report),
        "shop-worker-1 is in several networks: shop_default, shop_jobs · \
         set network_name to the one in which the nodes reach each other"
    );
}

#[tokio::test]
async fn an_empty_answer_says_why() {
    let server = serve(engine()).await;
    for (more, why) in [
        (
            "labels = 'cluster=nobody'",
            "no running container is labelled cluster=nobody",
        ),
        (
            "labels = 'cluster=none'",
            "the containers that match have no address of their own",
        ),
        (
            "compose_service = 'web'\nnetwork_name = 'default'",
            "no container that matches is in the network default, but in shop_default",
        ),
    ] {
        let report = start(&options(&server, more), Some(ME)).next().await;
        assert_eq!(report.answer.unwrap().notes, [why]);
    }
}

#[tokio::test]
async fn each_engine_is_asked_in_a_version_that_it_knows() {
    for (oldest, newest, asked) in [
        (12, 25, "/v1.25/"),
        (44, 52, "/v1.52/"),
        (44, 99, "/v1.56/"),
    ] {
        let known = Engine {
            oldest,
            newest,
            ..engine()
        };
        let server = serve(known).await;
        let report = start(&options(&server, "compose_service = 'web'"), Some(ME))
            .next()
            .await;
        assert_eq!(nodes(&report).len(), 2);
        assert!(
            server.requests()[1].target.starts_with(asked),
            "{:?}",
            server.requests()
        );
    }
    let future = Engine {
        oldest: 98,
        newest: 99,
        ..engine()
    };
    let server = serve(future).await;
    let report = start(&options(&server, ""), Some(ME)).next().await;
    assert!(
        line(&report).contains("400: client version is too old) · use an engine and a trunkline")
    );
}

#[tokio::test]
async fn an_event_brings_a_new_list_at_once() {
    let known = Arc::new(Mutex::new(engine()));
    let (seen, events) = (Arc::clone(&known), Arc::new(Mutex::new(0)));
    let server = HttpServer::start(move |request| {
        let mut engine = seen.lock().unwrap();
        let reply = engine.answer(request);
        if !matches!(reply, Reply::Chunks(..)) {
            return reply;
        }
        // One container stops after the events have begun. The others have done so by the end.
        let list = engine.list.as_array_mut().unwrap();
        list.remove(0);
        *events.lock().unwrap() += 1;
        let line = "{\"Type\":\"container\",\"Action\":\"die\"}\n".to_owned();
        Reply::Chunks(vec![line.clone(), line], Then::StayOpen)
    })
    .await;
    let options = options(&server, "compose_service = 'web'\npolling_interval = '1h'");
    let mut running = start(&options, Some(ME));
    assert_eq!(
        nodes(&running.next().await),
        ["app@172.18.0.2", "app@172.18.0.3"]
    );
    // When the events begin, and after the first one. The second came with it.
    for _ in 0..2 {
        assert_eq!(nodes(&running.next().await), ["app@172.18.0.3"]);
    }
    let request = &server.requests()[3].target;
    assert!(
        request.contains("/events?") && request.contains("com.docker.compose.service"),
        "{request}"
    );
}

#[tokio::test]
async fn an_engine_behind_tcp_knows_us_by_our_certificate() {
    let signed = signed();
    let engine = engine();
    let answer = move |request: &Request| engine.answer(request);
    let server = HttpServer::serve(answer, Some(signed.acceptor)).await;
    let folder = tempfile::tempdir().unwrap();
    let write = |name, pem: &str| fs::write(folder.path().join(name), pem).unwrap();
    write("ca.pem", &signed.ca);
    write("cert.pem", &signed.certificate);
    let options = options(&server, "compose_service = 'web'");
    let env = Env::from_iter([("DOCKER_CERT_PATH", folder.path())]);
    let cx = BuildCx { env, ..cx() };
    let error = strategies::build("web", &options.parse().unwrap(), &cx).unwrap_err();
    assert!(
        error.to_string().contains("key.pem: No such file"),
        "{error}"
    );
    assert!(error.is_elsewhere());
    write("key.pem", &signed.secret_key);
    let report = start_with(&options, Some(ME), &cx).next().await;
    assert_eq!(nodes(&report).len(), 2);
}

#[tokio::test]
async fn unreachable_engines_have_a_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let missing = dir.path().join("docker.sock");
    let env = Env::from_iter([("DOCKER_HOST", format!("unix://{}", missing.display()))]);
    let cx = BuildCx { env, ..cx() };
    let report = start_with("strategy = 'docker'", Some(ME), &cx)
        .next()
        .await;
    let said = line(&report);
    assert!(
        said.starts_with(&format!(
            "cannot connect to unix://{}: there is no such socket · start the engine",
            missing.display()
        )),
        "{said}"
    );
    let engine = engine();
    let proxy = HttpServer::start(move |request| match request.target.as_str() {
        "/_ping" => engine.answer(request),
        _ => fault(403, "forbidden by the proxy"),
    })
    .await;
    let said = line(&start(&options(&proxy, ""), Some(ME)).next().await);
    assert!(
        said.contains("403: forbidden by the proxy) · if a proxy guards"),
        "{said}"
    );
}

#[tokio::test]
async fn the_own_node_has_the_address_of_its_container() {
    let root = tempfile::tempdir().unwrap();
    let socket = root.path().join("docker.sock");
    let engine = engine();
    let id = engine.list[5]["Id"].as_str().unwrap().to_owned();
    let _server = HttpServer::on_socket(&socket, move |request| engine.answer(request));
    fs::create_dir_all(root.path().join("proc/self")).unwrap();
    let mount = format!("9 1 254:1 /var/lib/docker/containers/{id}/hostname /etc/hostname rw\n");
    fs::write(root.path().join("proc/self/mountinfo"), mount).unwrap();

    let env = Env::from_iter([("DOCKER_HOST", format!("unix://{}", socket.display()))]);
    let env = env.with_root(root.path());
    let topology = "strategy = 'docker'\nnetwork_name = 'shop_jobs'"
        .parse()
        .unwrap();
    let options = own_name(
        vec![Names::of(&topology, &env)],
        "hello".parse().ok().as_ref(),
    );
    let named = platform::name(&env, &options, Family::V4).await.unwrap();
    assert_eq!(
        (named.node.as_str(), named.source),
        ("hello@172.19.0.6", NameSource::Host)
    );
}

#[tokio::test]
async fn ten_thousand_containers_are_listed() {
    let mut engine = engine();
    let template = engine.list[0].clone();
    let containers = (0..10_000).map(|n: u32| {
        let mut container = template.clone();
        let ip = format!("172.20.{}.{}", n / 256, n % 256);
        container["NetworkSettings"]["Networks"]["shop_default"]["IPAddress"] = json!(ip);
        container
    });
    engine.list = Value::Array(containers.collect());
    let server = serve(engine).await;
    let report = start(&options(&server, "compose_service = 'web'"), Some(ME))
        .next()
        .await;
    assert_eq!(nodes(&report).len(), 10_000);
}
