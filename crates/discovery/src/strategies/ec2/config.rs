//! The options of `ec2`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::config::{ConfigError, Form, Millis};
use crate::kit::aws::Access;
use crate::kit::options::{AppPrefix, NETWORK, POLLING_INTERVAL, options, takes};
use crate::platform::Network;

options! {
    pub(super) struct Config {
        /// only instances that have this tag with the value ec2_tagvalue
        ec2_tagname: Option<String> = takes("a tag's key").not_empty().example(r#""cluster""#),
        /// the value of ec2_tagname; by default that of this machine, read once
        ec2_tagvalue: Option<String> = takes(VALUE).not_empty().example(r#""shop""#),
        /// only instances that have all these tags, too
        tags: Option<BTreeMap<String, String>> = takes(r#"a table of tags, { env = "prod" }"#)
            .form(Form::Table)
            .example(r#"{ env = "prod", role = "web" }"#),
        /// only instances of this Auto Scaling group; without any tag that of this machine
        autoscaling_group: Option<String> = takes("a group's name").not_empty().example(r#""web""#),
        basename: AppPrefix,
        ip_type: Network = NETWORK,
        /// the same with IPv6, as in go-discover; takes precedence over ip_type
        addr_type: Option<Address> =
            takes(r#""private_v4", "public_v4" or "public_v6""#).example(r#""public_v6""#),
        polling_interval: Millis = POLLING_INTERVAL,
        access: Access,
    }
}

const VALUE: &str = "a tag's value, in which * and ? stand for any characters";

/// The address in a node's name. IPv6 addresses of instances are public.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) enum Address {
    #[serde(rename = "private_v4")]
    PrivateV4,
    #[serde(rename = "public_v4")]
    PublicV4,
    #[serde(rename = "public_v6")]
    PublicV6,
}

/// The instances of a topology.
#[derive(Debug)]
pub(super) struct Wanted {
    /// Their tags. Without a value they have that of this machine.
    pub(super) tags: Vec<(String, Option<String>)>,
    pub(super) address: Address,
}

/// The tag that AWS gives to each instance of an Auto Scaling group.
const GROUP: &str = "aws:autoscaling:groupName";

impl Config {
    pub(super) fn check(&self, path: &str) -> Result<(), ConfigError> {
        match self
            .tags
            .iter()
            .flatten()
            .find(|(key, _)| key.trim().is_empty())
        {
            Some((key, _)) => Err(ConfigError::bad_value(
                path,
                "tags",
                &format!("{key:?}"),
                VALUE,
            )),
            None => Ok(()),
        }
    }

    pub(super) fn address(&self) -> Address {
        self.addr_type.unwrap_or(match self.ip_type {
            Network::Private => Address::PrivateV4,
            Network::Public => Address::PublicV4,
        })
    }

    pub(super) fn wanted(&self) -> Wanted {
        let tags = self.tags.iter().flatten();
        let mut tags: Vec<_> = tags
            .map(|(key, value)| (key.clone(), Some(value.clone())))
            .collect();
        if let Some(key) = &self.ec2_tagname {
            tags.push((key.clone(), self.ec2_tagvalue.clone()));
        }
        if self.autoscaling_group.is_some() || tags.is_empty() {
            tags.push((GROUP.into(), self.autoscaling_group.clone()));
        }
        Wanted {
            tags,
            address: self.address(),
        }
    }
}
