//! A stand-in for the Cloud Firewalls of the API: `firewalls_list`, `firewalls_add_rules` and
//! `droplets_get` of its OpenAPI description.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::Result;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};

use super::Droplet;
use super::server::Server;

type Shared = Arc<Mutex<Vec<Value>>>;

/// An account with one Droplet.
#[derive(Debug)]
pub struct Firewalls {
    all: Shared,
    _server: Server,
}

impl Firewalls {
    /// The only token that it accepts.
    pub const TOKEN: &str = "dop_v1_firewalls";

    /// Serves plain HTTP.
    pub fn start(listener: TcpListener, droplet: &Droplet) -> Result<Self> {
        let all = Shared::default();
        let router = Router::new()
            .route(
                &format!("/v2/droplets/{}", droplet.id),
                get(Json(json!({"droplet": droplet.json()}))),
            )
            .route("/v2/firewalls", get(list))
            .route("/v2/firewalls/{id}/rules", post(add_rules))
            .layer(from_fn(authorize))
            .with_state(Arc::clone(&all));
        Ok(Self {
            all,
            _server: Server::plain(listener, router)?,
        })
    }

    /// The firewalls, as the API lists them.
    pub fn all(&self) -> MutexGuard<'_, Vec<Value>> {
        self.all.lock().expect("no handler panics")
    }
}

async fn authorize(request: Request, next: Next) -> Response {
    if request
        .headers()
        .get("authorization")
        .is_some_and(|value| *value == format!("Bearer {}", Firewalls::TOKEN))
    {
        return next.run(request).await;
    }
    (
        StatusCode::UNAUTHORIZED,
        Json(json!({"id": "unauthorized", "message": "unknown token"})),
    )
        .into_response()
}

async fn list(
    State(all): State<Shared>,
    Query(query): Query<BTreeMap<String, usize>>,
) -> Json<Value> {
    let all = all.lock().expect("no handler panics");
    let page = query.get("page").map_or(1, |page| *page.max(&1));
    let size = query
        .get("per_page")
        .map_or(20, |size| *size.clamp(&1, &200));
    let mut links = json!({});
    if page * size < all.len() {
        links["pages"]["next"] = format!("/v2/firewalls?page={}&per_page={size}", page + 1).into();
    }
    let firewalls = all.chunks(size).nth(page - 1).unwrap_or_default();
    Json(json!({"firewalls": firewalls, "links": links, "meta": {"total": all.len()}}))
}

async fn add_rules(
    State(all): State<Shared>,
    Path(id): Path<String>,
    Json(body): Json<Value>,
) -> StatusCode {
    let mut all = all.lock().expect("no handler panics");
    let Some(firewall) = all.iter_mut().find(|firewall| firewall["id"] == id) else {
        return StatusCode::NOT_FOUND;
    };
    let mut status = StatusCode::BAD_REQUEST;
    for (list, end) in [
        ("inbound_rules", "sources"),
        ("outbound_rules", "destinations"),
    ] {
        let Some(new) = body[list].as_array() else {
            continue;
        };
        let is_valid = |rule: &Value| {
            matches!(rule["protocol"].as_str(), Some("tcp" | "udp" | "icmp"))
                && rule["ports"].is_string()
                && rule[end].is_object()
        };
        if !new.iter().all(is_valid) {
            return StatusCode::BAD_REQUEST;
        }
        firewall[list] = firewall[list]
            .as_array()
            .into_iter()
            .flatten()
            .chain(new)
            .cloned()
            .collect();
        status = StatusCode::NO_CONTENT;
    }
    status
}
