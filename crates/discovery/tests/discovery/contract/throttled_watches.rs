//! A request for changes that is refused with `Retry-After` is not repeated before that time.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use crate::support::docker::Engine;
use crate::support::http_server::{HttpServer, Reply, Request, ok};
use crate::support::{self, fixture, kubernetes};

/// Longer than any strategy's own pause.
const TOLD: Duration = Duration::from_secs(45);

fn is_watch(request: &Request) -> bool {
    ["/watch", "watch=1", "index=", "/events"]
        .iter()
        .any(|part| request.target.contains(part))
}

fn list(strategy: &str, request: &Request) -> Reply {
    match strategy {
        "consul" => ok(fixture("consul/health.json")),
        "docker" => Engine::new(&fixture("docker/containers.json")).answer(request),
        "etcd" => ok(fixture("etcd/range.json")),
        "kubernetes" => kubernetes::recorded("pods-list"),
        _ => ok(fixture("nomad/service.json")),
    }
}

#[tokio::test]
async fn refused_watch_waits_for_retry_after() {
    support::fast_clock();
    let account = kubernetes::account("sesame");
    for strategy in ["consul", "docker", "etcd", "kubernetes", "nomad"] {
        let (sender, mut times) = mpsc::unbounded_channel();
        let server = HttpServer::start(move |request| {
            if !is_watch(request) {
                return list(strategy, request);
            }
            sender.send(Instant::now()).ok();
            let told = ("Retry-After", TOLD.as_secs().to_string());
            Reply::Say(429, vec![told], String::new())
        })
        .await;
        let (url, port) = (server.url(), server.port);
        let options = match strategy {
            "docker" => format!("docker_host = 'tcp://127.0.0.1:{port}'\ncompose_service = 'web'"),
            "etcd" => format!("etcd_nodes = ['{url}']\ndirectory = 'my_app'"),
            "kubernetes" => kubernetes::options(&server, &account),
            _ => format!("service_name = 'my-app'\nbase_url = '{url}'"),
        };
        let options = format!("strategy = '{strategy}'\n{options}");
        let mut running = support::start(&options, Some("app@10.0.0.9"));

        let mut has_failed = false;
        let mut seen = Vec::new();
        let watches = async {
            while seen.len() < 2 {
                tokio::select! {
                    time = times.recv() => seen.extend(time),
                    Some(report) = running.reports.recv() => has_failed |= report.answer.is_err(),
                }
            }
        };
        timeout(TOLD * 10, watches).await.expect(strategy);
        assert!(seen[1] - seen[0] >= TOLD, "{strategy}");

        // It has no polls beside its watch, so its answer gets stale.
        if strategy == "kubernetes" {
            assert!(has_failed);
        }
    }
}
