//! The options. Those of libcluster keep their names, meanings and defaults.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::num::NonZeroU16;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, de};
use toml::{Table, Value};

use crate::config::{ConfigError, Secret, SecretText};
use crate::env::Env;
use crate::kit::options::{Declaration, FLAG, SECRET, options, takes};

const ADDRESS: Declaration = takes(r#"an IPv4 address, "10.0.0.5""#);

options! {
    pub(super) struct Config {
        /// the UDP port of all nodes
        port: NonZeroU16 = takes("a number from 1 to 65535").default("45892"),
        /// the address of this host that receives packets
        if_addr: Ipv4Addr = ADDRESS.default(r#""0.0.0.0""#),
        /// the address of the network interface for multicast; by default if_addr, and with
        /// "0.0.0.0" the system chooses
        multicast_if: Option<Ipv4Addr> = ADDRESS.example(r#""10.0.0.5""#),
        /// the multicast group, or the address for broadcast_only
        multicast_addr: Ipv4Addr = ADDRESS.default(r#""233.252.1.32""#),
        /// how many networks a multicast packet crosses; 1 is the local one
        multicast_ttl: u8 = takes("a number from 0 to 255").default("1"),
        /// broadcast to multicast_addr, such as "255.255.255.255", instead of multicast
        broadcast_only: bool = FLAG,
        /// encrypts the packets; nodes with another secret are ignored, so several clusters can
        /// share a network
        secret: Option<Secret> = SECRET.example(r#"{ env = "GOSSIP_SECRET" }"#),
        /// the format of sent packets; authenticated ones can't be forged or replayed, need a
        /// secret, and libcluster can't read them
        format: Format = takes(r#""libcluster" or "authenticated""#).default(r#""libcluster""#),
        /// hosts that also get the packets directly, where multicast is blocked; an address may
        /// have a port
        seeds: Vec<Seed> = takes(r#"a list of IPv4 addresses, ["10.0.0.5", …]"#).default("[]"),
    }
}

/// The format of sent packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Format {
    /// That of libcluster. With a secret, authenticated packets are read too, so that hosts can
    /// change over one by one.
    Libcluster,
    /// Our own. Packets of libcluster are ignored.
    Authenticated,
}

/// `10.0.0.5` or `10.0.0.5:45892`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seed {
    ip: Ipv4Addr,
    port: Option<NonZeroU16>,
}

impl FromStr for Seed {
    type Err = std::net::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Ok(ip) = text.parse() {
            return Ok(Self { ip, port: None });
        }
        let address: SocketAddrV4 = text.parse()?;
        Ok(Self {
            ip: *address.ip(),
            port: NonZeroU16::new(address.port()),
        })
    }
}

impl<'de> Deserialize<'de> for Seed {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        String::deserialize(input)?
            .parse()
            .map_err(de::Error::custom)
    }
}

/// The checked options.
#[derive(Debug)]
pub(super) struct Settings {
    /// The address of this host that receives packets, with the port.
    pub(super) own: SocketAddrV4,
    /// The address to which every node listens.
    pub(super) group: SocketAddrV4,
    pub(super) cast: Cast,
    pub(super) secret: Option<SecretText>,
    pub(super) format: Format,
    pub(super) seeds: Vec<SocketAddrV4>,
}

/// How packets reach the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cast {
    Multi {
        /// Unspecified if the system chooses.
        interface: Ipv4Addr,
        ttl: u8,
    },
    Broad,
}

impl fmt::Display for Cast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Multi { .. } => "multicast",
            Self::Broad => "broadcast",
        })
    }
}

impl Config {
    pub(super) fn settings(self, path: &str, env: &Env) -> Result<Settings, ConfigError> {
        let cast = self.cast(path)?;
        let port = self.port.get();
        let secret = self.secret.as_ref();
        let secret = secret.map(|secret| secret.passphrase(env, path, "secret"));
        if self.format == Format::Authenticated && secret.is_none() {
            let what = "format = \"authenticated\" needs a secret, and there is none";
            let cure = "set secret to { env = \"NAME\" } or { file = \"/path\" }";
            return Err(ConfigError::new(path, Some("format"), what, cure));
        }
        let seeds = self.seeds.iter();
        let seeds = seeds.map(|seed| (seed.ip, seed.port.map_or(port, NonZeroU16::get)));
        Ok(Settings {
            own: SocketAddrV4::new(self.if_addr, port),
            group: SocketAddrV4::new(self.multicast_addr, port),
            cast,
            secret: secret.transpose()?,
            format: self.format,
            seeds: seeds
                .map(|(ip, port)| SocketAddrV4::new(ip, port))
                .collect(),
        })
    }

    /// The addresses that show in which network the nodes are. Our own come first.
    pub(super) fn network(&self) -> Vec<IpAddr> {
        let own = self.multicast_if.into_iter().chain([self.if_addr]);
        let seeds = self.seeds.iter().map(|seed| seed.ip);
        let seeds = seeds.filter(|ip| !ip.is_loopback());
        let all = own.chain(seeds).chain([self.multicast_addr]);
        all.filter(|ip| !ip.is_unspecified() && !ip.is_multicast() && !ip.is_broadcast())
            .map(IpAddr::V4)
            .collect()
    }

