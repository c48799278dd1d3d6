//! Requests with a method, headers or a body.

use std::fmt;
use std::time::Duration;

use reqwest::header::{
    ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, HeaderMap, HeaderName, HeaderValue,
};
use reqwest::{Method, RequestBuilder, Response, Url};
use zeroize::Zeroizing;

use super::{Client, Reply, Secrets, errors, secret_value, secrets};
use crate::DiscoverError;
use crate::config::SecretText;
use crate::usage;

/// A request for [`Client::send`]. `Debug` shows neither headers nor the body.
#[derive(Clone)]
pub struct Request {
    method: Method,
    url: Url,
    headers: HeaderMap,
    body: Option<Zeroizing<Vec<u8>>>,
    timeout: Option<Duration>,
    is_secret: bool,
    /// Those in the body.
    secrets: Secrets,
}

impl Request {
    /// A request without a body.
    pub fn new(method: Method, url: Url) -> Self {
        Self {
            method,
            url,
            headers: HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static("application/json"))]),
            body: None,
            timeout: None,
            is_secret: false,
            secrets: Secrets::default(),
        }
    }

    /// `GET url`, with a bearer token if one is given.
    pub(super) fn get(url: &Url, token: Option<&SecretText>) -> Result<Self, DiscoverError> {
        let request = Self::new(Method::GET, url.clone());
        let Some(token) = token else {
            return Ok(request);
        };
        let bearer = SecretText::new(format!("Bearer {}", token.expose()));
        request.secret_header(AUTHORIZATION, &bearer)
    }

    /// Leaves the answer's format to the server, as a request without `Accept` does. AWS's STS
    /// answers in JSON if it is asked to, and otherwise in the XML of its reference.
    pub(crate) fn accepting_any(self) -> Self {
        self.header(ACCEPT, HeaderValue::from_static("*/*"))
    }

    /// Adds a parameter to the query.
    pub(crate) fn parameter(mut self, name: &str, value: &str) -> Self {
        self.url.query_pairs_mut().append_pair(name, value);
        self
    }

    pub(super) fn url(&self) -> &Url {
        &self.url
    }

    /// Sets a JSON body.
    #[must_use]
    pub fn json(self, body: &serde_json::Value) -> Self {
        self.body("application/json", body.to_string().into_bytes())
    }

    /// Adds a header without a secret.
    #[must_use]
    pub(crate) fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.insert(name, value);
        self
    }

    /// Sets a body of any type.
    #[must_use]
    pub(crate) fn body(mut self, content_type: &'static str, body: Vec<u8>) -> Self {
        self.body = Some(Zeroizing::new(body));
        self.header(CONTENT_TYPE, HeaderValue::from_static(content_type))
    }

    /// Adds a header with a secret. The request is then [`secret`](Self::secret).
    pub(crate) fn secret_header(
        mut self,
        name: HeaderName,
        value: &SecretText,
    ) -> Result<Self, DiscoverError> {
        self.headers.insert(name, secret_value(value.expose())?);
        Ok(self.secret())
    }

    /// Marks a request that contains a secret. It is sent only where
    /// [`may_carry_token`](super::may_carry_token) allows it.
    #[must_use]
    pub(crate) fn secret(mut self) -> Self {
        self.is_secret = true;
        self
    }

    /// Marks a request whose body has `secret`, which errors must not quote from the answer.
    pub(crate) fn carrying(mut self, secret: &SecretText) -> Self {
        self.secrets.add(secret.expose());
        self.secret()
    }

    /// Marks a request whose query is the user's, so errors must not quote it from the answer.
    pub(crate) fn hiding_query(mut self) -> Self {
        self.secrets.add(self.url.query().unwrap_or_default());
        // A short value, such as a page's number, would hide the server's own words.
        let values = self.url.query_pairs().map(|(_, value)| value);
        for value in values.filter(|it| it.len() >= secrets::SHORT) {
            self.secrets.add(&value);
        }
        self
    }

    pub(super) fn secrets(&self) -> Secrets {
        let mut secrets = self.secrets.clone();
        secrets.add_headers(&self.headers);
        secrets
    }

    /// Sets the limit for the request and its whole answer, instead of the client's.
    #[must_use]
    pub(crate) fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }
}

impl Client {
    /// Sends a request, and reads its whole answer.
    pub async fn send(&self, request: Request) -> Result<Reply, DiscoverError> {
        let from = self.server(&request.url);
        let secrets = request.secrets();
        let response = self.begin(request).await?;
        self.read(response, from, secrets).await
    }

    /// Sends a request, and waits until its answer begins.
    pub(super) async fn begin(&self, request: Request) -> Result<Response, DiscoverError> {
        let from = self.server(&request.url);
        let proxy = self.proxy_for(&request.url);
        if request.is_secret && !self.may_send_secret(&request.url) {
            return Err(DiscoverError::NotReady {
                what: format!("{from} is not encrypted, the token is not sent there"),
                cure: "use https".into(),
            });
        }
        let sent = self.prepared(request).send().await;
        sent.map_err(|error| match proxy {
            Some(proxy) => errors::through(proxy, &error, &from, self.timeout),
            None => errors::classify(&error, &from, self.timeout),
        })
    }

    /// The request as reqwest sends it.
    fn prepared(&self, request: Request) -> RequestBuilder {
        let method = request.method;
        let url = request.url;
        let name = self.route.tls_name.as_ref();
        let mut builder = match name.and_then(|name| name.announced_in(&url)) {
            // The proxy must connect to the real host.
            _ if self.proxy_for(&url).is_some() => self.proxied.request(method, url),
            Some(named) => self
                .direct
                .request(method, named)
                .header(HOST, url.authority()),
            None => self.direct.request(method, url),
        };
        builder = builder
            .headers(self.route.headers.clone())
            .headers(request.headers);
        if let Some(body) = request.body {
            builder = builder.body(body.to_vec());
        }
        if let Some(timeout) = request.timeout {
            builder = builder.timeout(timeout);
        }
        usage::count_request();
        builder
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.url)
    }
}
