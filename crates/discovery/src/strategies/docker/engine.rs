//! Requests to the Engine API, <https://docs.docker.com/reference/api/engine/>. Podman answers
//! them, too.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Url;
use serde::de::DeserializeOwned;

use crate::DiscoverError;
use crate::http::{Client, Lines, Opened};
use crate::kit::client;
use crate::kit::status::Advice;

/// The newest version of the API whose documentation was read.
const NEWEST: (u32, u32) = (1, 56);
/// How long a connection for events lasts. The engine sends nothing between events, so only a new
/// connection shows that the last one has not stalled.
const EVENTS: Duration = Duration::from_secs(45);

const CONNECT: &str = "start the engine; in a container mount its socket; \
     give this user access to it, or set docker_host";

/// What a list or event must have: `{"label": ["app=web"]}`.
pub(super) type Filters = BTreeMap<&'static str, Vec<String>>;

#[derive(Clone, Debug)]
pub(super) struct Engine {
    pub(super) client: Client,
    pub(super) url: Url,
}

struct Versions {
    /// The newest version of the API that both know. An engine refuses versions that are newer than
    /// its own, or much older.
    api: (u32, u32),
    is_podman: bool,
}

impl Engine {
    /// `GET path`, which is a list.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        filters: &Filters,
    ) -> Result<Vec<T>, DiscoverError> {
        let url = self.filtered(path, filters).await?;
        let reply = self.client.get(&url, None).await?;
        match reply.status {
            200 => reply.json(),
            _ => Err(ADVICE.refused(&reply)),
        }
    }

    /// The events from now on, one a line.
    pub(super) async fn events(&self, filters: &Filters) -> Result<Lines, DiscoverError> {
        let url = self.filtered("events", filters).await?;
        match self.client.lines(&url, None, EVENTS).await? {
            Opened::Lines(lines) => Ok(lines),
            Opened::Refused(reply) => Err(ADVICE.refused(&reply)),
        }
    }

    async fn filtered(&self, path: &str, filters: &Filters) -> Result<Url, DiscoverError> {
        let Versions { api, is_podman } = self.versions().await?;
        let (major, minor) = api;
        let mut url = client::below(&self.url, &format!("v{major}.{minor}/{path}"));
        let mut filters = filters.clone();
        // A container of Docker is `running` until it has stopped. One of Podman is `stopping`, and
        // its filter `status` refuses that word.
        if is_podman && filters.remove("status").is_some() {
            url.query_pairs_mut().append_pair("all", "true");
        }
        let filters = serde_json::json!(filters).to_string();
        url.query_pairs_mut().append_pair("filters", &filters);
        Ok(url)
    }

    /// An engine may be replaced at any time, so this is asked before each request.
    async fn versions(&self) -> Result<Versions, DiscoverError> {
        let reply = self
            .client
            .get(&client::below(&self.url, "_ping"), None)
            .await;
        let reply = reply.map_err(|error| error.or_connect(CONNECT))?;
        if reply.status != 200 {
            return Err(ADVICE.refused(&reply));
        }
        let version = reply.header("api-version").and_then(|text| {
            let (major, minor) = text.split_once('.')?;
            Some((major.parse().ok()?, minor.parse().ok()?))
        });
        let api = version.ok_or_else(|| DiscoverError::BadBody {
            from: reply.from().to_owned(),
            why: "it names no version of Docker's API".into(),
        })?;
        Ok(Versions {
            api: NEWEST.min(api),
            is_podman: reply.header("libpod-api-version").is_some(),
        })
    }
}

const ADVICE: Advice<'_> = Advice {
    url_key: "docker_host",
    fixes: &[
        (400, "use an engine and a trunkline of about the same age"),
        (403, PROXY),
        (404, NO_SERVICE),
        (500, "retrying; see the log of the engine"),
        (503, NO_MANAGER),
    ],
};
const PROXY: &str = "if a proxy guards the socket, let it pass GET /_ping, /containers and /events, for a swarm /tasks";
const NO_SERVICE: &str =
    "check stack_name and service_name with `docker service ls`; Podman has no services";
const NO_MANAGER: &str = "only managers of a swarm know its tasks: set docker_host to one, \
     or use the strategy dns with query = \"tasks.SERVICE\"";
