//! A proxy, and the addresses that it is used for.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::Url;

use super::{host_ip, is_loopback};
use crate::env::Env;

/// A proxy for HTTP or SOCKS 5. `Display` and `Debug` show neither user nor password.
#[derive(Clone)]
pub(crate) struct Proxy {
    pub(super) url: Url,
    /// The option or variable that names it.
    pub(super) named_by: &'static str,
    /// The entries of `NO_PROXY`. `None` if the proxy is for every address.
    exceptions: Option<Vec<String>>,
}

impl Proxy {
    /// A proxy for every address. The error is one clause without a part of `text`.
    pub(crate) fn parse(text: &str, named_by: &'static str) -> Result<Self, &'static str> {
        const UNREADABLE: &str = "it is not [SCHEME://][USER:PASSWORD@]HOST[:PORT], \
             with %XX for special characters in the password";

        let text = text.trim();
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let scheme = match scheme.to_ascii_lowercase().as_str() {
            "http" => "http",
            "https" => "https",
            // The proxy resolves the names, as it does for Go's programs.
            "socks5" | "socks5h" => "socks5h",
            _ => return Err("its scheme is not http, https or socks5"),
        };
        let mut url = Url::parse(&format!("{scheme}://{rest}")).map_err(|_| UNREADABLE)?;

        // reqwest connects directly when it can't read the host of its proxy.
        let in_host = |c: char| c.is_ascii_alphanumeric() || "-._[:]".contains(c);
        let has_host = url.host_str().is_some_and(|host| host.chars().all(in_host));
        // After a `/`, `?` or `#` in the password, its first part would be shown as the port.
        let has_more = url.path().len() > 1 || url.query().is_some() || url.fragment().is_some();
        if !has_host || has_more {
            return Err(UNREADABLE);
        }

        if url.port_or_known_default().is_none() {
            url.set_port(Some(SOCKS_PORT)).map_err(|()| UNREADABLE)?;
        }
        Ok(Self {
            url,
            named_by,
            exceptions: None,
        })
    }

    /// The proxy in `HTTPS_PROXY`. It is for https only, and not for this host or those in
    /// `NO_PROXY`. The error has the variable's name and what is wrong with it.
    pub(crate) fn from_env(env: &Env) -> Result<Option<Self>, (&'static str, &'static str)> {
        let first = |names: [&'static str; 2]| {
            let set = |name| Some((name, env.text(name).filter(|it| !it.trim().is_empty())?));
            names.into_iter().find_map(set)
        };
        let Some((name, text)) = first(["HTTPS_PROXY", "https_proxy"]) else {
            return Ok(None);
        };
        let list = first(["NO_PROXY", "no_proxy"]).map_or("", |(_, list)| list);
        let entries = list.split([',', ' ']).filter(|entry| !entry.is_empty());
        Ok(Some(Self {
            exceptions: Some(entries.map(str::to_ascii_lowercase).collect()),
            ..Self::parse(text, name).map_err(|why| (name, why))?
        }))
    }

    /// Whether requests to `url` go through this proxy.
    pub(super) fn is_for(&self, url: &Url) -> bool {
        self.exceptions.as_ref().is_none_or(|exceptions| {
            let is_excepted = exceptions.iter().any(|entry| covers(entry, url));
            url.scheme() == "https" && !is_loopback(url) && !is_excepted
        })
    }

    /// What to do when no connection gets through.
    pub(super) fn cure(&self) -> String {
        let direct = match self.exceptions {
            Some(_) => "list the host in NO_PROXY, or set proxy = false",
            None => "set proxy = false",
        };
        let named_by = self.named_by;
        format!("check {named_by} and the proxy's log; to connect directly, {direct}")
    }
}

/// Whether an entry of `NO_PROXY` means `url`: `*`, a network, or an address or a domain with or
/// without a port. A domain includes those below it.
fn covers(entry: &str, url: &Url) -> bool {
    let ip = host_ip(url);
    if let Ok(network) = entry.parse::<IpNet>() {
        return ip.is_some_and(|ip| network.contains(&ip));
    }
    let address = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let host = match entry.rsplit_once(':').filter(|_| address(entry).is_none()) {
        Some((host, port)) if port.parse().ok() == url.port_or_known_default() => host,
        Some(_) => return false,
        None => entry,
    };
    let domain = host.trim_start_matches('*').trim_matches('.');
    let name = url.host_str().unwrap_or_default().trim_end_matches('.');
    match ip {
        _ if host == "*" => true,
        Some(ip) => address(host) == Some(ip),
        None => name == domain || name.ends_with(&format!(".{domain}")),
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = self.url.scheme().trim_end_matches('h');
        let host = self.url.host_str().unwrap_or_default();
        let port = self.url.port_or_known_default().unwrap_or_default();
        write!(f, "{scheme}://{host}:{port}")
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// RFC 1928, section 3.
const SOCKS_PORT: u16 = 1080;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_shown_without_its_login() {
        for (text, shown) in [
            ("proxy:3128", "http://proxy:3128"),
            (" HTTP://me:hu@sh@proxy/ ", "http://proxy:80"),
            ("me:hush@[fd00::1]:8080", "http://[fd00::1]:8080"),
            ("https://proxy", "https://proxy:443"),
            ("socks5://me:hush@proxy", "socks5://proxy:1080"),
        ] {
            assert_eq!(format!("{:?}", Proxy::parse(text, "").unwrap()), shown);
        }
        for text in ["", "ftp://p", "http://me:12/34@p", "${PROXY}", "socks5://"] {
            assert!(Proxy::parse(text, "").is_err(), "{text}");
        }
    }

    #[test]
    fn no_proxy_has_domains_addresses_and_networks() {
        for (list, url, is_used) in [
            ("", "https://api.example.com", true),
            ("", "http://api.example.com", false),
            ("", "https://localhost", false),
            ("", "https://[::1]", false),
            ("*", "https://10.0.0.1", false),
            ("a.org, Example.com", "https://api.example.com", false),
            (".example.com", "https://example.com", false),
            ("*.example.com", "https://api.example.com", false),
            ("ample.com,.", "https://example.com", true),
            ("example.com:443", "https://example.com", false),
            ("example.com:8443", "https://example.com", true),
            ("10.0.0.0/8", "https://10.1.2.3", false),
            ("10.0.0.0/16,2.3", "https://10.1.2.3", true),
            ("fd00::1", "https://[fd00::1]", false),
            ("[fd00::1]:443", "https://[fd00::1]", false),
        ] {
            let env = Env::from_iter([("https_proxy", "proxy:3128"), ("no_proxy", list)]);
            let proxy = Proxy::from_env(&env).unwrap().unwrap();
            assert_eq!(proxy.is_for(&url.parse().unwrap()), is_used, "{list} {url}");
        }
    }
}
