//! Requests all pages of a list.

use std::net::IpAddr;

use reqwest::header::HeaderName;
use reqwest::{Method, Url};
use serde_json::Value;

use super::config::Paging;
use super::path::{at, text};
use crate::DiscoverError;
use crate::config::{Renewable, SecretText};
use crate::http::{self, Client, Request};
use crate::kit::paging::Pages;
use crate::kit::status::Advice;
use crate::platform::Network;
use crate::source::PollCx;

/// A list behind an address.
#[derive(Debug)]
pub(super) struct Api {
    pub(super) client: Client,
    pub(super) url: Url,
    pub(super) headers: Vec<Header>,
    /// The path to the list in each answer.
    pub(super) items: String,
    pub(super) paging: Paging,
}

/// A header of every request.
#[derive(Debug)]
pub(super) struct Header {
    pub(super) name: HeaderName,
    /// The part of the value before the secret.
    pub(super) prefix: &'static str,
    pub(super) secret: Renewable,
}

impl Header {
    pub(super) fn value(&self) -> SecretText {
        SecretText::new([self.prefix, self.secret.current().expose()].concat())
    }
}

impl Api {
    /// The entries of all pages.
    pub(super) async fn list(&self, cx: &PollCx) -> Result<Vec<Value>, DiscoverError> {
        let mut entries = Vec::new();
        let mut pages = Pages::new(http::origin(&self.url));
        let mut url = match &self.paging {
            Paging::Numbers { parameter, .. } => with(&self.url, parameter, "1"),
            _ => self.url.clone(),
        };
        for number in 1.. {
            let page = self.page(&url, cx).await?;
            let Some(Value::Array(items)) = at(&page, &self.items) else {
                return Err(self.unreadable(&match self.items.as_str() {
                    "" => "it is not a list, set items to the path of the list".to_owned(),
                    items => format!("it has no list at items = {items:?}"),
                }));
            };
            entries.extend(items.iter().cloned());
            let link = self.next(&page, number, items.is_empty());
            match pages.follow(items.len(), &url, link)? {
                Some(next) => url = next,
                None => break,
            }
        }
        Ok(entries)
    }

    /// The address of the page after `page`, which has this number.
    fn next(&self, page: &Value, number: usize, is_empty: bool) -> Option<String> {
        let said = |path: &str| at(page, path).and_then(text);
        match &self.paging {
            Paging::Single => None,
            Paging::Link(path) => said(path),
            Paging::Cursor { path, parameter } => {
                said(path).map(|cursor| with(&self.url, parameter, &cursor).into())
            }
            Paging::Numbers { parameter, pages } => {
                let is_last = match pages {
                    Some(path) => said(path)
                        .and_then(|pages| pages.parse().ok())
                        .is_none_or(|pages: usize| number >= pages),
                    None => is_empty,
                };
                let next = || with(&self.url, parameter, &(number + 1).to_string()).into();
                (!is_last).then(next)
            }
        }
    }

    async fn page(&self, url: &Url, cx: &PollCx) -> Result<Value, DiscoverError> {
        let mut request = Request::new(Method::GET, url.clone()).hiding_query();
        for header in &self.headers {
            request = request.secret_header(header.name.clone(), &header.value())?;
        }
        let reply = self.client.send(request).await?.without_authorization();
        if let Some(quota) = reply.quota.filter(|_| reply.retry_after.is_none()) {
            cx.note_quota(quota);
        }
        if reply.status == 200 {
            return reply.json();
        }
        let fix = "check token and headers";
        let advice = Advice {
            url_key: "url",
            fixes: &[(401, fix), (403, fix)],
        };
        Err(advice.refused(&reply))
    }

    fn unreadable(&self, why: &str) -> DiscoverError {
        DiscoverError::BadBody {
            from: http::origin(&self.url),
            why: why.into(),
        }
    }
}

/// `url` with this parameter, in place of an earlier value.
fn with(url: &Url, parameter: &str, value: &str) -> Url {
    let others: Vec<_> = url
        .query_pairs()
        .filter(|(name, _)| name != parameter)
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    let mut url = url.clone();
    url.query_pairs_mut()
        .clear()
        .extend_pairs(others)
        .append_pair(parameter, value);
    url
}

/// The address at `path` in an entry. Of several, the first in `network` is used.
pub(super) fn address(entry: &Value, path: &str, network: Option<Network>) -> Option<String> {
    let wanted = |address: &String| match (network, address.parse()) {
        (None, _) => true,
        (Some(network), Ok(ip)) => (network == Network::Private) == is_private(ip),
        (Some(_), Err(_)) => false,
    };
    match at(entry, path)? {
        Value::Array(several) => several.iter().filter_map(text).find(wanted),
        one => text(one).filter(wanted),
    }
}

/// Whether the address is for private networks: RFC 1918, RFC 6598 and RFC 4193.
fn is_private(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => {
            let [first, second, ..] = ip.octets();
            ip.is_private() || (first == 100 && second & 0xc0 == 64)
        }
        IpAddr::V6(ip) => ip.is_unique_local(),
    }
}
