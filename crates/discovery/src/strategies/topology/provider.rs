//! The API of a topology's provider, with the topology's credentials, for requests other than
//! discovery.

use reqwest::{Method, Url};
use serde_json::Value;
use toml::Table;

use crate::config::SecretText;
use crate::http::{Client, Reply, Request};
use crate::kit::client;
use crate::kit::status;
#[cfg(feature = "digitalocean")]
pub use crate::strategies::digitalocean::scope::DropletScope;
#[cfg(feature = "kubernetes")]
pub use crate::strategies::kubernetes::scope::PodScope;
use crate::{ConfigError, DiscoverError};

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ApiError {
    /// The topology has a mistake.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// The API gave no usable answer.
    #[error("{0}")]
    Request(#[from] DiscoverError),
    /// The API refused the request. The text has the status and the message.
    #[error("the API answers {0}")]
    Refused(String),
}

/// A JSON API with a bearer token.
#[derive(Debug)]
pub struct Api {
    pub(crate) client: Client,
    pub(crate) url: Url,
    pub(crate) token: Option<SecretText>,
}

impl Api {
    /// Reads a resource.
    pub async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Value, ApiError> {
        Ok(self
            .send(self.request(Method::GET, path, query))
            .await?
            .json()?)
    }

    /// Posts `body` and ignores the body of the answer.
    pub async fn post(&self, path: &str, body: &Value) -> Result<(), ApiError> {
        self.send(self.request(Method::POST, path, &[]).json(body))
            .await
            .map(drop)
    }

    /// Creates or updates an object by Kubernetes' server-side apply.
    pub async fn apply(&self, path: &str, object: &Value, dry_run: bool) -> Result<(), ApiError> {
        let mut query = vec![("fieldManager", "trunkline"), ("force", "true")];
        query.extend(dry_run.then_some(("dryRun", "All")));
        let request = self.request(Method::PATCH, path, &query);
        let request = request.body("application/apply-patch+yaml", object.to_string().into());
        self.send(request).await.map(drop)
    }

    fn request(&self, method: Method, path: &str, query: &[(&str, &str)]) -> Request {
        let mut url = client::below(&self.url, path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        Request::new(method, url)
    }

    async fn send(&self, mut request: Request) -> Result<Reply, ApiError> {
        if let Some(token) = &self.token {
            let bearer = zeroize::Zeroizing::new(format!("Bearer {}", token.expose()));
            let value = crate::http::secret_value(&bearer)?;
            request = request
                .header(reqwest::header::AUTHORIZATION, value)
                .secret();
        }
        let reply = self.client.send(request).await?;
        if [200, 201, 204].contains(&reply.status) {
            return Ok(reply);
        }
        let message = status::message(&reply);
        Err(ApiError::Refused(format!("{}: {message}", reply.status)))
    }
}

/// The keys of a topology without those that every strategy has.
pub(crate) fn own_options(topology: &Table) -> Table {
    let mut options = topology.clone();
    options.retain(|key, _| !["strategy", "enabled", "health_check"].contains(&key));
    options
}
