//! Requests to the API: pages, statuses, quota. Its specification is at
//! <https://github.com/digitalocean/openapi>, `GET /v2/droplets`.

use std::time::Duration;

use reqwest::Url;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use trunkline_reconcile::sharing::Question;

use crate::clip::clip;
use crate::config::Renewable;
use crate::http::{self, Client};
use crate::kit::nulls::nullable;
use crate::kit::paging::Pages;
use crate::kit::status::Advice;
use crate::source::PollCx;
use crate::{DiscoverError, sharing};

/// The `status` of a running Droplet.
pub(super) const ACTIVE: &str = "active";

const ADVICE: Advice<'_> = Advice {
    url_key: "api_url",
    fixes: &[
        (400, "check tag_name and name"),
        (401, NEW_TOKEN),
        (403, SCOPES),
        (429, SLOWER),
        (500, "retrying; see https://status.digitalocean.com"),
    ],
};
const NEW_TOKEN: &str =
    "make a token at https://cloud.digitalocean.com/account/api/tokens and set it as token";
const SCOPES: &str = "give the token the scope droplet:read, \
     with tag_name also tag:read, with vpc_uuid also vpc:read";
const SLOWER: &str =
    "retrying when the API allows; raise polling_interval, or use a separate token here";

/// Lists Droplets.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) client: Client,
    pub(super) first: Url,
    pub(super) token: Renewable,
}

/// `T` is a [`Droplet`], or a [`Value`] if one of the entries is invalid.
#[derive(Debug, Deserialize)]
struct Page<T> {
    #[serde(deserialize_with = "nullable", bound = "T: Deserialize<'de>")]
    droplets: Vec<T>,
    links: Option<Links>,
}

#[derive(Debug, Deserialize)]
struct Links {
    pages: Option<PageLinks>,
}

#[derive(Debug, Default, Deserialize)]
struct PageLinks {
    next: Option<String>,
}

/// The used fields of a Droplet. Agents also share them in this form.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Droplet {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) status: String,
    pub(super) networks: Networks,
    pub(super) region: Region,
    /// Also empty if the token lacks the scope `tag:read`.
    #[serde(default, deserialize_with = "nullable")]
    pub(super) tags: Vec<String>,
    /// Also `None` or empty if the token lacks the scope `vpc:read`.
    pub(super) vpc_uuid: Option<String>,
    pub(super) size_slug: Option<String>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Region {
    pub(super) slug: String,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Networks {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) v4: Vec<Network>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) v6: Vec<Network>,
}

/// An address: `type` is `public` or `private`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Network {
    pub(super) ip_address: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
}

/// The content of all pages.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) droplets: Vec<Droplet>,
    /// Notes on entries that were skipped.
    pub(super) odd: Vec<String>,
    /// Why an entry can't be read that may be a running Droplet.
    unread: Option<DiscoverError>,
}

impl Api {
    /// All Droplets, taken over from another agent or requested from the API.
    pub(super) async fn droplets(&self, cx: &PollCx) -> Result<Listing, DiscoverError> {
        if let Some(droplets) = cx.shared() {
            return Ok(Listing {
                droplets,
                ..Listing::default()
            });
        }
        let mut listing = self.list(cx).await?;
        if let Some(error) = listing.unread.take()
            && listing.droplets.is_empty()
        {
            return Err(error);
        }
        cx.share(&listing.droplets);
        Ok(listing)
    }

    /// Names the question of [`list`](Self::list). The result depends on the token's account. An
    /// agent with another interval needs other answers.
    pub(super) fn question(&self, interval: Duration) -> Question {
        let interval = interval.as_millis().to_be_bytes();
        let token = self.token.current();
        let url = self.first.as_str();
        let token = token.expose();
        sharing::question(&[b"digitalocean", url.as_bytes(), token.as_bytes(), &interval])
    }

    /// Requests all pages.
    async fn list(&self, cx: &PollCx) -> Result<Listing, DiscoverError> {
        let mut listing = Listing::default();
        let mut url = self.first.clone();
        let mut pages = Pages::new(http::origin(&url));
        loop {
            let before = listing.droplets.len() + listing.odd.len();
            let links = self.page(&url, cx, &mut listing).await?;
            let entries = listing.droplets.len() + listing.odd.len() - before;
            match pages.follow(entries, &url, links.and_then(|links| links.pages?.next))? {
                Some(next) => url = next,
                None => break,
            }
        }
        // A Droplet that is created meanwhile shifts the pages, so one may be listed twice.
        listing.droplets.sort_by_key(|droplet| droplet.id);
        listing.droplets.dedup_by_key(|droplet| droplet.id);
        Ok(listing)
    }

    /// Adds the Droplets of one page to `listing`.
    async fn page(
        &self,
        url: &Url,
        cx: &PollCx,
        listing: &mut Listing,
    ) -> Result<Option<Links>, DiscoverError> {
        let token = self.token.current();
        let reply = self.client.get(url, Some(&token)).await?;
        // With `Retry-After`, the quota is that of the minute, not of the hour.
        if let Some(quota) = reply.quota.filter(|_| reply.retry_after.is_none()) {
            cx.note_quota(quota);
        }
        if reply.status != 200 {
            return Err(ADVICE.refused(&reply));
        }
        match reply.json::<Page<Droplet>>() {
            Ok(page) => {
                listing.droplets.extend(page.droplets);
                Ok(page.links)
            }
            Err(error) => {
                let Ok(page) = reply.json::<Page<Value>>() else {
                    return Err(error);
                };
                listing.take_one_by_one(&page.droplets, error);
                Ok(page.links)
            }
        }
    }
}

impl Listing {
    /// Reads `entries` one by one, because at least one of them is not a valid Droplet. `error`
    /// says why.
    fn take_one_by_one(&mut self, entries: &[Value], error: DiscoverError) {
        for entry in entries {
            match Droplet::deserialize(entry) {
                Ok(droplet) => self.droplets.push(droplet),
                Err(why) => {
                    self.odd.push(skipped(entry, &why));
                    // Only running Droplets are listed, so an invalid one with another status can
                    // be skipped.
                    let status = entry["status"].as_str();
                    if status.is_none_or(|status| status == ACTIVE) {
                        self.unread.get_or_insert_with(|| error.clone());
                    }
                }
            }
        }
    }
}

fn skipped(entry: &Value, why: &serde_json::Error) -> String {
    let name = entry["name"].as_str().unwrap_or("without a name");
    format!(
        "Droplet {} ({}) is skipped, its entry in the list is not complete: {}",
        clip(name),
        clip(&entry["id"].to_string()),
        clip(&why.to_string())
    )
}