    fn cast(&self, path: &str) -> Result<Cast, ConfigError> {
        let refuse = |what: &str, cure: &str| {
            let what = format!("multicast_addr = \"{}\" is {what}", self.multicast_addr);
            Err(ConfigError::new(path, Some("multicast_addr"), what, cure))
        };
        match (self.broadcast_only, self.multicast_addr.is_multicast()) {
            (true, false) => Ok(Cast::Broad),
            (false, true) => Ok(Cast::Multi {
                interface: self.multicast_if.unwrap_or(self.if_addr),
                ttl: self.multicast_ttl,
            }),
            (true, true) => refuse(
                "a multicast address, and broadcast_only needs a broadcast address",
                "set it to \"255.255.255.255\", or to the broadcast address of the network",
            ),
            (false, false) => refuse(
                "not a multicast address",
                "write one between 224.0.0.0 and 239.255.255.255, or set broadcast_only = true",
            ),
        }
    }
}

/// Recognises an address that was copied as a tuple of Elixir, `"{233, 252, 1, 32}"`, or became a
/// list.
pub(super) fn refuse_tuples(path: &str, table: &Table) -> Result<(), ConfigError> {
    for (key, value) in table {
        let Some(address) = tuple(value) else {
            continue;
        };
        let what = format!("{key} is written as a tuple of Elixir");
        return Err(ConfigError::new(
            path,
            Some(key),
            what,
            format!("write {key} = \"{address}\""),
        ));
    }
    Ok(())
}

fn tuple(value: &Value) -> Option<Ipv4Addr> {
    let parts: Vec<u8> = match value {
        Value::String(text) => {
            let inner = text.trim().strip_prefix('{')?.strip_suffix('}')?;
            let parts = inner.split(',').map(|part| part.trim().parse());
            parts.collect::<Result<_, _>>().ok()?
        }
        Value::Array(parts) => {
            let parts = parts.iter().map(|part| part.as_integer()?.try_into().ok());
            parts.collect::<Option<_>>()?
        }
        _ => return None,
    };
    <[u8; 4]>::try_from(parts).ok().map(Ipv4Addr::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::options::Options as _;

    fn settings(text: &str) -> Result<Settings, String> {
        let table: Table = text.parse().unwrap();
        let path = "topologies.web";
        refuse_tuples(path, &table)
            .and_then(|()| Config::read(path, &table))
            .and_then(|config| config.settings(path, &Env::from_iter([("SECRET", " a b ")])))
            .map_err(|error| format!("{} · {}", error.what(), error.cure()))
    }

    #[test]
    fn defaults_are_those_of_libcluster() {
        let settings = settings("").unwrap();
        assert_eq!(settings.own, "0.0.0.0:45892".parse().unwrap());
        assert_eq!(settings.group, "233.252.1.32:45892".parse().unwrap());
        let interface = Ipv4Addr::UNSPECIFIED;
        assert_eq!(settings.cast, Cast::Multi { interface, ttl: 1 });
        assert_eq!(settings.format, Format::Libcluster);
        assert!(settings.secret.is_none());
    }

    #[test]
    fn interface_follows_if_addr_and_seeds_have_the_common_port() {
        let found = settings(
            "if_addr = '10.0.0.5'\nport = 7000\nseeds = ['10.0.0.6', '10.0.0.7:45892']\n\
             secret = { env = 'SECRET' }",
        );
        let found = found.unwrap();
        let interface = Ipv4Addr::new(10, 0, 0, 5);
        assert_eq!(found.cast, Cast::Multi { interface, ttl: 1 });
        let seeds: Vec<_> = found.seeds.iter().map(ToString::to_string).collect();
        assert_eq!(seeds, ["10.0.0.6:7000", "10.0.0.7:45892"]);
        assert_eq!(found.secret.unwrap().expose(), " a b ");
    }

    #[test]
    fn mistakes_say_how_to_write_it() {
        for (text, expected) in [
            (
                "multicast_addr = '{233, 252, 1, 32}'",
                "multicast_addr is written as a tuple of Elixir · write multicast_addr = \"233.252.1.32\"",
            ),
            (
                "if_addr = [0, 0, 0, 0]",
                "if_addr is written as a tuple of Elixir · write if_addr = \"0.0.0.0\"",
            ),
            (
                "multicast_addr = '10.0.0.255'",
                "multicast_addr = \"10.0.0.255\" is not a multicast address · write one between 224.0.0.0 and \
                 239.255.255.255, or set broadcast_only = true",
            ),
            (
                "broadcast_only = true",
                "multicast_addr = \"233.252.1.32\" is a multicast address, and broadcast_only needs a broadcast \
                 address · set it to \"255.255.255.255\", or to the broadcast address of the network",
            ),
            (
                "format = 'authenticated'",
                "format = \"authenticated\" needs a secret, and there is none · set secret to { env = \"NAME\" } or \
                 { file = \"/path\" }",
            ),
            ("secret = ''", "secret is empty · set it, or remove the key"),
            (
                "port = 0",
                "port = 0 is not allowed · expected a number from 1 to 65535",
            ),
            (
                "seeds = ['fdaa::1']",
                "seeds = [\"fdaa::1\"] is not allowed · expected a list of IPv4 addresses, [\"10.0.0.5\", …]",
            ),
        ] {
            assert_eq!(settings(text).unwrap_err(), expected, "{text}");
        }
    }
}
