//! Asks the metadata service of a cloud, which tells a machine about itself.
//!
//! The service is on a link-local address and answers over plain http.

use std::net::IpAddr;
use std::time::Duration;

use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Url};
use tokio::time::{Instant, sleep, timeout};

use super::PlatformError;
use crate::DiscoverError;
use crate::config::without_secrets;
use crate::http::{Client, Options, Reply, Request, parse_url};

/// The limit for one request. The service is on the same host and answers in a millisecond.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The limit for a token of the machine's account. The service gets it from another server, which
/// can take several seconds.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit for all requests together, because a starting release waits for them.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The pauses between the tries of a request. Right after boot the link-local route may be missing.
/// AWS asks for a growing pause ("Query throttling" in the EC2 user guide).
const PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_millis(400)];
/// How long a starting release waits for a busy service. Azure's answers 410 for up to 70 s
/// ("Errors and debugging" in the documentation of its Instance Metadata Service).
const BUSY_TIMEOUT: Duration = Duration::from_secs(70);
/// The pause before a busy service is asked anew. Azure counts requests by the second.
const BUSY_PAUSE: Duration = Duration::from_secs(1);
/// Longer than everything that a service knows of a machine, without the user's own data.
const MAX_BODY: usize = 64 * 1024;

/// A metadata service.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    client: Client,
    base: Url,
    headers: HeaderMap,
}

/// The service's answer, or that it has no such value (404).
pub(crate) enum Said {
    Text(String),
    Nothing,
}

impl Service {
    /// Uses the service at `url`. Sends nothing yet.
    pub(crate) fn new(url: &str) -> Result<Self, PlatformError> {
        let text = url.trim_end_matches('/');
        let base = parse_url(text).map_err(|why| PlatformError::BadMetadataUrl {
            url: without_secrets(text),
            why,
        })?;
        let client = Client::new(Options {
            connect_timeout: REQUEST_TIMEOUT,
            timeout: REQUEST_TIMEOUT,
            max_body: MAX_BODY,
            plain: base.scheme() == "http",
            ..Options::default()
        })
        .map_err(|error| PlatformError::Metadata {
            url: text.to_owned(),
            detail: format!("cannot be asked: {error}"),
            is_transient: false,
        })?;
        Ok(Self {
            client,
            base,
            headers: HeaderMap::new(),
        })
    }

    /// Sends this header with every request.
    #[must_use]
    pub(crate) fn with_header(mut self, name: &'static str, value: HeaderValue) -> Self {
        self.headers.insert(HeaderName::from_static(name), value);
        self
    }

    /// The first line at `path`, which may have a query, as an IP address. `None` if there is none.
    pub(crate) async fn address(&self, path: &str) -> Result<Option<IpAddr>, PlatformError> {
        let Said::Text(text) = self.ask(path).await? else {
            return Ok(None);
        };
        let Some(line) = text.lines().next() else {
            return Ok(None);
        };
        let ip = line.trim().parse();
        ip.map(Some).map_err(|_| self.nonsense(path, &text))
    }

    /// The text at `path`, which must exist.
    pub(crate) async fn required(&self, path: &str) -> Result<String, PlatformError> {
        match self.ask(path).await? {
            Said::Text(text) if !text.is_empty() => Ok(text),
            Said::Text(text) => Err(self.nonsense(path, &text)),
            Said::Nothing => Err(self.failed(path, "answers 404 Not Found".to_owned())),
        }
    }

    /// The text at `path`.
    pub(crate) async fn ask(&self, path: &str) -> Result<Said, PlatformError> {
        self.send(Method::GET, path).await
    }

    /// The text at `path`, which has a token of the machine's account.
    pub(crate) async fn token(&self, path: &str) -> Result<Said, PlatformError> {
        self.send_within(TOKEN_TIMEOUT, Method::GET, path).await
    }

    /// Sends a request up to three times. Timeouts, 5xx and a busy service are retried, but an
    /// unusable answer is final.
    pub(crate) async fn send(&self, method: Method, path: &str) -> Result<Said, PlatformError> {
        self.send_within(REQUEST_TIMEOUT, method, path).await
    }

