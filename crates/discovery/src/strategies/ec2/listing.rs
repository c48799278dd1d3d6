//! Lists instances: `DescribeInstances` of the EC2 API, version 2016-11-15.

use std::net::IpAddr;

use futures_util::future::BoxFuture;
use serde::Deserialize;
use tokio::sync::OnceCell;
use trunkline_reconcile::evidence::{Answer, Labels};

use super::config::{Address, Wanted};
use crate::DiscoverError;
use crate::clip::clip;
use crate::kit::aws::{self, Aws};
use crate::kit::basename::Basenames;
use crate::kit::entries::{Entry, Listed};
use crate::kit::paging::Pages;
use crate::source::{Poll, PollCx};

const VERSION: &str = "2016-11-15";
/// Half of the largest page. An instance takes a few kilobytes, and an answer may have 8 MiB.
const PER_PAGE: &str = "500";

/// The states in which a node may run ("Amazon EC2 instance state changes" in the user guide). In
/// the last two the operating system shuts down. The others are `pending`, `stopped` and
/// `terminated`.
const STATES: &[&str] = &[RUNNING, "stopping", "shutting-down"];
const RUNNING: &str = "running";

/// A name, and the values of which one must match.
type Filter<'a> = (String, Vec<&'a str>);

#[derive(Debug)]
pub(super) struct Instances {
    aws: Aws,
    wanted: Wanted,
    basenames: Basenames,
    filters: OnceCell<Vec<(String, String)>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    reservation_set: Items<Reservation>,
    #[serde(default)]
    next_token: String,
}

/// A list in EC2's XML.
#[derive(Deserialize)]
#[serde(bound = "T: Deserialize<'de>")]
struct Items<T> {
    #[serde(default = "Vec::new")]
    item: Vec<T>,
}

