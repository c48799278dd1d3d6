//! The agent's unix socket. Other commands on this host find the agent by it.
//!
//! It is `<node>.sock`, mode 0600, in the first of these folders that the agent can write. It
//! speaks HTTP with the routes of [`crate::admin`]:
//! - `$XDG_RUNTIME_DIR/trunkline`
//! - `$RUNTIME_DIRECTORY/trunkline-<uid>`, mode 0700, for a systemd unit with a `RuntimeDirectory=`
//!   of its own
//! - `/run/trunkline`
//! - `/tmp/trunkline-<uid>`, mode 0700
//! - `$RELEASE_TMP/trunkline-<uid>`, mode 0700
//!
//! Other commands find the second and the last in `/proc/net/unix`.
//!
//! Further routes are `GET /api/v1/records` for `events`, `GET /api/v1/flags` for `env`,
//! `GET /api/v1/way?NODE` for every command that dials,
//! `POST /api/v1/reload`, for which the admin address requires the token, and `GET /api/v1/cookie`,
//! `GET /api/v1/cookies` and `GET /api/v1/tls`, so that `nodes` and `ping` need neither a cookie
//! nor TLS options in their environment. Only the socket's owner and root can open it. These users
//! could also read the agent's environment in `/proc`.

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use axum::routing::get;
use axum::{Json, Router};
use tokio::net::UnixListener;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use trunkline_cluster::NodeEnvironment;
use trunkline_proto::Cookie;

use crate::admin::routes;
use crate::http;
use crate::identity::rotation::NodeCookie;
pub use crate::local_agent::{
    Claim, ClaimError, LocalAgent, LocalError, SilentAgent, all_use_defaults, served,
};
pub use crate::os::{Folders, is_isolated};
use crate::release::RemoteFlags;
use crate::state::LiveStatus;
pub use crate::status::way::Way;
use crate::tls::{KNOWS_BOTH, TlsFiles};
use crate::view::View;

/// A frozen node must not keep a command from the cookie that the agent has.
const COOKIE_LIMIT: Duration = Duration::from_millis(250);

/// Answers on the socket until `stop`. `orders` are routes that change something. At most 32
/// connections are open at once: a new one closes the oldest.
///
/// # Errors
/// Never. After a failed accept it tries again.
pub async fn serve(
    listener: UnixListener,
    view: Arc<dyn View>,
    cookie: Cookie,
    orders: Router,
    stop: CancellationToken,
) -> std::io::Result<()> {
    let secrets = Secrets {
        cookie: move || cookie.clone(),
        node: None,
        tls_files: None,
    };
    serve_with(listener, view, secrets, orders, stop).await
}

/// What a command on this host needs to connect to the node.
pub(crate) struct Secrets<C> {
    /// Returns the current cookie.
    pub(crate) cookie: C,
    /// The attached node, whose application may have set another cookie since the last dial.
    pub(crate) node: Option<NodeEnvironment>,
    /// `None`: plain TCP.
    pub(crate) tls_files: Option<TlsFiles>,
}

/// As [`serve`], with TLS files and a cookie that may change.
pub(crate) async fn serve_with(
    listener: UnixListener,
    view: Arc<dyn View>,
    secrets: Secrets<impl Fn() -> Cookie + Clone + Send + Sync + 'static>,
    orders: Router,
    stop: CancellationToken,
) -> std::io::Result<()> {
    let Secrets {
        cookie,
        node,
        tls_files,
    } = secrets;
    let cookie = get(async move || {
        if let Some(node) = node {
            timeout(COOKIE_LIMIT, node.follow_cookie()).await.ok();
        }
        cookie().expose().to_vec()
    });
    let tls = get(async move |uri: axum::http::Uri| match uri.query() {
        Some(KNOWS_BOTH) => Json(tls_files),
        _ => Json(tls_files.map(TlsFiles::file_alone)),
    });
    let router: Router = routes(view)
        .route("/api/v1/cookie", cookie)
        .route("/api/v1/tls", tls)
        .merge(orders);
    let accept = |cx: &mut Context<'_>| listener.poll_accept(cx).map_ok(|(stream, _)| stream);
    http::serve("the unix socket", accept, router, stop).await;
    Ok(())
}

/// `GET /api/v1/cookies`: the new and the old cookie, or the only one. Each is a list of bytes.
pub(crate) fn cookies_route(cookie: Arc<NodeCookie>) -> Router {
    let answer = async move || {
        let all = cookie.all();
        Json(Vec::from_iter(all.iter().map(|it| it.expose().to_vec())))
    };
    Router::new().route("/api/v1/cookies", get(answer))
}

/// `GET /api/v1/flags`: the flags for `bin/my_app rpc`.
pub(crate) fn flags_route(flags: RemoteFlags) -> Router {
    Router::new().route("/api/v1/flags", get(async move || Json(flags)))
}

/// `GET /api/v1/way?NODE`: where the agent dials that node, or null.
pub(crate) fn way_route(status: Arc<LiveStatus>) -> Router {
    let answer = async move |uri: axum::http::Uri| match uri.query().map(str::parse) {
        Some(Ok(node)) => Json(status.way_to(node).await),
        _ => Json(None),
    };
    Router::new().route("/api/v1/way", get(answer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::{AgentStatus, NodeStatus};

    struct Fixed(AgentStatus);

    impl View for Fixed {
        fn status(&self) -> AgentStatus {
            self.0.clone()
        }

        fn min_nodes(&self) -> usize {
            1
        }
    }

    fn view(node: &str) -> Arc<dyn View> {
        let node = NodeStatus {
            name: node.into(),
            attached: true,
            reason: None,
            cookie_source: "$RELEASE_COOKIE".into(),
            epmd_port: Some(4369),
            port: None,
            release: None,
            membership: None,
        };
        Arc::new(Fixed(AgentStatus {
            version: "0.0.0".into(),
            pid: 1,
            uptime_ms: 1,
            node,
            topologies: Vec::new(),
            unlisted: Vec::new(),
            links: Vec::new(),
            broken_paths: Vec::new(),
        }))
    }

    #[tokio::test]
    async fn commands_find_agents_by_their_sockets() {
        let home = tempfile::tempdir().unwrap();
        let folders = Folders::new(Some(home.path()));
        let stop = CancellationToken::new();
        let mut held = Vec::new();
        for name in ["a@10.0.0.1", "b@10.0.0.2"] {
            let (claim, listener) = Claim::take(&name.parse().unwrap(), 4369, &folders).unwrap();
            let listener = listener.unwrap();
            held.push(claim);
            let cookie = Cookie::new("hush").unwrap();
            tokio::spawn(serve(
                listener,
                view(name),
                cookie,
                Router::new(),
                stop.clone(),
            ));
        }

        let all = LocalAgent::all(&folders).await;
        let ours: Vec<_> = all
            .iter()
            .filter(|agent| agent.node.host().starts_with("10.0.0."))
            .collect();
        assert_eq!(ours.len(), 2);
        assert_eq!(ours[0].node.as_str(), "a@10.0.0.1");
        assert_eq!(ours[0].cookie().await.unwrap().expose(), b"hush");

        let error = LocalAgent::only(&folders).await.unwrap_err().what();
        // Other agents may run on this host.
        let named = |node| error.contains(node);
        assert!(named("a@10.0.0.1") && named("b@10.0.0.2"), "{error}");
        stop.cancel();
    }
}
