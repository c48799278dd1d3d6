//! The server, the namespaces and the selector of a topology.

use toml::Table;

use super::watching::LookUp;
use super::{Access, Config, find, siblings};
use crate::config::BuildCx;
use crate::kit::options::Options as _;
use crate::platform::kubernetes::hostname;
use crate::strategies::provider::{Api, ApiError, own_options};

/// The pods that a `kubernetes` topology means.
#[derive(Debug)]
#[non_exhaustive]
pub struct PodScope {
    /// The API server.
    pub api: Api,
    /// Each namespace with its label selector.
    pub selectors: Vec<(String, String)>,
    /// Whether the selectors are for services instead of pods.
    pub selects_services: bool,
}

impl PodScope {
    /// Reads the topology and its credentials. `path` names the topology in errors.
    pub async fn open(path: &str, topology: &Table, cx: &BuildCx) -> Result<Self, ApiError> {
        let config = Config::read(path, &own_options(topology))?;
        let found = find(path, &config, &cx.env)?;
        let access = Access::new(found.server, &config.proxy, path, cx)?;
        let server = access.open().await?;
        let mut selectors = Vec::new();
        for namespace in found.namespaces {
            let namespace = namespace.or_else(|| server.namespace.clone());
            let namespace = namespace.unwrap_or_else(|| "default".into());
            let selector = match &config.kubernetes_selector {
                Some(selector) => selector.clone(),
                None => siblings::selector(&server, &namespace, &hostname(&cx.env)).await?,
            };
            selectors.push((namespace, selector));
        }
        Ok(Self {
            api: Api {
                token: server.token.read()?,
                client: server.client,
                url: server.url,
            },
            selectors,
            selects_services: config.kubernetes_selector.is_some()
                && matches!(config.kubernetes_ip_lookup_mode, LookUp::Endpoints),
        })
    }
}
