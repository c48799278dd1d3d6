//! Requests to the API of Hetzner Cloud, version 1: <https://docs.hetzner.cloud/reference/cloud>.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Url;
use serde::Deserialize;

use crate::DiscoverError;
use crate::config::Renewable;
use crate::http::{self, Client, Reply};
use crate::kit::client;
use crate::kit::nulls::{nullable, nullable_labels};
use crate::kit::paging::Pages;
use crate::kit::status::Advice;
use crate::source::{PollCx, Quota};

/// The largest page.
const PER_PAGE: &str = "50";
/// The project's quota is one request a second, of which an hour's can be saved. So it is never
/// used up for long, although its headers say when the whole hour is saved again.
const REFILL: Duration = Duration::from_secs(60);

/// A project.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) client: Client,
    pub(super) base: Url,
    pub(super) token: Renewable,
}

/// The used fields of a server.
#[derive(Debug, Deserialize)]
pub(super) struct Server {
    pub(super) id: u64,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) name: String,
    status: String,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) public_net: PublicNet,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) private_net: Vec<PrivateNet>,
    #[serde(default, deserialize_with = "nullable_labels")]
    pub(super) labels: BTreeMap<String, String>,
}

/// Either may be missing.
#[derive(Debug, Default, Deserialize)]
pub(super) struct PublicNet {
    pub(super) ipv4: Option<Ip>,
    /// A network: `2001:db8::/64`.
    pub(super) ipv6: Option<Ip>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Ip {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) ip: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct PrivateNet {
    /// The network's id.
    #[serde(default, deserialize_with = "nullable")]
    pub(super) network: u64,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) ip: String,
}

#[derive(Deserialize)]
struct ServerPage {
    servers: Vec<Server>,
    meta: Meta,
}

#[derive(Deserialize)]
struct Meta {
    pagination: Pagination,
}

#[derive(Deserialize)]
struct Pagination {
    next_page: Option<u64>,
}

#[derive(Deserialize)]
struct NetworkPage {
    networks: Vec<Network>,
}

#[derive(Deserialize)]
struct Network {
    id: u64,
}

const ADVICE: Advice<'_> = Advice {
    url_key: "api_url",
    fixes: &[
        (400, "correct label_selector"),
        (
            401,
            "make a token in the Hetzner Console, in the project under Security, API tokens",
        ),
        (403, "make a token with the permission Read"),
        (500, "retrying; see https://status.hetzner.com"),
    ],
};

impl Server {
    /// Whether a node on it may live. The status is `unknown` while Hetzner does not reach the
    /// host.
    pub(super) fn runs(&self) -> bool {
        matches!(self.status.as_str(), "running" | "migrating" | "unknown") || self.is_stopping()
    }

    /// Whether it is on its way down. Its node may still be draining.
    pub(super) fn is_stopping(&self) -> bool {
        matches!(self.status.as_str(), "stopping" | "deleting")
    }
}

impl Api {
    /// The servers with these labels.
    pub(super) async fn servers(
        &self,
        selector: &str,
        cx: &PollCx,
    ) -> Result<Vec<Server>, DiscoverError> {
        let mut servers = Vec::new();
        let mut pages = Pages::new(http::origin(&self.base));
        let mut next = Some(1);
        while let Some(page) = next {
            let number = page.to_string();
            let query = [
                ("label_selector", selector),
                ("per_page", PER_PAGE),
                ("page", &number),
            ];
            let answer: ServerPage = self.get("servers", &query, cx).await?.json()?;
            next = pages.next(answer.servers.len(), answer.meta.pagination.next_page)?;
            servers.extend(answer.servers);
        }
        Ok(servers)
    }

    /// The id of the network with this name.
    pub(super) async fn network(&self, name: &str, cx: &PollCx) -> Result<u64, DiscoverError> {
        let answer: NetworkPage = self.get("networks", &[("name", name)], cx).await?.json()?;
        let network = answer.networks.first();
        let network = network.ok_or_else(|| DiscoverError::NotReady {
            what: format!("the token's project has no network {name:?}"),
            cure: "correct private_network_name, or use a token of the network's project".into(),
        })?;
        Ok(network.id)
    }

    async fn get(
        &self,
        what: &str,
        query: &[(&str, &str)],
        cx: &PollCx,
    ) -> Result<Reply, DiscoverError> {
        let mut url = client::below(&self.base, what);
        url.query_pairs_mut().extend_pairs(query);
        let token = self.token.current();
        let mut reply = self.client.get(&url, Some(&token)).await?;
        if let Some(quota) = reply.quota {
            cx.note_quota(refilling(quota));
        }
        if reply.status == 429 {
            reply.retry_after.get_or_insert(REFILL);
        }
        match reply.status {
            200 => Ok(reply),
            _ => Err(ADVICE.refused(&reply)),
        }
    }
}

/// The quota as it would be if it ended within [`REFILL`].
fn refilling(quota: Quota) -> Quota {
    let refilled = quota.limit / 60;
    Quota {
        remaining: quota.remaining.saturating_add(refilled),
        reset: quota.reset.min(REFILL),
        ..quota
    }
}
