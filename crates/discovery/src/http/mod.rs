//! The HTTP client for every API and metadata service.
//!
//! It trusts the web's CAs and the system's, or only the given CA. It resolves names through
//! [`dns`](crate::dns), follows no redirect, and has limits for size and time. [`Client::new`] uses
//! no proxy. It returns answers with any status: the caller decides what a status means.

mod errors;
mod headers;
mod identity;
mod lines;
mod page;
mod proxy;
mod request;
mod secrets;
mod server_name;
mod tls;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use reqwest::header::{HeaderMap, HeaderValue};
use reqwest::{Response, Url};
use serde::de::DeserializeOwned;

pub(crate) use errors::{cause, chain, io_text};
pub use identity::Identity;
pub(crate) use lines::{Lines, Opened};
pub(crate) use page::same_origin;
pub(crate) use proxy::Proxy;
pub use request::Request;
pub(crate) use secrets::Secrets;
pub(crate) use server_name::TlsName;
pub use tls::TlsError;
pub(crate) use tls::config as tls_config;

use crate::DiscoverError;
use crate::clip::clip;
use crate::config::SecretText;
use crate::dns::Resolver;
use crate::usage::Quota;

/// The `User-Agent` of every request.
pub(crate) const USER_AGENT: &str = concat!("trunkline/", env!("CARGO_PKG_VERSION"));

/// The options of a [`Client`].
#[derive(Clone, Debug)]
pub struct Options {
    /// Trusts only the certificates in this PEM file; `None` for the web's CAs and the system's.
    pub ca_file: Option<PathBuf>,
    /// Trusts only these certificates in PEM form. Default `None`; else `ca_file` has no effect.
    pub ca_pem: Option<Vec<u8>>,
    /// The certificate with which we prove who we are. Default none.
    pub identity: Option<Identity>,
    /// Only plain http is used, so no certificates are loaded. Default false.
    pub plain: bool,
    /// Sends every request to this unix socket, whatever host its URL names. Default none.
    pub unix_socket: Option<PathBuf>,
    /// Resolves host names.
    pub resolver: Resolver,
    /// The limit until TCP and TLS are connected. Default 5 s.
    pub connect_timeout: Duration,
    /// The limit for one request and its whole answer. Default 10 s.
    pub timeout: Duration,
    /// The largest answer, in bytes. Default 8 MiB: 200 Droplets are about 600 KiB.
    pub max_body: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            ca_file: None,
            ca_pem: None,
            identity: None,
            plain: false,
            unix_socket: None,
            resolver: Resolver::system(),
            connect_timeout: Duration::from_secs(5),
            timeout: Duration::from_secs(10),
            max_body: 8 << 20,
        }
    }
}

/// What the strategies set beside a client's [`Options`].
#[derive(Clone, Debug, Default)]
pub(crate) struct Route {
    pub(crate) proxy: Option<Proxy>,
    pub(crate) tls_name: Option<TlsName>,
    /// Whether a secret may be sent over plain http to any host.
    pub(crate) allows_plain: bool,
    /// Sent with every request.
    pub(crate) headers: HeaderMap,
}

impl Route {
    pub(crate) fn through(proxy: Option<Proxy>) -> Self {
        Self {
            proxy,
            ..Self::default()
        }
    }
}

/// Sends requests. Cheap to clone; clones share connections.
#[derive(Clone, Debug)]
pub struct Client {
    direct: reqwest::Client,
    /// The same as `direct` if the route has no proxy.
    proxied: reqwest::Client,
    route: Arc<Route>,
    unix_socket: Option<PathBuf>,
    timeout: Duration,
    max_body: usize,
}

/// An answer with any status.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The body, at most as long as the client's limit.
    pub body: Vec<u8>,
    /// `Retry-After`, as time from now.
    pub retry_after: Option<Duration>,
    /// `ratelimit-limit`, `ratelimit-remaining` and `ratelimit-reset`, if all are there.
    pub quota: Option<Quota>,
    /// The target of a redirect.
    pub location: Option<String>,
    headers: HeaderMap,
    from: String,
    secrets: Secrets,
}

