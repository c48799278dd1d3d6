//! The HTTP API of Consul or Nomad.

mod agent;

use std::fmt;

use reqwest::Url;

use self::agent::Agent;
pub(crate) use self::agent::{AgentOptions, BASE_URL};
use crate::DiscoverError;
use crate::config::{BuildCx, ConfigError, Secret};
use crate::http::{Reply, Request};
use crate::kit::client;
use crate::kit::status::Advice;

/// An API with a token in one of its headers.
pub(crate) struct Api {
    agent: Agent,
    /// `consul` or `nomad`, as in the names of headers.
    pub(super) product: Product,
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
