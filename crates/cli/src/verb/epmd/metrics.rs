//! `/metrics` of the port mapper, in Prometheus's text format.

use std::net::SocketAddr;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, header};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use trunkline_node::epmd::server::{Server, Stats};

use crate::console::failure::Failure;

/// A further connection closes the oldest.
const MAX_CONNECTIONS: usize = 32;
const MAX_HEAD: usize = 16 << 10;
const TIMEOUT: Duration = Duration::from_secs(30);
const ACCEPT_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn bind(addr: Option<SocketAddr>) -> Result<Option<TcpListener>, Failure> {
    let Some(addr) = addr else { return Ok(None) };
    TcpListener::bind(addr).await.map(Some).map_err(|error| {
        Failure::operation(
            format!("cannot serve metrics: {error}"),
            addr.to_string(),
            "choose a free port on an address of this host",
        )
    })
}

/// Answers one request on each connection. Never returns.
pub(super) async fn serve(listener: Option<TcpListener>, server: &Server) {
    let Some(listener) = listener else {
        return std::future::pending().await;
    };
    let mut clients: Vec<JoinHandle<_>> = Vec::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        clients.retain(|client| !client.is_finished());
        if clients.len() == MAX_CONNECTIONS {
            clients.remove(0).abort();
        }
        clients.push(tokio::spawn(timeout(
            TIMEOUT,
            answer(stream, server.stats()),
        )));
    }
}

async fn answer(stream: TcpStream, stats: Stats) -> hyper::Result<()> {
    let service = service_fn(move |request: Request<_>| {
        let (status, body) = match request.uri().path() {
            "/metrics" => (StatusCode::OK, text(&stats)),
            _ => (StatusCode::NOT_FOUND, "see /metrics\n".to_owned()),
        };
        let response = Response::builder()
            .status(status)
            .header(header::CONTENT_TYPE, "text/plain; version=0.0.4");
        std::future::ready(response.body(body))
    });
    http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(MAX_HEAD)
        .serve_connection(TokioIo::new(stream), service)
        .await
}

fn text(stats: &Stats) -> String {
    let Stats {
        names,
        registered,
        taken,
        found,
        unknown,
        not_allowed,
        not_local,
        malformed,
        timed_out,
        evicted,
        ..
    } = stats;
    format!(
        r#"# HELP trunkline_epmd_names Registered names.
# TYPE trunkline_epmd_names gauge
trunkline_epmd_names {names}
# HELP trunkline_epmd_registrations_total Requests to register a name.
# TYPE trunkline_epmd_registrations_total counter
trunkline_epmd_registrations_total{{result="ok"}} {registered}
trunkline_epmd_registrations_total{{result="taken"}} {taken}
# HELP trunkline_epmd_lookups_total Requests for the port of a node.
# TYPE trunkline_epmd_lookups_total counter
trunkline_epmd_lookups_total{{result="found"}} {found}
trunkline_epmd_lookups_total{{result="unknown"}} {unknown}
# HELP trunkline_epmd_dropped_total Connections closed without an answer.
# TYPE trunkline_epmd_dropped_total counter
trunkline_epmd_dropped_total{{reason="not_allowed"}} {not_allowed}
trunkline_epmd_dropped_total{{reason="not_local"}} {not_local}
trunkline_epmd_dropped_total{{reason="malformed"}} {malformed}
trunkline_epmd_dropped_total{{reason="timeout"}} {timed_out}
trunkline_epmd_dropped_total{{reason="evicted"}} {evicted}
"#
    )
}
