//! Requests to the API of Compute Engine, version 1:
//! <https://cloud.google.com/compute/docs/reference/rest/v1>.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use reqwest::Url;
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::OnceCell;
use trunkline_reconcile::evidence::Labels;

use super::login::Google;
use crate::DiscoverError;
use crate::clip::clip;
use crate::http::{self, Reply};
use crate::kit::client;
use crate::kit::nulls::{nullable, nullable_labels};
use crate::kit::paging::Pages;
use crate::kit::status::Advice;
use crate::kit::token::Session;

const PER_PAGE: &str = "500";
/// The used fields. An instance can have half a megabyte of metadata.
const FIELDS: &str = "items/*/instances(id,name,zone,status,labels,tags/items,\
    networkInterfaces(networkIP,ipv6Address,accessConfigs/natIP,ipv6AccessConfigs/externalIpv6)),\
    items/*/warning/code,nextPageToken,unreachables";
/// Quotas are counted by the minute.
const MINUTE: Duration = Duration::from_secs(60);

/// A project.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) session: Session<Google>,
    pub(super) base: Url,
    /// The one in the options, or the own one.
    pub(super) project: OnceCell<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Instance {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) id: String,
    pub(super) name: String,
    /// A URL.
    pub(super) zone: String,
    status: String,
    #[serde(default, deserialize_with = "nullable_labels")]
    pub(super) labels: Labels,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) tags: Tags,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) network_interfaces: Vec<Interface>,
}

#[derive(Default, Deserialize)]
pub(super) struct Tags {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) items: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Interface {
    #[serde(rename = "networkIP")]
    pub(super) network_ip: Option<String>,
    pub(super) ipv6_address: Option<String>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) access_configs: Vec<Access>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) ipv6_access_configs: Vec<Access>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Access {
    #[serde(rename = "natIP")]
    pub(super) nat_ip: Option<String>,
    pub(super) external_ipv6: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    /// By `zones/us-central1-a`.
    #[serde(default)]
    items: BTreeMap<String, Scope>,
    next_page_token: Option<String>,
    #[serde(default, deserialize_with = "nullable")]
    unreachables: Vec<String>,
}

#[derive(Deserialize)]
struct Scope {
    #[serde(default, deserialize_with = "nullable")]
    instances: Vec<Instance>,
    warning: Option<Warning>,
}

#[derive(Deserialize)]
struct Warning {
    code: String,
}

#[derive(Deserialize)]
struct Zones {
    #[serde(default)]
    items: Vec<Zone>,
}

#[derive(Deserialize)]
struct Zone {
    name: String,
}

impl Instance {
    /// Whether a node on it may live.
    pub(super) fn runs(&self) -> bool {
        self.status == "RUNNING" || self.is_stopping()
    }

    /// Whether it is in its graceful shutdown, or runs its shutdown scripts:
    /// <https://cloud.google.com/compute/docs/instances/instance-lifecycle>.
    pub(super) fn is_stopping(&self) -> bool {
        matches!(self.status.as_str(), "PENDING_STOP" | "STOPPING")
    }
}

impl Api {
    /// The project, which is looked up once.
    pub(super) async fn project(&self) -> Result<&str, DiscoverError> {
        let own = || self.session.login.project();
        Ok(self.project.get_or_try_init(own).await?)
    }

    /// The instances that pass `filter`, in all zones or those that match `zone_pattern`. If a zone
    /// or a page is missing, the answer is an error.
    pub(super) async fn instances(
        &self,
        filter: &str,
        zone_pattern: Option<&str>,
    ) -> Result<Vec<Instance>, DiscoverError> {
        let zones = match zone_pattern {
            Some(pattern) => Some(self.zones(pattern).await?),
            None => None,
        };
        let is_wanted = |scope: &str| {
            let zone = scope.rsplit('/').next().unwrap_or_default();
            zones.as_ref().is_none_or(|zones| zones.contains(zone))
        };

        let mut found = Vec::new();
        let mut token = String::new();
        let mut pages = Pages::new(http::origin(&self.base));
        loop {
            let query = [
                ("filter", filter),
                ("maxResults", PER_PAGE),
                // A zone that can't be reached then is no error for topologies without it.
                ("returnPartialSuccess", "true"),
                ("fields", FIELDS),
                ("pageToken", &token),
            ];
            let page: Page = self
                .get(&["aggregated", "instances"], &query)
                .await?
                .json()?;

            let entries = page.items.values().map(|it| it.instances.len()).sum();
            let mut missing = page.unreachables;
            for (scope, content) in page.items {
                let is_missing = |it: &Warning| it.code != "NO_RESULTS_ON_PAGE";
                if content.warning.as_ref().is_some_and(is_missing) {
                    missing.push(scope);
                } else if is_wanted(&scope) {
                    found.extend(content.instances);
                }
            }

            if let Some(scope) = missing.iter().find(|scope| is_wanted(scope)) {
                return Err(self.partial(scope));
            }
            match pages.next(entries, page.next_page_token)? {
                Some(next) => token = next,
                None => return Ok(found),
            }
        }
    }

    /// The zones with matching names. The API evaluates the pattern.
    async fn zones(&self, pattern: &str) -> Result<BTreeSet<String>, DiscoverError> {
        let filter = format!("name eq {pattern}");
        let zones: Zones = self.get(&["zones"], &[("filter", &filter)]).await?.json()?;
        if zones.items.is_empty() {
            return Err(DiscoverError::NotReady {
                what: format!("no zone matches zone_pattern = {pattern:?}"),
                cure: "correct zone_pattern: it must match the whole name".into(),
            });
        }
        Ok(zones.items.into_iter().map(|zone| zone.name).collect())
    }

    async fn get(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Reply, DiscoverError> {
        let project = ["projects", self.project().await?];
        let mut url = client::with_segments(&self.base, project.iter().chain(path).copied());
        let query = query.iter().filter(|(_, value)| !value.is_empty());
        url.query_pairs_mut().extend_pairs(query);
        let reply = self.session.get(&url).await?;
        match reply.status {
            200 => Ok(reply),
            _ => Err(refused(reply, project[1])),
        }
    }

    fn partial(&self, scope: &str) -> DiscoverError {
        DiscoverError::NotReady {
            what: format!(
                "{} cannot reach {}, so its list is not complete",
                http::origin(&self.base),
                clip(scope)
            ),
            cure: "retrying; see https://status.cloud.google.com".into(),
        }
    }
}

fn refused(mut reply: Reply, project: &str) -> DiscoverError {
    let fault: Value = reply.json().unwrap_or_default();
    let causes = fault["error"]["errors"].as_array();
    let is = |reason: &str| causes.is_some_and(|all| all.iter().any(|it| it["reason"] == reason));

    let denied = if is("accessNotConfigured") {
        "enable the Compute Engine API in the project"
    } else if is("insufficientPermissions") {
        "give this machine the access scope compute-ro or cloud-platform"
    } else {
        "give the service account the role Compute Viewer in the project"
    };
    let denied = format!("{denied} ({project})");
    let missing = format!("correct project, which is {project:?}");
    let advice = Advice {
        url_key: "api_url",
        fixes: &[
            (400, "correct labels and zone_pattern"),
            (401, "check that the service account exists and is enabled"),
            (403, &denied),
            (404, &missing),
            (500, "retrying; see https://status.cloud.google.com"),
        ],
    };

    // Google answers 403 when a quota is used up.
    if reply.status == 429 || is("rateLimitExceeded") || is("quotaExceeded") {
        reply.retry_after.get_or_insert(MINUTE);
        return advice.refused_as(429, &reply);
    }
    advice.refused(&reply)
}
