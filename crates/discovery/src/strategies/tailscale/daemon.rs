//! The daemon of this host, `tailscaled`. Every user may read its state. The fields are those of
//! `ipnstate.Status` in Tailscale's source.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use reqwest::Url;
use serde::Deserialize;

use super::Machine;
use crate::DiscoverError;
use crate::clip::clip;
use crate::config::{BuildCx, ConfigError};
use crate::http::{self, Client};
use crate::kit::basename::of_own_family;
use crate::kit::client;
use crate::kit::nulls::nullable;
use crate::kit::status::Advice;

/// The daemon refuses every other host name.
const STATUS: &str = "http://local-tailscaled.sock/localapi/v0/status";

const CONNECT: &str = "start tailscaled on this host; in a container mount its socket, \
     or set authkey to ask Tailscale's API";

#[derive(Debug)]
pub(super) struct Daemon {
    client: Client,
    status: Url,
}

impl Daemon {
    pub(super) fn new(path: &str, socket: &Path, cx: &BuildCx) -> Result<Self, ConfigError> {
        let options = http::Options {
            unix_socket: Some(socket.into()),
            plain: true,
            timeout: cx.timeout,
            max_body: client::UNPAGED_BODY,
            ..http::Options::default()
        };
        let fault = |why: String| {
            let cure = "this is a bug in trunkline; please report it";
            ConfigError::new(path, Some("socket"), why, cure)
        };
        Ok(Self {
            client: Client::new(options).map_err(|error| fault(error.to_string()))?,
            status: http::parse_url(STATUS).map_err(fault)?,
        })
    }

    /// Our own machine, and those that are online.
    pub(super) async fn machines(&self) -> Result<Vec<Machine>, DiscoverError> {
        let status = self.status().await?;
        if status.tun == Some(false) {
            return Err(DiscoverError::NotReady {
                what: "tailscaled on this host runs without a TUN device (userspace networking), \
                       so no node here can dial the tailnet"
                    .into(),
                cure: "start it without --tun=userspace-networking; in a container set \
                       TS_USERSPACE=false, and give it /dev/net/tun and NET_ADMIN"
                    .into(),
            });
        }
        let others = status.peer.into_iter().flatten().map(|(_, peer)| peer);
        let others = others.filter(|peer| peer.online && !peer.expired && !peer.sharee_node);
        Ok(status
            .own
            .into_iter()
            .chain(others)
            .map(Peer::machine)
            .collect())
    }

    pub(super) async fn own_address(&self) -> Option<IpAddr> {
        let own = self.status().await.ok()?.own?;
        of_own_family(&own.ips.unwrap_or_default(), None)
    }

    async fn status(&self) -> Result<Status, DiscoverError> {
        let reply = self.client.get(&self.status, None).await;
        let reply = reply.map_err(|error| error.or_connect(CONNECT))?;
        if reply.status != 200 {
            let advice = Advice {
                url_key: "socket",
                fixes: &[],
            };
            return Err(advice.refused(&reply));
        }
        let status: Status = reply.json()?;
        if status.backend_state == "Running" {
            return Ok(status);
        }
        Err(DiscoverError::NotReady {
            what: format!(
                "Tailscale on this host is in the state {}",
                clip(&status.backend_state)
            ),
            cure: "run `tailscale up`, or wait until it is Running".into(),
        })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    backend_state: String,
    /// Without the device the host has no route to the tailnet. Old daemons don't say.
    #[serde(rename = "TUN")]
    tun: Option<bool>,
    #[serde(rename = "Self")]
    own: Option<Peer>,
    /// By public key.
    peer: Option<BTreeMap<String, Peer>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Peer {
    #[serde(default, deserialize_with = "nullable")]
    host_name: String,
    #[serde(rename = "TailscaleIPs")]
    ips: Option<Vec<IpAddr>>,
    tags: Option<Vec<String>>,
    online: bool,
    #[serde(default)]
    expired: bool,
    /// A machine of another tailnet that may connect to one that we share.
    #[serde(default)]
    sharee_node: bool,
}

impl Peer {
    fn machine(self) -> Machine {
        Machine {
            hostname: self.host_name,
            ips: self.ips.unwrap_or_default(),
            tags: self.tags.unwrap_or_default(),
        }
    }
}
