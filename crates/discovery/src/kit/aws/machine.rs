//! What a machine of AWS knows about itself: the metadata services of an EC2 instance (IMDSv2) and
//! of a task of ECS (version 4).

use std::time::Duration;

use reqwest::header::{HeaderName, HeaderValue};
use reqwest::{Method, Url};
use serde::Deserialize;
use tokio::sync::OnceCell;

use super::regions;
use super::settings::Settings;
use crate::DiscoverError;
use crate::http::{self, Client, Reply, Request, secret_value};
use crate::kit::client;
use crate::platform::clouds::ec2_metadata;
use crate::platform::{Env, TASK, metadata};

/// The service is on the same host. AWS's SDKs wait as long.
const TIMEOUT: Duration = Duration::from_secs(1);

const TOKEN: HeaderName = HeaderName::from_static("x-aws-ec2-metadata-token");
const TOKEN_TTL: HeaderName = HeaderName::from_static("x-aws-ec2-metadata-token-ttl-seconds");

/// The machine that we run on.
#[derive(Debug)]
pub(crate) struct Machine {
    /// For the services of this machine.
    client: Client,
    /// For the APIs, which may be behind a proxy.
    api_client: Client,
    env: Env,
    settings: Settings,
    pub(super) given_region: Option<String>,
    region: OnceCell<String>,
}

/// A task of ECS.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Task {
    pub(crate) cluster: String,
    #[serde(rename = "TaskARN")]
    pub(crate) arn: String,
}

impl Machine {
    pub(super) fn new(
        client: Client,
        env: Env,
        settings: Settings,
        region: Option<String>,
    ) -> Self {
        Self {
            client: client.without_proxy(),
            api_client: client,
            env,
            settings,
            given_region: region,
            region: OnceCell::new(),
        }
    }

    pub(super) fn api_client(&self) -> &Client {
        &self.api_client
    }

    pub(super) fn env(&self) -> &Env {
        &self.env
    }

    /// The region of the options, the environment, the profile, the task or the instance.
    pub(super) async fn region(&self) -> Result<&str, DiscoverError> {
        let found = self.region.get_or_try_init(async || {
            let region = match &self.given_region {
                Some(region) => region.clone(),
                None => regions::own(self).await?,
            };
            regions::check(region)
        });
        found.await.map(String::as_str)
    }

    /// The address of an API. `given` is the one in the options.
    pub(super) fn endpoint(
        &self,
        given: Option<&Url>,
        service: &str,
        region: &str,
    ) -> Result<Url, DiscoverError> {
        regions::endpoint(&self.env, &self.settings, given, service, region)
    }

    /// Asks a service of this machine, and asks again while it is busy.
    pub(super) async fn ask(&self, request: Request) -> Result<Reply, DiscoverError> {
        metadata::send(&self.client, request).await
    }

    /// The value at `path` in the metadata of the instance; `None` if it has no such value.
    pub(crate) async fn instance(&self, path: &str) -> Result<Option<Reply>, DiscoverError> {
        let base = self.instance_url()?;
        let at = |path: &str| client::below(&base, path);
        let ask = Request::new(Method::PUT, at("latest/api/token")).accepting_any();
        let ask = ask.header(TOKEN_TTL, HeaderValue::from_static("60"));
        let reply = self.ask(ask.timeout(TIMEOUT)).await;
        let reply = reply.map_err(|error| no_token(&error))?;
        let token = reply.text().filter(|_| reply.status == 200);
        let token = token.ok_or_else(|| refused(&reply))?;
        let ask = Request::new(Method::GET, at(path))
            .accepting_any()
            .header(TOKEN, secret_value(token)?);
        let reply = self.ask(ask.timeout(TIMEOUT)).await?;
        match reply.status {
            200 => Ok(Some(reply)),
            404 => Ok(None),
            _ => Err(refused(&reply)),
        }
    }

    /// The text at `path`, which every instance has.
    pub(crate) async fn instance_text(&self, path: &str) -> Result<String, DiscoverError> {
        let reply = self.instance(path).await?;
        let text = reply.as_ref().and_then(Reply::text);
        let text = text.filter(|text| !text.is_empty());
        text.map(str::to_owned)
            .ok_or_else(|| DiscoverError::NotReady {
                what: format!("the metadata service of this instance has no {path}"),
                cure: "set the options that name the region and the nodes".into(),
            })
    }

    fn instance_url(&self) -> Result<Url, DiscoverError> {
        let disabled = self.env.text("AWS_EC2_METADATA_DISABLED");
        if disabled.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
            return Err(DiscoverError::NotReady {
                what:
                    "the metadata of the instance is needed, and AWS_EC2_METADATA_DISABLED is set"
                        .into(),
                cure: "remove it, or set the region and an access key".into(),
            });
        }
        let default = ec2_metadata(&self.env);
        url_in(&self.env, "AWS_EC2_METADATA_SERVICE_ENDPOINT", default)
    }

    /// The task that we run in; `None` outside of ECS.
    pub(crate) async fn task(&self) -> Result<Option<Task>, DiscoverError> {
        if self.env.get(TASK).is_none() {
            return Ok(None);
        }
        let url = client::below(&url_in(&self.env, TASK, "")?, "task");
        let reply = self.ask(Request::new(Method::GET, url).timeout(TIMEOUT));
        let reply = reply.await?;
        if reply.status != 200 {
            return Err(refused(&reply));
        }
        reply.json().map(Some)
    }
}

/// The address in a variable.
pub(super) fn url_in(env: &Env, name: &str, default: &str) -> Result<Url, DiscoverError> {
    let text = env.text(name).unwrap_or(default);
    http::parse_url(text).map_err(|why| DiscoverError::NotReady {
        what: format!("{name} is not an address: {why}"),
        cure: format!("correct {name}"),
    })
}

/// The answer to a request for a token has few hops to go. A container is one hop further away.
fn no_token(error: &DiscoverError) -> DiscoverError {
    let (what, cure) = match error {
        DiscoverError::Timeout { .. } => (
            "the metadata service of EC2 gives no token".to_owned(),
            "in a container on EC2 set the instance's hop limit to 2 (aws ec2 \
             modify-instance-metadata-options --http-put-response-hop-limit 2); \
             elsewhere set region, access_key_id and secret_access_key",
        ),
        _ => (
            format!("this is not an EC2 instance: {error}"),
            "set region, access_key_id and secret_access_key",
        ),
    };
    DiscoverError::NotReady {
        what,
        cure: cure.into(),
    }
    .transient_if(error.is_transient())
}

fn refused(reply: &Reply) -> DiscoverError {
    DiscoverError::NotReady {
        what: format!(
            "the metadata service at {} answers {}",
            reply.from(),
            reply.status
        ),
        cure: match metadata::may_pass(reply.status) {
            true => "retrying".into(),
            false => "switch it on for this instance or task".into(),
        },
    }
}