    async fn send_within(
        &self,
        limit: Duration,
        method: Method,
        path: &str,
    ) -> Result<Said, PlatformError> {
        let mut request = Request::new(method, self.url(path))
            .accepting_any()
            .timeout(limit);
        for (name, value) in &self.headers {
            request = request.header(name.clone(), value.clone());
        }
        let is_final = |sent: &Sent| sent.as_ref().is_ok_and(|it| !may_pass(it.status));
        match send_until(&self.client, request, is_final).await {
            Ok(reply) => self.said(path, &reply),
            Err(error) => Err(PlatformError::Metadata {
                url: self.url(path).to_string(),
                detail: format!("cannot be asked: {error}"),
                is_transient: error.is_transient(),
            }),
        }
    }

    fn said(&self, path: &str, reply: &Reply) -> Result<Said, PlatformError> {
        match (reply.status, reply.text()) {
            (200, Some(text)) => Ok(Said::Text(text.to_owned())),
            (200, None) => Err(self.nonsense(path, "bytes that are no text")),
            (404, _) => Ok(Said::Nothing),
            (status, _) if is_busy(status) => Err(PlatformError::MetadataBusy {
                url: self.url(path).to_string(),
                status,
            }),
            (status, _) => Err(self.failed(path, format!("answers {status}"))),
        }
    }

    /// The error for an answer that is not what `path` should have. Not for secrets: it quotes the
    /// answer.
    pub(crate) fn nonsense(&self, path: &str, said: &str) -> PlatformError {
        // Enough to recognise a login page or a proxy's error.
        let said: String = said.chars().take(40).collect();
        self.failed(path, format!("answers {said:?}"))
    }

    /// The error for a request. `detail` completes "the metadata service …".
    pub(crate) fn failed(&self, path: &str, detail: String) -> PlatformError {
        PlatformError::Metadata {
            url: self.url(path).to_string(),
            detail,
            is_transient: false,
        }
    }

    fn url(&self, path: &str) -> Url {
        let (path, query) = match path.split_once('?') {
            Some((path, query)) => (path, Some(query)),
            None => (path, None),
        };
        let mut url = self.base.clone();
        if !path.is_empty() {
            let base = self.base.path().trim_end_matches('/');
            url.set_path(&format!("{base}/{path}"));
        }
        url.set_query(query);
        url
    }

    /// Limits the time of all requests in `work`, and repeats it while the service is busy. A
    /// release can't start without its name, so it is better off waiting.
    pub(crate) async fn in_time<T, F>(&self, work: impl Fn() -> F) -> Result<T, PlatformError>
    where
        F: Future<Output = Result<T, PlatformError>>,
    {
        let end = Instant::now() + BUSY_TIMEOUT;
        loop {
            match timeout(TOTAL_TIMEOUT, work()).await {
                Ok(Err(PlatformError::MetadataBusy { .. })) if Instant::now() < end => {}
                Ok(done) => return done,
                Err(_) => {
                    return Err(PlatformError::Metadata {
                        url: self.base.to_string(),
                        detail: format!("did not answer in {} s", TOTAL_TIMEOUT.as_secs()),
                        is_transient: false,
                    });
                }
            }
            sleep(BUSY_PAUSE).await;
        }
    }
}

type Sent = Result<Reply, DiscoverError>;

/// Whether the service throttles its clients, or is being updated.
const fn is_busy(status: u16) -> bool {
    matches!(status, 410 | 429)
}

/// Whether the same request may succeed soon.
pub(crate) const fn may_pass(status: u16) -> bool {
    is_busy(status) || status >= 500
}

/// Sends a request to a metadata service, up to three times while its status [`may_pass`].
pub(crate) async fn send(client: &Client, request: Request) -> Sent {
    let is_final = |sent: &Sent| !sent.as_ref().is_ok_and(|it| may_pass(it.status));
    send_until(client, request, is_final).await
}

async fn send_until(client: &Client, request: Request, is_final: fn(&Sent) -> bool) -> Sent {
    for pause in PAUSES {
        let sent = client.send(request.clone()).await;
        if is_final(&sent) {
            return sent;
        }
        sleep(pause).await;
    }
    client.send(request).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is sent.
    #[tokio::test(start_paused = true)]
    async fn busy_service_is_awaited_for_70_seconds() {
        let service = Service::new("http://127.0.0.1:1").unwrap();
        for (busy_for, is_named) in [(70, true), (72, false)] {
            let end = Instant::now() + Duration::from_secs(busy_for);
            let work = || async move {
                let url = String::new();
                let status = 410;
                match Instant::now() < end {
                    true => Err(PlatformError::MetadataBusy { url, status }),
                    false => Ok(()),
                }
            };
            assert_eq!(service.in_time(work).await.is_ok(), is_named, "{busy_for}");
        }
    }
}
