//! `trunkline-agent`

mod admin;
mod config;
mod identity;
mod joining;
mod reexports;
mod service;

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use axum::Router;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use trunkline_agent::admin::{Guard, View, serve};
use trunkline_agent::config::{check, example};
use trunkline_agent::status::AgentStatus;
use trunkline_discovery::{Env, strategies};

#[test]
fn a_configuration_is_read() {
    let text = "[node]\nname = 'app@10.0.0.1'\n[topologies.web]\nstrategy = 'epmd'\nhosts = ['app@10.0.0.2']\n";
    let checked = check(
        Some((Path::new("trunkline.toml"), text)),
        &Env::from_iter([("LANG", "C")]),
    );
    assert_eq!(checked.mistakes, []);
    let (config, topologies) = checked.understood.unwrap();
    assert_eq!(config.node.name.unwrap().as_str(), "app@10.0.0.1");
    assert_eq!(
        (topologies[0].name.as_str(), topologies[0].strategy),
        ("web", "epmd")
    );
    assert!(example(strategies::TABLE).contains("[topologies"));
}

/// The status that an agent of the first release gives.
const STATUS: &str = r#"{
    "version": "0.1.0", "pid": 7, "uptime_ms": 1000,
    "node": {"name": "app@10.0.0.1", "attached": true, "reason": null, "cookie_source": "HOME"},
    "topologies": [{
        "name": "web", "strategy": "epmd", "state": "ok", "alarm": null, "listed": 2,
        "lists_self": true,
        "sources": [{"id": "web/hosts", "kind": "authoritative", "last_answer_ms": 5, "error": null}],
        "peers": [{
            "node": "app@10.0.0.2", "address": null, "port": null, "state": "connected",
            "health": "unchecked", "reason": null, "failures": 0, "next_attempt_ms": null,
            "connected_ms": 900, "labels": {}
        }]
    }],
    "unlisted": [], "links": ["app@10.0.0.2"]
}"#;

#[test]
fn the_status_keeps_its_keys() {
    let old: serde_json::Value = serde_json::from_str(STATUS).unwrap();
    let read: AgentStatus = serde_json::from_str(STATUS).unwrap();
    assert_eq!(read.cluster_size(), 2);
    let written = serde_json::to_value(read).unwrap();
    assert_contains(&written, &old);
}

/// What the admin address shows of a program of one's own.
struct Fixed;

impl View for Fixed {
    fn status(&self) -> AgentStatus {
        serde_json::from_str(STATUS).unwrap()
    }
    fn min_nodes(&self) -> usize {
        2
    }
}

#[tokio::test]
async fn the_admin_address_answers() {
    let address = (Ipv4Addr::LOCALHOST, 0);
    let listener = TcpListener::bind(address).await.unwrap();
    let address = listener.local_addr().unwrap();
    let (guard, stop) = (Guard::new(address.ip(), None), CancellationToken::new());
    let serving = serve(
        listener,
        Arc::new(Fixed),
        Router::new(),
        guard,
        stop.clone(),
    );
    let serving = tokio::spawn(serving);
    for (path, expected) in [
        ("/healthz", "ok"),
        ("/readyz", ""),
        ("/api/v1/status", "app@10.0.0.2"),
    ] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut reply = String::new();
        stream.read_to_string(&mut reply).await.unwrap();
        assert!(
            reply.starts_with("HTTP/1.1 200 ") && reply.contains(expected),
            "{path}: {reply}"
        );
    }
    stop.cancel();
    serving.await.unwrap().unwrap();
}

/// Every key of `old` is in `new`, with the same value.
fn assert_contains(new: &serde_json::Value, old: &serde_json::Value) {
    use serde_json::Value::{Array, Object};
    match (new, old) {
        (Object(new), Object(old)) => {
            for (key, value) in old {
                assert_contains(
                    new.get(key).unwrap_or_else(|| panic!("no key {key}")),
                    value,
                );
            }
        }
        (Array(new), Array(old)) => {
            assert_eq!(new.len(), old.len());
            new.iter()
                .zip(old)
                .for_each(|(new, old)| assert_contains(new, old));
        }
        _ => assert_eq!(new, old),
    }
}
