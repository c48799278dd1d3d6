//! Asks the metadata service of a Droplet.
//!
//! The service writes IPv6 addresses in upper case and uncompressed, unlike the API. The addresses
//! returned here are canonical.

use std::collections::BTreeMap;
use std::net::IpAddr;

use trunkline_proto::{Basename, NodeName};

use super::metadata::{Said, Service};
use super::{Network, PlatformError};
use crate::naming::{Naming, Template};

/// The address of a Droplet's metadata service.
pub(crate) const METADATA_URL: &str = "http://169.254.169.254/metadata/v1";

/// The metadata service.
#[derive(Clone, Debug)]
pub struct Metadata {
    service: Service,
    has_default_url: bool,
}

impl Metadata {
    /// Uses the service at `url`, or at its usual address. Sends nothing yet.
    pub fn new(url: Option<&str>) -> Result<Self, PlatformError> {
        let url = url.unwrap_or(METADATA_URL);
        Ok(Self {
            service: Service::new(url)?,
            has_default_url: url == METADATA_URL,
        })
    }

    /// `basename@address`. The basename is the Droplet's name, unless one is given, or a template
    /// over the labels of its topology.
    pub async fn node_name(
        &self,
        network: Network,
        ipv6: bool,
        naming: Option<&Naming>,
    ) -> Result<NodeName, PlatformError> {
        refuse_private_ipv6(network, ipv6)?;
        let ask = || async {
            // Concurrently, so that a service that doesn't answer costs three seconds, not six.
            let (basename, ip) =
                tokio::try_join!(self.find_basename(naming), self.find_address(network, ipv6))?;
            Ok(NodeName::from_ip(&basename, ip))
        };
        self.service.in_time(ask).await
    }

    async fn find_id(&self) -> Result<u64, PlatformError> {
        let text = self.service.required("id").await?;
        text.parse().map_err(|_| self.service.nonsense("id", &text))
    }

    async fn find_basename(&self, naming: Option<&Naming>) -> Result<Basename, PlatformError> {
        match naming {
            Some(Naming::Fixed(basename)) => Ok(basename.clone()),
            Some(Naming::Template(template)) => self.fill(template).await,
            // The other nodes learn the name, whatever it is.
            Some(Naming::Learn) | None => {
                let hostname = self.service.required("hostname").await?;
                Basename::sanitize(&hostname)
                    .map_err(|_| self.service.nonsense("hostname", &hostname))
            }
        }
    }

    async fn fill(&self, template: &Template) -> Result<Basename, PlatformError> {
        let mut labels = BTreeMap::new();
        for label in template.labels() {
            let value = match label.strip_prefix("tags.") {
                Some(tag) => self.tag(tag).await?,
                None if label == "name" => Some(self.service.required("hostname").await?),
                None => Some(self.service.required(label).await?),
            };
            labels.insert(label, value);
        }
        let filled = template.fill(|label| labels.get(label).cloned().flatten());
        filled.map_err(|label| {
            self.service
                .failed("", format!("knows no {label} for {template}"))
        })
    }

    /// The value of a tag as in the labels of a listing: `env:prod` is `tags.env`.
    async fn tag(&self, wanted: &str) -> Result<Option<String>, PlatformError> {
        // This is an index. Without the slash the service redirects to it, and redirects are not
        // followed.
        let Said::Text(tags) = self.service.ask("tags/").await? else {
            return Ok(None);
        };
        let tags = tags.lines().map(|tag| {
            tag.trim()
                .split_once(':')
                .unwrap_or_else(|| (tag.trim(), "true"))
        });
        let mut found = tags.filter(|(key, _)| *key == wanted);
        Ok(found.next_back().map(|(_, value)| value.to_owned()))
    }

    async fn find_address(&self, network: Network, ipv6: bool) -> Result<IpAddr, PlatformError> {
        refuse_private_ipv6(network, ipv6)?;
        let family = if ipv6 { "ipv6" } else { "ipv4" };
        let path = format!("interfaces/{network}/0/{family}/address");
        match self.service.address(&path).await? {
            None => {
                // Other clouds have a service at the same address, which answers 404 to a Droplet's
                // paths. A Droplet without this address still has an id.
                if self.has_default_url {
                    self.find_id().await?;
                }
                Err(PlatformError::NoAddress { network, ipv6 })
            }
            Some(ip) if ip.is_ipv6() == ipv6 => Ok(ip),
            Some(ip) => Err(self.service.nonsense(&path, &ip.to_string())),
        }
    }
}

const fn refuse_private_ipv6(network: Network, ipv6: bool) -> Result<(), PlatformError> {
    if ipv6 && matches!(network, Network::Private) {
        return Err(PlatformError::PrivateIpv6);
    }
    Ok(())
}
