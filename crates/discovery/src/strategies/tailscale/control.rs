//! Tailscale's API, <https://tailscale.com/api>. It has no pages, and publishes no limit for
//! requests.

use std::net::IpAddr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::BoxFuture;
use reqwest::Url;
use reqwest::header::AUTHORIZATION;
use serde::Deserialize;
use trunkline_reconcile::sharing::Question;

use super::{Config, Machine};
use crate::config::{BuildCx, ConfigError, Renewable, SecretText};
use crate::http::Client;
use crate::kit::client;
use crate::kit::nulls::nullable;
use crate::kit::status::Advice;
use crate::kit::token::{Login, Session, Token, form};
use crate::source::PollCx;
use crate::{DiscoverError, sharing};

/// Begins the secret of an OAuth client: `tskey-client-ID-…`.
const OAUTH: &str = "tskey-client-";
/// Begins a key with which machines join a tailnet.
const JOINING: &str = "tskey-auth-";

const ADVICE: Advice<'_> = Advice {
    url_key: "api_url",
    fixes: &[
        (
            401,
            "make a new access token, which expires after 90 days at most, or use an OAuth client",
        ),
        (403, "give the OAuth client the scope devices:core:read"),
        (404, "correct tailnet, or leave it out"),
        (500, "retrying; see https://status.tailscale.com"),
    ],
};

#[derive(Debug)]
pub(super) struct Control {
    session: Session<Account>,
    devices: Url,
}

/// An access token, or an OAuth client that gets tokens for an hour.
#[derive(Debug)]
struct Account {
    client: Client,
    tokens: Url,
    secret: Renewable,
}

impl Login for Account {
    fn token(&self) -> BoxFuture<'_, Result<Token, DiscoverError>> {
        Box::pin(async {
            let proof = self.secret.current();
            let secret = proof.expose();
            let id = secret.trim_start_matches(OAUTH).split('-').next();
            let login = BASE64.encode(format!("{}:{secret}", id.unwrap_or_default()));
            let request = form(
                &self.tokens,
                &[("grant_type", "client_credentials")],
                &proof,
            )
            .secret_header(AUTHORIZATION, &SecretText::new(format!("Basic {login}")))?;
            let reply = self.client.send(request).await?;
            if reply.status != 200 {
                return Err(ADVICE.refused(&reply));
            }
            Token::read(&reply.body).ok_or_else(|| DiscoverError::BadBody {
                from: reply.from().into(),
                why: "it has no token".into(),
            })
        })
    }
}

impl Control {
    pub(super) fn new(
        path: &str,
        config: &Config,
        secret: Renewable,
        cx: &BuildCx,
    ) -> Result<Self, ConfigError> {
        if secret.current().expose().starts_with(JOINING) {
            let what = "authkey is a key with which machines join, and the API takes none";
            let cure = "make an API access token, which begins with tskey-api-, \
                 or leave authkey out to ask the daemon of this host";
            return Err(ConfigError::new(path, Some("authkey"), what, cure));
        }
        let base = client::url(path, "api_url", &config.api_url, true)?;
        let tailnet = config.tailnet.as_deref().unwrap_or("-");
        let account = Account {
            client: config.client.build(path, cx)?,
            tokens: client::below(&base, "api/v2/oauth/token"),
            secret,
        };
        Ok(Self {
            session: Session::new(account.client.clone(), account),
            devices: client::with_segments(&base, ["api", "v2", "tailnet", tailnet, "devices"]),
        })
    }

    /// Names the question of [`machines`](Self::machines).
    pub(super) fn question(&self, interval: Duration) -> Question {
        let interval = interval.as_millis().to_be_bytes();
        let secret = self.session.login.secret.current();
        let url = self.devices.as_str();
        let secret = secret.expose();
        sharing::question(&[b"tailscale", url.as_bytes(), secret.as_bytes(), &interval])
    }

    /// The machines that are online, taken over from another agent or requested from the API.
    pub(super) async fn machines(&self, cx: &PollCx) -> Result<Vec<Machine>, DiscoverError> {
        if let Some(machines) = cx.shared() {
            return Ok(machines);
        }
        let Account { client, secret, .. } = &self.session.login;
        let secret = secret.current();
        let reply = match secret.expose().starts_with(OAUTH) {
            true => self.session.get(&self.devices).await?,
            false => client.get(&self.devices, Some(&secret)).await?,
        };
        if reply.status != 200 {
            return Err(ADVICE.refused(&reply));
        }
        let listed: Listed = reply.json()?;
        let online = |it: &Device| it.authorized != Some(false) && it.connected != Some(false);
        let online = listed.devices.into_iter().filter(online);
        let machines: Vec<_> = online.map(Device::machine).collect();
        cx.share(&machines);
        Ok(machines)
    }
}

#[derive(Deserialize)]
struct Listed {
    devices: Vec<Device>,
}

#[derive(Deserialize)]
struct Device {
    #[serde(default, deserialize_with = "nullable")]
    hostname: String,
    #[serde(default, deserialize_with = "nullable")]
    addresses: Vec<IpAddr>,
    tags: Option<Vec<String>>,
    authorized: Option<bool>,
    #[serde(rename = "connectedToControl")]
    connected: Option<bool>,
}

impl Device {
    fn machine(self) -> Machine {
        Machine {
            hostname: self.hostname,
            ips: self.addresses,
            tags: self.tags.unwrap_or_default(),
        }
    }
}
