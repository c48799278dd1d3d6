//! Lists of Consul and Nomad, and their blocking queries: a request with the index of the last
//! answer is answered when the list has changed.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use reqwest::{Method, Url};
use serde::de::DeserializeOwned;
use trunkline_proto::NodeName;

use crate::DiscoverError;
use crate::config::{BuildCx, ConfigError, Secret};
use crate::http::{Reply, Request};
use crate::kit::basename;
use crate::kit::client;
use crate::kit::hashicorp::{Agent, AgentOptions};
use crate::kit::long_poll;
use crate::kit::status::Advice;

/// How long the server may wait for a change. It adds up to a sixteenth, and the sum is less than
/// [`long_poll::LONGEST`].
const WAIT: Duration = Duration::from_secs(20);

/// An API with a token in one of its headers.
pub(crate) struct Api {
    agent: Agent,
    /// `consul` or `nomad`, as in the names of headers.
    product: Product,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Product {
    Consul,
    Nomad,
}

impl Api {
    /// From the options `base_url` and `access_token`.
    pub(crate) fn new(
        product: Product,
        base_url: Option<&str>,
        token: Option<&Secret>,
        options: &AgentOptions,
        path: &str,
        cx: &BuildCx,
    ) -> Result<Self, ConfigError> {
        let agent = Agent::new(product, base_url, token, options, path, cx)?;
        Ok(Self { agent, product })
    }

    /// The address of a method below `/v1`. The parts are escaped.
    pub(crate) fn url<'a>(&self, parts: impl IntoIterator<Item = &'a str>) -> Url {
        client::with_segments(&self.agent.base, ["v1"].into_iter().chain(parts))
    }

    /// Sends a request that must succeed.
    pub(crate) async fn call(&self, request: Request) -> Result<Reply, DiscoverError> {
        let reply = self.send(request).await?;
        if reply.status == 200 {
            return Ok(reply);
        }
        let rights = match self.product {
            Product::Consul => {
                "give access_token the rules service:write for service_name and node:read; \
                 with register = false, service:read and node:read are enough"
            }
            Product::Nomad => "give access_token the capability read-job in namespace",
        };
        let advice = Advice {
            url_key: "base_url",
            fixes: &[(401, rights), (403, rights)],
        };
        Err(advice.refused(&reply))
    }

    pub(crate) async fn send(&self, request: Request) -> Result<Reply, DiscoverError> {
        self.agent.send(request).await
    }
}

impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {}", self.product, self.agent.base)
    }
}

/// One list of an API.
#[derive(Debug)]
pub(crate) struct Listing {
    url: Url,
    /// The index of the last answer.
    index: AtomicU64,
}

impl Listing {
    pub(crate) fn new(url: Url) -> Self {
        Self {
            url,
            index: AtomicU64::new(0),
        }
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, api: &Api) -> Result<T, DiscoverError> {
        self.reply(api).await?.json()
    }

    /// The list with its headers.
    pub(crate) async fn reply(&self, api: &Api) -> Result<Reply, DiscoverError> {
        let reply = api
            .call(Request::new(Method::GET, self.url.clone()))
            .await?;
        self.index.store(index(&reply, api), Ordering::Relaxed);
        Ok(reply)
    }

    /// Returns when the list has changed since the last [`get`](Self::get).
    pub(crate) async fn changed(&self, api: &Api) {
        long_poll::until_changed(|| self.blocking_query(api)).await;
    }

    /// Whether the list has changed, after at most [`WAIT`].
    async fn blocking_query(&self, api: &Api) -> bool {
        let last = self.index.load(Ordering::Relaxed);
        let mut url = self.url.clone();
        url.query_pairs_mut()
            .append_pair("index", &last.to_string())
            .append_pair("wait", &format!("{}s", WAIT.as_secs()));
        let request = Request::new(Method::GET, url).timeout(long_poll::LONGEST);
        let reply = api.send(request).await;
        reply.is_ok_and(|reply| reply.status == 200 && index(&reply, api) != last)
    }
}

fn index(reply: &Reply, api: &Api) -> u64 {
    let header = match api.product {
        Product::Consul => "x-consul-index",
        Product::Nomad => "x-nomad-index",
    };
    let index = reply.header(header).and_then(|text| text.parse().ok());
    index.unwrap_or_default()
}

/// The name of a node of which only the address is known: its basename is the configured one, else
/// that of the local node.
pub(crate) fn name_at(
    address: &str,
    basename: Option<&str>,
    me: Option<&NodeName>,
) -> Result<String, DiscoverError> {
    let basename = basename::or_own(basename, "node_basename", me)?;
    Ok(format!("{basename}@{address}"))
}
