//! An authoritative name server whose zones change and fail on command.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Context, Result};

use super::knot::{Knot, State, Zone};
use super::{PORT, Record};
use crate::netns::Host;

/// The daemon whose answers [`NameServer::alternate`] mixes in.
const OTHER_PORT: u16 = 5353;

/// Knot on port 53 of all addresses of a host, over UDP and TCP. Every change is in effect when its
/// call returns.
#[derive(Debug)]
pub struct NameServer {
    host: Host,
    ttl: u32,
    zones: Vec<Zone>,
    knot: Knot,
    other: Option<Knot>,
}

impl NameServer {
    /// Starts a server without zones. A [`Recursor`](super::Recursor) caches its records and
    /// negative answers for `ttl` seconds.
    pub fn start(host: &Host, ttl: u32) -> Result<Self> {
        let mut knot = Knot::new(host, PORT, ttl)?;
        knot.start(&[])?;
        Ok(Self {
            host: host.clone(),
            ttl,
            zones: Vec::new(),
            knot,
            other: None,
        })
    }

    /// The host that it is on.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Replaces the records of the zone `origin` (without the final dot), and ends any fault of
    /// that zone.
    pub fn serve(&mut self, origin: &str, records: Vec<Record>) -> Result<()> {
        self.set(origin, Some(records), State::Served)
    }

    /// Changes the records of a zone; a new zone begins without any.
    pub fn edit(&mut self, origin: &str, change: impl FnOnce(&mut Vec<Record>)) -> Result<()> {
        let mut records = self.records(origin).to_vec();
        change(&mut records);
        self.serve(origin, records)
    }

    /// The records of a zone, also while it is failing.
    pub fn records(&self, origin: &str) -> &[Record] {
        let zone = self.zones.iter().find(|zone| zone.origin == origin);
        zone.map_or(&[], |zone| &zone.records)
    }

    /// From now on queries for the zone get SERVFAIL, as when a secondary server has lost its
    /// primary for too long.
    pub fn fail(&mut self, origin: &str) -> Result<()> {
        self.set(origin, None, State::Expired)
    }

    /// From now on queries for the zone get REFUSED, as from a server that doesn't have the zone.
    pub fn refuse(&mut self, origin: &str) -> Result<()> {
        self.set(origin, None, State::Refused)
    }

    /// The zone is served again, with the records that it had.
    pub fn repair(&mut self, origin: &str) -> Result<()> {
        self.set(origin, None, State::Served)
    }

    /// Stops the daemon. Clients then get "connection refused".
    pub fn stop(&mut self) {
        self.knot.stop();
    }

    /// Starts the daemon again, with the zones in their current state.
    pub fn start_again(&mut self) -> Result<()> {
        self.knot.start(&self.zones)
    }

    /// From now on all queries are dropped.
    pub fn silence(&self) -> Result<()> {
        silence(&self.host)
    }

    /// Ends [`NameServer::silence`], and every other rule of the host's firewall.
    pub fn hear(&self) -> Result<()> {
        self.host.open_firewall()
    }

    /// From now on every second UDP query from one of `clients` for `name` and `kind` (such as
    /// `AAAA`) is answered from `records` instead of the zone. The first is answered from the zone.
    /// Each client and kind is counted separately.
    pub fn alternate(
        &mut self,
        origin: &str,
        (name, kinds): (&str, &[Kind]),
        records: Vec<Record>,
        clients: &[IpAddr],
    ) -> Result<()> {
        let zone = Zone {
            origin: origin.to_owned(),
            records,
            state: State::Served,
        };
        if self.other.is_none() {
            self.other = Some(Knot::new(&self.host, OTHER_PORT, self.ttl)?);
        }
        let other = self.other.as_mut().context("made above")?;
        if other.is_running() {
            other.publish(&[zone])?;
        } else {
            other.start(&[zone])?;
        }
        self.steady()?;
        let mut script = String::from(
            "add table inet alternate\n\
             add chain inet alternate input { type nat hook prerouting priority -100; }\n",
        );
        for client in clients {
            for kind in kinds {
                script.push_str(&rule(*client, name, *kind));
            }
        }
        self.host.nft(&script)
    }

    /// Ends [`NameServer::alternate`].
    pub fn steady(&mut self) -> Result<()> {
        self.host
            .nft("add table inet alternate\ndelete table inet alternate\n")
    }

    /// The next answer to `client` for the A records of `name` becomes a SERVFAIL.
    pub fn fail_once(&self, client: Ipv4Addr, name: &str) -> Result<()> {
        // The header's fourth byte has the code. A checksum of 0 is not checked (RFC 768).
        self.once(client, name, "@th,88,8 set 2 udp checksum set 0")
    }

    /// The same answer is lost.
    pub fn lose_once(&self, client: Ipv4Addr, name: &str) -> Result<()> {
        self.once(client, name, "drop")
    }

    fn once(&self, client: Ipv4Addr, name: &str, action: &str) -> Result<()> {
        let question = question(name, Kind::A);
        self.host.nft(&format!(
            "add table ip once\n\
             add chain ip once output {{ type filter hook output priority 0; }}\n\
             add rule ip once output ip daddr {client} udp sport {PORT} {question} \
             limit rate 1/week burst 1 packets {action}\n"
        ))
    }

    /// What the daemon wrote, for a failed test.
    pub fn log(&self) -> String {
        self.knot.log()
    }

    fn set(&mut self, origin: &str, records: Option<Vec<Record>>, state: State) -> Result<()> {
        let index = self.zones.iter().position(|zone| zone.origin == origin);
        let index = index.unwrap_or_else(|| {
            self.zones.push(Zone {
                origin: origin.to_owned(),
                records: Vec::new(),
                state,
            });
            self.zones.len() - 1
        });
        let zone = &mut self.zones[index];
        zone.state = state;
        if let Some(records) = records {
            zone.records = records;
        }
        if self.knot.is_running() {
            self.knot.publish(&self.zones)?;
        }
        Ok(())
    }
}

/// The type of a query, for [`NameServer::alternate`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are the DNS's own")]
pub enum Kind {
    A,
    Aaaa,
    Srv,
    Txt,
}

impl Kind {
    /// RFC 1035, 3596, 2782.
    fn number(self) -> u16 {
        match self {
            Self::A => 1,
            Self::Aaaa => 28,
            Self::Srv => 33,
            Self::Txt => 16,
        }
    }
}

/// The match of `nft` for a question. It follows a UDP header of 8 bytes and a DNS header of 12. Its
/// name ends in a zero byte, followed by its type. A name is two bytes longer on the wire than as a
/// string.
fn question(name: &str, kind: Kind) -> String {
    let end = (8 + 12 + name.len() + 1) * 8;
    format!("@th,{end},24 {}", kind.number())
}

/// Redirects every second matching query of this client to the other daemon.
fn rule(client: IpAddr, name: &str, kind: Kind) -> String {
    let family = if client.is_ipv4() { "ip" } else { "ip6" };
    let question = question(name, kind);
    format!(
        "add rule inet alternate input {family} saddr {client} udp dport {PORT} {question} \
         redirect to :numgen inc mod 2 map {{ 0 : {PORT}, 1 : {OTHER_PORT} }}\n"
    )
}

/// Drops DNS packets over UDP and TCP, except those from the host itself.
pub(super) fn silence(host: &Host) -> Result<()> {
    let rules = ["udp", "tcp"].map(|it| format!("iif != lo {it} dport {PORT} drop"));
    host.firewall(&rules.each_ref().map(String::as_str))
}