impl Client {
    /// Creates a client. Reads certificates, but sends nothing.
    pub fn new(options: Options) -> Result<Self, TlsError> {
        Self::routed(options, Route::default())
    }

    /// The same with a route. A unix socket takes precedence over its proxy.
    pub(crate) fn routed(options: Options, mut route: Route) -> Result<Self, TlsError> {
        let tls = tls::config_for(&options, route.tls_name.as_ref())?;
        let builder = |only_host: Option<&TlsName>| client_builder(&options, &tls, only_host);
        let fail = |error: reqwest::Error| TlsError::Client(chain(&error.without_url()));

        let mut direct = builder(route.tls_name.as_ref());
        if let Some(path) = &options.unix_socket {
            direct = direct.unix_socket(path.as_path());
            route.proxy = None;
        }
        let direct = direct.build().map_err(fail)?;

        let proxied = match &route.proxy {
            Some(proxy) => {
                let proxy = reqwest::Proxy::all(proxy.url.clone()).map_err(fail)?;
                builder(None).proxy(proxy).build().map_err(fail)?
            }
            None => direct.clone(),
        };

        Ok(Self {
            direct,
            proxied,
            route: Arc::new(route),
            unix_socket: options.unix_socket,
            timeout: options.timeout,
            max_body: options.max_body,
        })
    }

    /// This client for a metadata service, which answers for the machine that asks.
    pub(crate) fn without_proxy(&self) -> Self {
        let mut client = self.clone();
        Arc::make_mut(&mut client.route).proxy = None;
        client
    }

    /// `GET url`, with a bearer token if one is given. Checks again that `may_carry_token` allows
    /// the token for this URL.
    pub async fn get(&self, url: &Url, token: Option<&SecretText>) -> Result<Reply, DiscoverError> {
        self.send(Request::get(url, token)?).await
    }

    /// Whether this client sends a secret to `url`. A proxy can read plain http to any address.
    pub(crate) fn may_send_secret(&self, url: &Url) -> bool {
        let is_private = match self.proxy_for(url) {
            Some(_) => url.scheme() == "https",
            None => may_carry_token(url),
        };
        is_private || self.route.allows_plain
    }

    fn proxy_for(&self, url: &Url) -> Option<&Proxy> {
        self.route.proxy.as_ref().filter(|proxy| proxy.is_for(url))
    }

    /// The server behind `url`, for errors.
    fn server(&self, url: &Url) -> String {
        match (&self.unix_socket, self.proxy_for(url)) {
            (Some(path), _) => format!("unix://{}", path.display()),
            (None, Some(proxy)) => format!("{} through the proxy {proxy}", origin(url)),
            (None, None) => origin(url),
        }
    }

    /// Reads the whole answer.
    async fn read(
        &self,
        mut response: Response,
        from: String,
        secrets: Secrets,
    ) -> Result<Reply, DiscoverError> {
        let classify = |error| errors::classify(&error, &from, self.timeout);
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(classify)? {
            if body.len() + chunk.len() > self.max_body {
                return Err(DiscoverError::BodyTooLarge {
                    from,
                    limit: self.max_body,
                });
            }
            body.extend_from_slice(&chunk);
        }
        let headers = response.headers();
        Ok(Reply {
            status: response.status().as_u16(),
            retry_after: headers::retry_after(headers),
            quota: headers::quota(headers),
            location: headers::text(headers, "location").map(Into::into),
            headers: headers.clone(),
            body,
            from,
            secrets,
        })
    }
}

