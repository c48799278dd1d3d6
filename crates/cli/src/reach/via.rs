//! The flag `--via`: where a tunnel to a node's distribution port begins.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use trunkline_node::Resolve;

use crate::console::failure::Failure;

/// `HOST:PORT`, with an IPv6 address in brackets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Via {
    Address(SocketAddr),
    Host(String, u16),
}

impl Via {
    /// The address to dial. IPv4 goes first, because `fly proxy` listens on 127.0.0.1 alone.
    pub(crate) async fn resolve(&self, resolver: &dyn Resolve) -> Result<SocketAddr, Failure> {
        let (host, port) = match self {
            Self::Address(address) => return Ok(*address),
            Self::Host(host, port) => (host, *port),
        };
        let unknown = |why: String| {
            let cure =
                format!("give the address on which the tunnel listens, like 127.0.0.1:{port}");
            Failure::operation(format!("cannot resolve {host}: {why}"), "--via", cure)
        };
        let found = resolver.resolve(host).await;
        let ips = found.map_err(|why| unknown(why.to_string()))?;
        let ip = ips.into_iter().min_by_key(IpAddr::is_ipv6);
        let ip = ip.ok_or_else(|| unknown("it has no address".to_owned()))?;
        Ok(SocketAddr::new(ip, port))
    }
}

impl FromStr for Via {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "write it as HOST:PORT, like localhost:9370 or [::1]:9370";
        let (host, port) = text.rsplit_once(':').ok_or(FORM)?;
        let port = port.parse().ok().filter(|port| *port > 0).ok_or(FORM)?;
        let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        match text.parse() {
            Ok(address) => Ok(Self::Address(address)),
            Err(_) if !host.is_empty() && host.chars().all(is_name) => {
                Ok(Self::Host(host.to_owned(), port))
            }
            Err(_) => Err(FORM),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn via_is_a_host_or_an_address_with_a_port() {
        assert_eq!("box:9100".parse(), Ok(Via::Host("box".to_owned(), 9100)));
        for text in ["127.0.0.1:9100", "[::1]:9100"] {
            assert_eq!(text.parse(), Ok(Via::Address(text.parse().unwrap())));
        }
        for text in [
            "9100",
            ":9100",
            "box",
            "box:0",
            "box:70000",
            "::1:9100",
            "tcp://box:1",
        ] {
            assert!(text.parse::<Via>().is_err(), "{text}");
        }
    }
}
