//! Requests to AWS, without its SDK.
//!
//! | module | holds |
//! |---|---|
//! | `options` | what every topology on AWS can set |
//! | `credentials` | where credentials are looked for, and when they are renewed |
//! | `profile`, `roles` | the places: files, a web identity, the container, the instance |
//! | `machine` | the metadata services of instances and tasks |
//! | `regions` | the own region, and the addresses of the APIs |
//! | `settings` | the CAs and the kind of address that the variables or the profile ask for |
//! | `signing` | Signature Version 4 |
//! | `refusal` | what an error means |

mod credentials;
mod machine;
mod options;
mod profile;
mod refusal;
mod regions;
mod roles;
mod settings;
mod signing;

use std::time::SystemTime;

use reqwest::header::{AUTHORIZATION, HeaderName};
use reqwest::{Method, Url};
use serde::de::DeserializeOwned;
use serde_json::Value;
use trunkline_proto::NodeName;
use trunkline_reconcile::evidence::Answer;
use trunkline_reconcile::sharing::Question;

pub(crate) use machine::Machine;
pub(crate) use options::{Access, half_a_key};

use crate::config::SecretText;
use crate::error::DnsFailure;
use crate::http::{Client, Reply, Request, secret_value};
use crate::kit::basename::Basenames;
use crate::kit::entries::{self, Entry, Listed};
use crate::source::PollCx;
use crate::{DiscoverError, sharing};
use credentials::{Credentials, Keys};
use refusal::Refusal;
use signing::{Scope, Signed, authorization};

const FORM: &str = "application/x-www-form-urlencoded; charset=utf-8";
const JSON: &str = "application/x-amz-json-1.1";
const DATE: &str = "x-amz-date";
const TOKEN: &str = "x-amz-security-token";
const TARGET: &str = "x-amz-target";

/// One API of AWS.
#[derive(Debug)]
pub(crate) struct Aws {
    client: Client,
    /// `ec2`, in signatures and addresses.
    service: &'static str,
    endpoint: Option<Url>,
    credentials: Credentials,
    pub(crate) machine: Machine,
}

/// The content of a request.
struct Content {
    r#type: &'static str,
    body: Vec<u8>,
    /// Names the action of a JSON request.
    target: Option<String>,
}

impl Aws {
    /// Names a listing for agents with the same options. Its answer depends on the account.
    pub(crate) fn question(&self, listing: &str) -> Question {
        let region = self.machine.given_region.as_deref().unwrap_or_default();
        let endpoint = self.endpoint.as_ref().map_or("", Url::as_str);
        let parts = [
            self.service,
            region,
            endpoint,
            &self.credentials.id(),
            listing,
        ];
        sharing::question(&parts.map(str::as_bytes))
    }

    /// Calls an action of the Query protocol, which answers in XML.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        action: &str,
        version: &str,
        parameters: &[(String, String)],
    ) -> Result<T, DiscoverError> {
        let all = [("Action", action), ("Version", version)];
        let own = parameters.iter().map(|(key, value)| (&**key, &**value));
        let content = Content {
            r#type: FORM,
            body: form(all.into_iter().chain(own)),
            target: None,
        };
        xml(&self.call(action, &content).await?)
    }

    /// Calls an action of the JSON protocol. `service` is the API's own name in the header.
    pub(crate) async fn json<T: DeserializeOwned>(
        &self,
        action: &str,
        service: &str,
        body: &Value,
    ) -> Result<T, DiscoverError> {
        let content = Content {
            r#type: JSON,
            body: body.to_string().into_bytes(),
            target: Some(format!("{service}.{action}")),
        };
        self.call(action, &content).await?.json()
    }

    async fn call(&self, action: &str, content: &Content) -> Result<Reply, DiscoverError> {
        let region = self.machine.region().await?;
        let given = self.endpoint.as_ref();
        let url = self.machine.endpoint(given, self.service, region)?;
        let mut keys = self.credentials.keys(&self.machine).await?;
        let mut reply = self.send(&url, region, content, &keys).await?;
        if reply.status != 200
            && Refusal::read(&reply).is_about_keys()
            && let Ok(Some(others)) = self.credentials.others(&self.machine, &keys).await
        {
            keys = others;
            reply = self.send(&url, region, content, &keys).await?;
        }
        if reply.status == 200 {
            return Ok(reply);
        }
        let action = format!("{}:{action}", self.service);
        Err(Refusal::read(&reply).error(&reply, &action, &keys.origin))
    }

    async fn send(
        &self,
        url: &Url,
        region: &str,
        content: &Content,
        keys: &Keys,
    ) -> Result<Reply, DiscoverError> {
        let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        let time = time.replace(['-', ':'], "");
        let host = match (url.host_str().unwrap_or_default(), url.port()) {
            (host, Some(port)) => format!("{host}:{port}"),
            (host, None) => host.to_owned(),
        };

        let mut own = vec![(DATE, time.as_str())];
        own.extend(keys.token.as_ref().map(|token| (TOKEN, token.expose())));
        own.extend(content.target.as_deref().map(|target| (TARGET, target)));
        let mut headers = vec![("host", host.as_str()), ("content-type", content.r#type)];
        headers.extend(&own);

        let scope = Scope {
            time: &time,
            region,
            service: self.service,
        };
        let signed = Signed {
            method: "POST",
            path: url.path(),
            query: "",
            headers: &headers,
            body: &content.body,
        };
        let signature = SecretText::new(authorization(keys, scope, signed));

        let mut request = Request::new(Method::POST, url.clone())
            .accepting_any()
            .body(content.r#type, content.body.clone())
            .secret_header(AUTHORIZATION, &signature)?;
        for (name, value) in own {
            let mut value = secret_value(value)?;
            value.set_sensitive(name == TOKEN);
            request = request.header(HeaderName::from_static(name), value);
        }

        let sent = self.client.send(request).await;
        sent.map_err(|error| self.without_region(error, region))
    }

    /// An unknown region has no address.
    fn without_region(&self, error: DiscoverError, region: &str) -> DiscoverError {
        match &error {
            DiscoverError::Dns { name, why }
                if name.contains(region)
                    && (*why == DnsFailure::NoAddress
                        || why.said().any(|said| *said == crate::dns::Said::NoSuchName)) =>
            {
                regions::unknown(region)
            }
            _ => error,
        }
    }
}

/// The body of a form.
fn form<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Vec<u8> {
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.extend_pairs(pairs).finish().into_bytes()
}

/// Reads an answer in XML. One that was cut off is an error.
fn xml<T: DeserializeOwned>(reply: &Reply) -> Result<T, DiscoverError> {
    let text = reply.text().unwrap_or_default();
    quick_xml::de::from_str(text).map_err(|error| DiscoverError::BadBody {
        from: reply.from().to_owned(),
        why: reply.quote(&error.to_string()),
    })
}

/// The nodes on the machines that `list` finds, or that another agent found.
pub(crate) async fn answer(
    cx: &PollCx,
    from: &str,
    basenames: &Basenames,
    list: impl Future<Output = Result<Listed, DiscoverError>>,
) -> Result<Answer, DiscoverError> {
    let me = cx.me().map(NodeName::canonical);
    // An agent of another account, region or group has other nodes.
    let has_us = |found: &[Entry]| {
        let is_here = |me: &NodeName| found.iter().any(|entry| entry.text == me.host());
        me.as_ref().is_some_and(is_here)
    };
    entries::shared_answer(from, basenames, cx, has_us, list).await
}