impl<T> Default for Items<T> {
    fn default() -> Self {
        Self { item: Vec::new() }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reservation {
    instances_set: Items<Instance>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Instance {
    instance_id: String,
    instance_state: State,
    #[serde(default)]
    private_ip_address: String,
    /// The public IPv4 address.
    #[serde(default)]
    ip_address: String,
    #[serde(default)]
    network_interface_set: Items<Interface>,
    #[serde(default)]
    tag_set: Items<Tag>,
}

#[derive(Deserialize)]
struct State {
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Interface {
    #[serde(default, rename = "ipv6AddressesSet")]
    ipv6_addresses: Items<Ipv6Address>,
    #[serde(default)]
    attachment: Attachment,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Attachment {
    device_index: String,
    network_card_index: String,
}

impl Interface {
    /// Whether the metadata service gives its address as the instance's own.
    fn is_primary(&self) -> bool {
        self.attachment.device_index == "0"
            && matches!(self.attachment.network_card_index.as_str(), "" | "0")
    }
}

#[derive(Deserialize)]
struct Ipv6Address {
    #[serde(default, rename = "ipv6Address")]
    text: String,
}

#[derive(Deserialize)]
struct Tag {
    #[serde(default)]
    key: String,
    #[serde(default)]
    value: String,
}

impl Poll for Instances {
    fn poll<'a>(&'a self, cx: &'a PollCx) -> BoxFuture<'a, Result<Answer, DiscoverError>> {
        Box::pin(aws::answer(cx, "ec2", &self.basenames, self.list()))
    }
}

impl Instances {
    pub(super) fn new(aws: Aws, wanted: Wanted, basenames: Basenames) -> Self {
        Self {
            aws,
            wanted,
            basenames,
            filters: OnceCell::new(),
        }
    }

    /// The addresses of all instances that run or shut down, and notes on running ones without one.
    async fn list(&self) -> Result<Listed, DiscoverError> {
        let tags = self.filters.get_or_try_init(|| self.tags()).await?;
        let mut filters: Vec<_> = tags
            .iter()
            .map(|(key, value)| (format!("tag:{key}"), vec![value.as_str()]))
            .collect();
        // Instances that drain are listed too, so that they keep their links.
        filters.push(("instance-state-name".into(), STATES.to_vec()));

        let mut found = Vec::new();
        let mut notes = Vec::new();
        for instance in self.instances(&filters).await? {
            let is_terminating = instance.instance_state.name != RUNNING;
            match self.wanted.address.of(&instance) {
                Some(ip) => {
                    let mut entry = Entry {
                        text: ip.to_string(),
                        labels: Labels::from_iter([("id".to_owned(), instance.instance_id)]),
                    };
                    if is_terminating {
                        entry.set_terminating();
                    }
                    found.push(entry);
                }
                // It has given up its address.
                None if is_terminating => {}
                None => notes.push(format!(
                    "{} has no {} and is skipped",
                    clip(&instance.instance_id),
                    self.wanted.address.name()
                )),
            }
        }

        if found.is_empty() && notes.is_empty() {
            let tags = tags.iter().map(|(key, value)| format!("{key} = {value:?}"));
            let tags: Vec<_> = tags.collect();
            notes.push(format!(
                "no running instance has the tags {}",
                tags.join(", ")
            ));
        }
        Ok((found, notes))
    }

    /// The wanted tags. Values that are not set are those of this machine, which is asked once.
    async fn tags(&self) -> Result<Vec<(String, String)>, DiscoverError> {
        let wanted = &self.wanted.tags;
        let own = match wanted.iter().any(|(_, value)| value.is_none()) {
            true => self.own_tags().await?,
            false => Vec::new(),
        };
        let with_value = wanted.iter().map(|(key, value)| {
            let own = || own.iter().find(|tag| tag.key == *key);
            let value = value.clone().or_else(|| Some(own()?.value.clone()));
            let value = value.ok_or_else(|| DiscoverError::NotReady {
                what: format!("this machine has no tag {key:?}"),
                cure: "set ec2_tagname and ec2_tagvalue, or autoscaling_group".into(),
            })?;
            Ok((key.clone(), value))
        });
        with_value.collect()
    }

    async fn own_tags(&self) -> Result<Vec<Tag>, DiscoverError> {
        let id = self
            .aws
            .machine
            .instance_text("latest/meta-data/instance-id");
        let id = id.await?;
        let own = [("instance-id".to_owned(), vec![id.as_str()])];
        let found = self.instances(&own).await?;
        Ok(found.into_iter().flat_map(|own| own.tag_set.item).collect())
    }

    /// The instances on all pages.
    async fn instances(&self, filters: &[Filter<'_>]) -> Result<Vec<Instance>, DiscoverError> {
        let mut parameters = vec![("MaxResults".to_owned(), PER_PAGE.to_owned())];
        for (n, (name, values)) in (1..).zip(filters) {
            parameters.push((format!("Filter.{n}.Name"), name.clone()));
            for (m, value) in (1..).zip(values) {
                parameters.push((format!("Filter.{n}.Value.{m}"), (*value).to_owned()));
            }
        }
        let mut found = Vec::new();
        let mut pages = Pages::new("AWS");
        let mut token = None;
        loop {
            let mut parameters = parameters.clone();
            parameters.extend(token.map(|token| ("NextToken".to_owned(), token)));
            let page = self.aws.query("DescribeInstances", VERSION, &parameters);
            let page: Page = page.await?;
            let sets = page.reservation_set.item;
            token = pages.next(sets.len(), Some(page.next_token))?;
            found.extend(sets.into_iter().flat_map(|set| set.instances_set.item));
            if token.is_none() {
                return Ok(found);
            }
        }
    }
}

impl Address {
    fn of(self, instance: &Instance) -> Option<IpAddr> {
        match self {
            Self::PrivateV4 => instance.private_ip_address.parse().ok(),
            Self::PublicV4 => instance.ip_address.parse().ok(),
            Self::PublicV6 => {
                let interfaces = instance.network_interface_set.item.iter();
                // EC2 lists them in any order.
                let primary = interfaces.clone().filter(|it| it.is_primary());
                let mut all = primary
                    .chain(interfaces)
                    .flat_map(|it| &it.ipv6_addresses.item);
                all.find_map(|address| address.text.parse().ok())
            }
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::PrivateV4 => "private IPv4 address",
            Self::PublicV4 => "public IPv4 address",
            Self::PublicV6 => "IPv6 address",
        }
    }
}
