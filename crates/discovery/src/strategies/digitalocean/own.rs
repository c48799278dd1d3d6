//! Finds the Droplet that we run on, from its metadata service.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use reqwest::{Method, Url};
use tokio::time::Instant;

use crate::dns::Resolver;
use crate::http::{Client, Options, Request, TlsError};
use crate::kit::client;
use crate::platform::metadata;

/// The service is on the same host. It answers at once, or does not exist.
const TIMEOUT: Duration = Duration::from_secs(1);
/// If it did not answer, it is asked again after this time, because it may start late at boot.
const AGAIN: Duration = Duration::from_secs(60);

/// The id of our own Droplet, requested once.
#[derive(Debug)]
pub(super) struct Own {
    client: Client,
    url: Url,
    known: Mutex<Known>,
}

#[derive(Clone, Copy, Debug)]
enum Known {
    NotAsked,
    Id(u64),
    /// No answer at that time, so probably not on a Droplet.
    Absent(Instant),
}

impl Own {
    pub(super) fn new(metadata: &Url, resolver: Resolver) -> Result<Self, TlsError> {
        let options = Options {
            resolver,
            connect_timeout: TIMEOUT,
            timeout: TIMEOUT,
            max_body: 4 << 10,
            plain: metadata.scheme() == "http",
            ..Options::default()
        };
        Ok(Self {
            client: Client::new(options)?,
            url: client::below(metadata, "id"),
            known: Mutex::new(Known::NotAsked),
        })
    }

    /// `None` if this is not a Droplet, or there was no answer. That is not an error, because an
    /// agent can run anywhere.
    pub(super) async fn id(&self) -> Option<u64> {
        match self.known() {
            Known::Id(id) => return Some(id),
            Known::Absent(since) if since.elapsed() < AGAIN => return None,
            Known::Absent(_) | Known::NotAsked => {}
        }
        let id = self.ask().await;
        let known = id.map_or_else(|| Known::Absent(Instant::now()), Known::Id);
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = known;
        id
    }

    fn known(&self) -> Known {
        *self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn ask(&self) -> Option<u64> {
        let request = Request::new(Method::GET, self.url.clone()).accepting_any();
        let reply = metadata::send(&self.client, request).await.ok()?;
        if reply.status != 200 {
            return None;
        }
        reply.text()?.parse().ok()
    }
}
