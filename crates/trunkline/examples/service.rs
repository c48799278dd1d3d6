//! An HTTP service on Fly.io or on Droplets, with one counter for the whole cluster and a broadcast
//! to all nodes. `docs/guides/rust-services.md` deploys it.

use std::{env, time::Duration};

use anyhow::{Context as _, Result};
use axum::routing::{get, post};
use axum::{Json, Router, extract::State, http::StatusCode};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use trunkline::{Context, Error, GenServer, Node, Reply, Restart, ServerRef, Topology, atom};

const PUBSUB: &str = "Service.PubSub";
const LIMIT: Duration = Duration::from_secs(5);
const DRAIN: Duration = Duration::from_secs(10);

// musl's own allocator is slow, because it maps and unmaps each large binary.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Default)]
struct Counter(u64);

impl GenServer for Counter {
    type Call = u64;
    type Cast = ();

    async fn call(&mut self, add: u64, _: &mut Context) -> Reply {
        self.0 += add;
        self.0.into()
    }
}

type App = State<(Node, ServerRef<Counter>)>;

async fn visit(State((node, counter)): App, name: String) -> Result<Json<u64>, StatusCode> {
    let unavailable = |error: Error| {
        tracing::warn!("a visit has failed: {error}");
        StatusCode::SERVICE_UNAVAILABLE
    };
    let count: u64 = counter.call(1, LIMIT).await.map_err(unavailable)?;
    let sent = node.broadcast(PUBSUB, "visits", (name, count));
    sent.await.map_err(unavailable)?;
    Ok(Json(count))
}

/// Only the counter's own node fails this check, so that no healthy node is restarted.
async fn health(State((node, counter)): App) -> StatusCode {
    let owner = node.global().whereis(atom!("counter"));
    let is_here = owner.is_some_and(|pid| pid.node == node.name().as_str());
    match is_here && counter.call::<u64>(0, LIMIT).await.is_err() {
        true => StatusCode::SERVICE_UNAVAILABLE,
        false => StatusCode::OK,
    }
}

fn topology(node: &Node) -> Result<Topology> {
    if env::var_os("FLY_APP_NAME").is_some() {
        return Ok(Topology::new("fly").option("node_basename", "learn"));
    }
    if node.name().host() == "127.0.0.1" {
        return Ok(Topology::nodes([node.name().as_str()]));
    }
    let token = env::var("DIGITALOCEAN_TOKEN").context("DIGITALOCEAN_TOKEN is not set")?;
    let droplets = Topology::new("digitalocean").option("tag_name", "web");
    let droplets = droplets.option("health_check", ("tcp", 8080, "500ms"));
    Ok(droplets.option("token", token))
}

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt().init();
    let mut sigterm = signal(SignalKind::terminate())?;
    let mut sigint = signal(SignalKind::interrupt())?;
    let node = Node::from_env()?.port(9370).start().await?;

    // Subscribe before the join, so that no peer's broadcast is missed.
    let mut visits = node.subscribe::<(String, u64)>(PUBSUB, "visits").await?;
    tokio::spawn(async move {
        while let Some(visit) = visits.next().await {
            if let Ok((name, count)) = visit {
                tracing::info!("{name:?} is visitor {count}");
            }
        }
    });

    // Bind before the join: peers dial only a node that passes the health check. Requests wait until `serve`.
    let listener = TcpListener::bind("[::]:8080").await?;
    node.join(topology(&node)?).await?;
    let counter = node.singleton("counter", Restart::default(), Counter::default);
    let peers = async |State((node, _)): App| Json(node.list());
    let app = Router::new()
        .route("/visits", post(visit))
        .route("/peers", get(peers))
        .route("/health", get(health))
        .with_state((node.clone(), counter.await?));

    let (stop, stopping) = tokio::sync::oneshot::channel::<()>();
    let http = axum::serve(listener, app);
    let http = http.with_graceful_shutdown(async { stopping.await.unwrap_or(()) });
    let http = tokio::spawn(http.into_future());

    // At a signal the HTTP server gets time to finish its requests, and then the node stops.
    let drained = async move {
        tokio::select! { _ = sigterm.recv() => {}, _ = sigint.recv() => {} }
        drop(stop);
        tokio::time::timeout(DRAIN, http).await.ok();
    };
    Ok(node.run_until(drained).await?)
}
