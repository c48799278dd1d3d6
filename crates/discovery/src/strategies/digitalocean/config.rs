//! The options of `digitalocean`.

use serde::Deserialize;

use super::NAMING;
use crate::config::{ConfigError, Form, Millis, Secret};
use crate::kit::client::ClientOptions;
use crate::kit::options::{
    API_URL, FLAG, NETWORK, POLLING_INTERVAL, SECRET, Strings, URL, options, takes,
};
use crate::platform::Network;

options! {
    pub(super) struct Config {
        /// the API token, with the scope droplet:read; also tag:read with tag_name or {tags.KEY},
        /// and vpc:read with vpc_uuid
        token: Secret = SECRET.required().example(r#"{ env = "DIGITALOCEAN_TOKEN" }"#),
        /// which addresses are in the nodes' names
        network: Network = NETWORK,
        /// whether these are IPv6 addresses; needs network = "public", because Droplets have no
        /// private ones
        ipv6: bool = FLAG,
        /// only Droplets with this tag; not together with name
        tag_name: Option<String> = takes("a tag").not_empty().example(r#""web""#),
        /// only Droplets with this name, in any case; not together with tag_name
        name: Option<String> = takes("a Droplet's name").not_empty().example(r#""web-1""#),
        /// only Droplets in this region
        region: Option<String> =
            takes(r#"a region's slug, "nyc3""#).not_empty().example(r#""nyc3""#),
        /// only Droplets in this VPC, or in one of several that are peered
        vpc_uuid: Option<Strings> = takes("a VPC's UUID, or a list of them")
            .form(Form::TextOrList)
            .not_empty().example(r#""760e09ef-dc84-11e8-981e-3cfdfeaae000""#),
        /// which kind the API lists; "gpus" not together with tag_name
        r#type: Type = takes(r#""droplets" or "gpus""#).default(r#""droplets""#),
        /// the part of the nodes' names before the @; by default each Droplet's name
        node_basename: Option<String> = takes(NAMING).example(r#""my_app""#),
        polling_interval: Millis = POLLING_INTERVAL,
        api_url: String = API_URL.default(r#""https://api.digitalocean.com""#),
        client: ClientOptions,
        /// where a Droplet asks for its own id
        metadata_url: String = URL.default(r#""http://169.254.169.254/metadata/v1""#),
    }
}

/// The kind of Droplets that the API lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Type {
    Droplets,
    Gpus,
}

/// Finds mistakes before anything is sent.
pub(super) fn check(path: &str, config: &Config) -> Result<(), ConfigError> {
    if config.tag_name.is_some() && config.name.is_some() {
        let what = "tag_name and name are both set, and the API takes one of them";
        return Err(ConfigError::new(
            path,
            Some("tag_name"),
            what,
            "remove one of them",
        ));
    }
    if config.tag_name.is_some() && config.r#type == Type::Gpus {
        let what = "tag_name is set and type = \"gpus\", and the API takes one of them";
        let cure = "remove one of them; name, region and vpc_uuid go with both";
        return Err(ConfigError::new(path, Some("type"), what, cure));
    }
    if config.ipv6 && config.network == Network::Private {
        let what =
            "ipv6 = true with network = \"private\": Droplets have no private IPv6 addresses";
        let cure = "set network = \"public\", or ipv6 = false";
        return Err(ConfigError::new(path, Some("ipv6"), what, cure));
    }
    Ok(())
}
