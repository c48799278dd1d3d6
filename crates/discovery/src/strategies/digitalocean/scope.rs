//! The account and the tag of a topology.

use toml::Table;

use super::config::Config;
use super::own::Own;
use crate::config::BuildCx;
use crate::kit::client;
use crate::kit::options::Options as _;
use crate::strategies::provider::{Api, ApiError, own_options};

/// The Droplets that a `digitalocean` topology means.
#[derive(Debug)]
#[non_exhaustive]
pub struct DropletScope {
    /// The account's API.
    pub api: Api,
    /// `tag_name`.
    pub tag: Option<String>,
    /// The id of this Droplet, if this host is one.
    pub own_id: Option<u64>,
}

impl DropletScope {
    /// Reads the topology, and asks the metadata service. `path` names the topology in errors.
    pub async fn open(path: &str, topology: &Table, cx: &BuildCx) -> Result<Self, ApiError> {
        let config = Config::read(path, &own_options(topology))?;
        let api = Api {
            client: config.client.build(path, cx)?,
            url: client::url(path, "api_url", &config.api_url, false)?,
            token: Some(config.token.token(&cx.env, path, "token")?),
        };
        let metadata = client::url(path, "metadata_url", &config.metadata_url, false)?;
        let own_id = match Own::new(&metadata, cx.resolver.clone().unwrap_or_default()) {
            Ok(own) => own.id().await,
            Err(_) => None,
        };
        Ok(Self {
            api,
            tag: config.tag_name,
            own_id,
        })
    }
}
