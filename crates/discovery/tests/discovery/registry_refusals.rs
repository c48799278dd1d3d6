//! Registries that refuse, redirect, filter or answer late.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::support::http_server::{HttpServer, Reply, Then, ok, status};
use crate::support::redis::{Redis, RedisServer};
use crate::support::{cx, first, fixture, line, nodes, start, start_announcing};

fn etcd(server: &HttpServer, more: &str) -> String {
    let url = server.url();
    format!("strategy = 'etcd'\netcd_nodes = ['{url}']\ndirectory = 'my_app'\n{more}")
}

fn redis(server: &RedisServer) -> String {
    let port = server.port;
    format!("strategy = 'redis'\nkey = 'my_app'\nredis = 'redis://127.0.0.1:{port}'\n")
}

/// The answer of etcd 3.4.23 with JWT tokens, after `user add`.
const OLD: &str = r#"{"error":"etcdserver: revision of auth store is old","message":"etcdserver: revision of auth store is old","code":3}"#;

#[tokio::test]
async fn etcd_logs_in_again_when_the_auth_store_has_changed() {
    let [logins, lists] = [0, 0].map(AtomicUsize::new);
    let server = HttpServer::start(move |request| {
        let is_first_token = request.header("authorization") == Some("token-0");
        match request.path() {
            "/v3/auth/authenticate" => {
                let number = logins.fetch_add(1, Ordering::Relaxed);
                ok(format!(r#"{{"token":"token-{number}"}}"#))
            }
            "/v3/watch" => Reply::Hang,
            _ if is_first_token && lists.fetch_add(1, Ordering::Relaxed) > 0 => status(400, OLD),
            _ => ok(fixture("etcd/range.json")),
        }
    })
    .await;
    let options = etcd(
        &server,
        "password = { env = 'TOKEN' }\npolling_interval = 100",
    );
    let mut running = start(&options, None);
    for _ in 0..3 {
        assert_eq!(nodes(&running.next().await).len(), 2);
    }
    let mut logins = server.requests();
    logins.retain(|request| request.path() == "/v3/auth/authenticate");
    assert_eq!(logins.len(), 2);
}

/// The texts are from `api/v3rpc/rpctypes/error.go` and `server/embed/serve.go` of etcd. The error
/// in a stream is `StreamError` of grpc-gateway 1.
#[tokio::test]
async fn etcd_errors_have_the_reason_of_etcd() {
    let common_name = "CommonName of client sending a request against gateway will be ignored";
    let full = r#"{"message":"etcdserver: mvcc: database space exceeded","code":8}"#;
    let in_stream =
        r#"{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader"}}"#;
    for (reply, reason, cure) in [
        (
            status(400, common_name),
            common_name,
            "without a common name",
        ),
        (status(429, full), "database space exceeded", "defragment"),
        (ok(in_stream), "etcdserver: no leader", "see etcd's log"),
    ] {
        let server = HttpServer::start(move |_| reply.clone()).await;
        let said = line(&first(&etcd(&server, ""), None).await);
        assert!(said.contains(reason) && said.contains(cure), "{said}");
    }
}

#[tokio::test]
async fn etcd_error_hides_a_password_that_a_proxy_quotes() {
    let server = HttpServer::start(|request| status(400, &format!("bad: {}", request.body))).await;
    let said = line(&first(&etcd(&server, r#"password = 'hush"hush'"#), None).await);
    assert!(said.contains("bad: ") && !said.contains("hush"), "{said}");
}

/// <https://etcd.io/docs/v3.5/learning/api/#watch-streams>: `compact_revision`.
#[tokio::test]
async fn etcd_lists_again_when_the_watched_revision_is_compacted() {
    let server = HttpServer::start(|request| match request.path() {
        "/v3/watch" => {
            let line = "{\"result\":{\"canceled\":true,\"compact_revision\":\"9\"}}\n";
            Reply::Chunks(vec![line.into()], Then::StayOpen)
        }
        _ => ok(fixture("etcd/range.json")),
    })
    .await;
    let options = etcd(&server, "register = false\npolling_interval = '1h'");
    let mut running = start(&options, None);
    for _ in 0..2 {
        running.next().await.answer.unwrap();
    }
}

/// <https://developer.hashicorp.com/consul/api-docs/api-structure#results-filtered-by-acls>
#[tokio::test]
async fn consul_reader_only_reads_and_notes_a_filtered_list() {
    let filtered = vec![("x-consul-results-filtered-by-acls", "true".to_owned())];
    let server = HttpServer::start(move |_| Reply::Say(200, filtered.clone(), "[]".into())).await;
    let options = format!(
        "strategy = 'consul'\nservice_name = 'my-app'\nbase_url = '{}'\nregister = false\n",
        server.url()
    );
    let mut running = start_announcing(&options, "app@10.0.0.9", &cx());
    let notes = running.next().await.answer.unwrap().notes;
    assert!(notes[0].text.contains("node:read"), "{notes:?}");
    running.handles.remove(0).stop(Duration::from_secs(5)).await;
    assert!(server.requests().iter().all(|it| it.method == "GET"));
}

#[tokio::test]
async fn redis_may_take_longer_than_half_a_second() {
    let server = RedisServer::start(Redis::Slow).await;
    first(&redis(&server), None).await.answer.unwrap();
}

#[tokio::test]
async fn redis_follows_one_moved() {
    let owner = RedisServer::start(Redis::Lists(vec!["app@10.0.0.1"])).await;
    for host in ["127.0.0.1", ""] {
        let other = RedisServer::start(Redis::Moved(format!("{host}:{}", owner.port))).await;
        let mut running = start_announcing(&redis(&other), "app@10.0.0.1", &cx());
        assert_eq!(nodes(&running.next().await), ["app@10.0.0.1"]);
        running.handles.remove(0).stop(Duration::from_secs(5)).await;
        let commands = std::mem::take(&mut *owner.commands.lock().unwrap());
        assert!(commands[1].starts_with("ZADD my_app "), "{commands:?}");
        assert_eq!(commands.last().unwrap(), "ZREM my_app app@10.0.0.1");
    }
    let second = RedisServer::start(Redis::Moved(format!(":{}", owner.port))).await;
    let entry = RedisServer::start(Redis::Moved(format!(":{}", second.port))).await;
    let said = line(&first(&redis(&entry), None).await);
    let names_second = said.contains(&format!("Redis at 127.0.0.1:{}", second.port));
    assert!(names_second && said.contains("CLUSTER INFO"), "{said}");
}

/// The codes are those of `createSharedObjects` in `src/server.c` of Redis.
#[tokio::test]
async fn redis_that_takes_no_writes_gets_the_fix_for_its_reason() {
    for (error, cure) in [
        ("OOM command not allowed", "its memory is full"),
        ("MISCONF unable to persist", "its disk"),
        ("NOREPLICAS not enough", "min-replicas-to-write"),
        ("LOADING the dataset", "loaded its data"),
        ("BUSY running a script", "SCRIPT KILL"),
        ("MASTERDOWN link is down", "not a replica"),
    ] {
        let server = RedisServer::start(Redis::RefusesWrites(error)).await;
        let mut running = start_announcing(&redis(&server), "app@10.0.0.1", &cx());
        let said = line(&running.next().await);
        assert!(said.contains(cure), "{said}");
    }
}