/// What the direct and the proxied client have in common.
fn client_builder(
    options: &Options,
    tls: &rustls::ClientConfig,
    only_host: Option<&TlsName>,
) -> reqwest::ClientBuilder {
    let lookup = Lookup {
        resolver: options.resolver.clone(),
        only_host: only_host.map(|name| name.host.clone()),
    };
    reqwest::Client::builder()
        .tls_backend_preconfigured(tls.clone())
        .dns_resolver(lookup)
        .user_agent(USER_AGENT)
        .connect_timeout(options.connect_timeout)
        .timeout(options.timeout)
        // A token must not follow a redirect.
        .redirect(reqwest::redirect::Policy::none())
        .no_proxy()
        .http1_only()
        .referer(false)
        .pool_max_idle_per_host(1)
}

impl Reply {
    /// Reads the body as JSON. The error has the line and column of the fault.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, DiscoverError> {
        serde_json::from_slice(&self.body).map_err(|error| DiscoverError::BadBody {
            from: self.from.clone(),
            why: self.quote(&error.to_string()),
        })
    }

    /// Hides the request's `Authorization` header in the body, whose entries notes may quote.
    pub(crate) fn without_authorization(mut self) -> Self {
        self.body = self.secrets.hide_in_body(self.body);
        self
    }

    /// A text from this answer for a message: on one short line, without the request's secrets.
    pub(crate) fn quote(&self, text: &str) -> String {
        clip(&self.secrets.hide(text))
    }

    /// The body as text without surrounding white space; `None` if it is not UTF-8.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(&self.body).ok().map(str::trim)
    }

    /// The text of a header. `name` is in lower case.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        headers::text(&self.headers, name)
    }

    /// The server: scheme, host and port, or its unix socket. A proxy is named after it.
    pub fn from(&self) -> &str {
        &self.from
    }
}

/// Whether a token may be sent to `url`: over https to any host, over http only to this host.
pub(crate) fn may_carry_token(url: &Url) -> bool {
    match url.scheme() {
        "https" => true,
        "http" => is_loopback(url),
        _ => false,
    }
}

fn is_loopback(url: &Url) -> bool {
    host_ip(url).is_some_and(|ip| ip.is_loopback()) || url.host_str() == Some("localhost")
}

/// Reads a URL from the configuration: http or https, with a host, without user and password. The
/// error says what is wrong.
pub fn parse_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|error| error.to_string())?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err("the scheme is neither http nor https".into());
    }
    if url.host_str().is_none_or(str::is_empty) {
        return Err("it has no host".into());
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err("user and password have no place in it".into());
    }
    if url.query().is_some() || url.fragment().is_some() {
        return Err("a query or fragment has no place in it".into());
    }
    Ok(url)
}

/// Scheme, host and port, which errors use to name a server.
pub(crate) fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

fn host_ip(url: &Url) -> Option<IpAddr> {
    let host = url.host_str()?;
    host.trim_start_matches('[')
        .trim_end_matches(']')
        .parse()
        .ok()
}

/// The value of a header that is hidden in `Debug`.
pub(crate) fn secret_value(text: &str) -> Result<HeaderValue, DiscoverError> {
    let mut value = HeaderValue::from_str(text).map_err(|_| DiscoverError::NotReady {
        what: "the token has a character that no header can hold".into(),
        cure: "copy the token again".into(),
    })?;
    value.set_sensitive(true);
    Ok(value)
}

/// Lets reqwest use our resolver.
struct Lookup {
    resolver: Resolver,
    /// Is resolved in place of any name, for a URL that has a [`TlsName`] as its host.
    only_host: Option<String>,
}

impl reqwest::dns::Resolve for Lookup {
    fn resolve(&self, name: reqwest::dns::Name) -> reqwest::dns::Resolving {
        let resolver = self.resolver.clone();
        let host = self
            .only_host
            .as_deref()
            .unwrap_or_else(|| name.as_str())
            .to_owned();
        Box::pin(async move {
            let found = resolver.server_addresses(&host).await?;
            let addresses: reqwest::dns::Addrs =
                Box::new(found.into_iter().map(|ip| SocketAddr::new(ip, 0)));
            Ok(addresses)
        })
    }
}
