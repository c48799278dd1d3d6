//! Requests to Azure Resource Manager. The published specification is at
//! <https://github.com/Azure/azure-rest-api-specs>.

use std::collections::BTreeMap;
use std::time::Duration;

use reqwest::Url;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::OnceCell;

use super::login::Account;
use crate::DiscoverError;
use crate::http::{self, Reply};
use crate::kit::client;
use crate::kit::nulls::{nullable, nullable_labels};
use crate::kit::paging::Pages;
use crate::kit::status::Advice;
use crate::kit::token::Session;
use crate::source::{PollCx, Quota};

/// `NetworkInterfaces_ListAll`.
const INTERFACES: &str = "2024-05-01";
/// `NetworkInterfaces_ListVirtualMachineScaleSetNetworkInterfaces` has only this version.
const SCALE_SET: &str = "2018-10-01";
/// `VirtualMachines_ListAll`.
const MACHINES: &str = "2024-07-01";
/// An account has 250 reads in hand and gets 25 new ones each second ("Understand how Azure
/// Resource Manager throttles requests").
const READS: u64 = 250;
const REFILL: Duration = Duration::from_secs(10);

/// A subscription.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) session: Session<Account>,
    pub(super) base: Url,
    /// The one in the options, or the own one.
    pub(super) subscription: OnceCell<String>,
}

/// A network interface.
#[derive(Deserialize)]
pub(super) struct Interface {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) name: String,
    #[serde(default, deserialize_with = "nullable_labels")]
    pub(super) tags: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) properties: InterfaceProperties,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InterfaceProperties {
    /// `None` if it belongs to no machine.
    pub(super) virtual_machine: Option<Reference>,
    /// Whether it is the first one of its machine.
    pub(super) primary: Option<bool>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) ip_configurations: Vec<IpConfiguration>,
}

#[derive(Deserialize)]
pub(super) struct Reference {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) id: String,
}

/// The name at the end of a resource's id.
pub(super) fn name_in(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or_default()
}

#[derive(Deserialize)]
pub(super) struct IpConfiguration {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) properties: IpProperties,
}

#[derive(Default, Deserialize)]
pub(super) struct IpProperties {
    #[serde(rename = "privateIPAddress")]
    pub(super) private_ip_address: Option<String>,
}

/// A virtual machine.
#[derive(Deserialize)]
pub(super) struct Machine {
    pub(super) id: String,
    #[serde(default, deserialize_with = "nullable_labels")]
    pub(super) tags: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) properties: MachineProperties,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MachineProperties {
    pub(super) provisioning_state: Option<String>,
    /// Only a scale set with flexible orchestration has such machines.
    pub(super) virtual_machine_scale_set: Option<Reference>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", bound = "T: Deserialize<'de>")]
struct Page<T> {
    value: Vec<T>,
    next_link: Option<String>,
}

const ADVICE: Advice<'_> = Advice {
    url_key: "api_url",
    fixes: &[
        (
            401,
            "check that subscription_id belongs to the tenant of the account",
        ),
        (
            403,
            "give the account the role Reader for the subscription or the resource group",
        ),
        (
            404,
            "correct subscription_id, resource_group and vm_scale_set",
        ),
        (500, "retrying; see https://status.azure.com"),
    ],
};

impl Api {
    /// The subscription, which is looked up once.
    pub(super) async fn subscription(&self) -> Result<&str, DiscoverError> {
        let own = || {
            self.session
                .login
                .own("subscriptionId", "set subscription_id")
        };
        Ok(self.subscription.get_or_try_init(own).await?)
    }

    /// All network interfaces, except those of scale sets with uniform orchestration.
    pub(super) async fn interfaces(
        &self,
        group: Option<&str>,
        cx: &PollCx,
    ) -> Result<Vec<Interface>, DiscoverError> {
        let path = ["Microsoft.Network", "networkInterfaces"];
        self.list(group, &path, INTERFACES, cx).await
    }

    /// The network interfaces of a scale set with uniform orchestration.
    pub(super) async fn scale_set(
        &self,
        group: &str,
        name: &str,
        cx: &PollCx,
    ) -> Result<Vec<Interface>, DiscoverError> {
        let set = ["Microsoft.Compute", "virtualMachineScaleSets", name];
        let path = [&set[..], &["networkInterfaces"]].concat();
        self.list(Some(group), &path, SCALE_SET, cx).await
    }

    pub(super) async fn machines(
        &self,
        group: Option<&str>,
        cx: &PollCx,
    ) -> Result<Vec<Machine>, DiscoverError> {
        let path = ["Microsoft.Compute", "virtualMachines"];
        self.list(group, &path, MACHINES, cx).await
    }

    /// The entries of all pages, in one resource group or all.
    async fn list<T: DeserializeOwned>(
        &self,
        group: Option<&str>,
        path: &[&str],
        version: &str,
        cx: &PollCx,
    ) -> Result<Vec<T>, DiscoverError> {
        let mut segments = vec!["subscriptions", self.subscription().await?];
        segments.extend(group.into_iter().flat_map(|it| ["resourceGroups", it]));
        segments.push("providers");
        segments.extend(path);
        let mut url = client::with_segments(&self.base, segments);
        url.query_pairs_mut().append_pair("api-version", version);

        let mut found = Vec::new();
        let mut pages = Pages::new(http::origin(&self.base));
        loop {
            let reply = self.session.get(&url).await?;
            if let Some(quota) = quota(&reply) {
                cx.note_quota(quota);
            }
            if reply.status != 200 {
                return Err(ADVICE.refused(&reply));
            }

            let page: Page<T> = reply.json()?;
            let next = pages.follow(page.value.len(), &url, page.next_link)?;
            found.extend(page.value);
            let Some(next) = next else { return Ok(found) };
            url = next;
        }
    }
}

/// The reads that are left, of those that the account has in hand.
fn quota(reply: &Reply) -> Option<Quota> {
    let remaining = reply.header("x-ms-ratelimit-remaining-subscription-reads")?;
    let remaining = remaining.parse().ok()?;
    // With `Retry-After` that time is used.
    reply.retry_after.is_none().then_some(Quota {
        limit: READS.max(remaining),
        remaining,
        reset: REFILL,
    })
}
