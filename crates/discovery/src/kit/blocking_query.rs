//! Lists of Consul and Nomad, and their blocking queries: a request with the index of the last
//! answer is answered when the list has changed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use reqwest::{Method, Url};
use serde::de::DeserializeOwned;

use crate::DiscoverError;
use crate::http::{Reply, Request};
use crate::kit::hashicorp::{Api, Product};
use crate::kit::long_poll;

/// How long the server may wait for a change. It adds up to a sixteenth, and the sum is less than
/// [`long_poll::LONGEST`].
const WAIT: Duration = Duration::from_secs(20);

/// One list of an API.
#[derive(Debug)]
pub(crate) struct Listing {
    url: Url,
    /// The index of the last answer.
    index: AtomicU64,
}

impl Listing {
    pub(crate) fn new(url: Url) -> Self {
        Self {
            url,
            index: AtomicU64::new(0),
        }
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, api: &Api) -> Result<T, DiscoverError> {
        self.reply(api).await?.json()
    }

    /// The list with its headers.
    pub(crate) async fn reply(&self, api: &Api) -> Result<Reply, DiscoverError> {
        let reply = api
            .call(Request::new(Method::GET, self.url.clone()))
            .await?;
        self.index.store(index(&reply, api), Ordering::Relaxed);
        Ok(reply)
    }

    /// Returns when the list has changed since the last [`get`](Self::get).
    pub(crate) async fn changed(&self, api: &Api) {
        long_poll::until_changed(|| self.blocking_query(api)).await;
    }

    /// Whether the list has changed, after at most [`WAIT`].
    async fn blocking_query(&self, api: &Api) -> Result<bool, DiscoverError> {
        let last = self.index.load(Ordering::Relaxed);
        let mut url = self.url.clone();
        url.query_pairs_mut()
            .append_pair("index", &last.to_string())
            .append_pair("wait", &format!("{}s", WAIT.as_secs()));
        let request = Request::new(Method::GET, url).timeout(long_poll::LONGEST);
        Ok(index(&api.call(request).await?, api) != last)
    }
}

fn index(reply: &Reply, api: &Api) -> u64 {
    let header = match api.product {
        Product::Consul => "x-consul-index",
        Product::Nomad => "x-nomad-index",
    };
    let index = reply.header(header).and_then(|text| text.parse().ok());
    index.unwrap_or_default()
}
