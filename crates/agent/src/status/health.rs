//! The key `health` of the status.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use trunkline_cluster::health::Links;

/// What the agent knows beyond who is connected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The alarms that are raised now.
    pub alarms: Vec<ActiveAlarm>,
    /// How long the node has left a request of the agent unanswered, in milliseconds. Null below 2
    /// s.
    pub silent_ms: Option<u64>,
    /// Whether the agent was attached to the node, and that no longer runs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub node_ended: bool,
    /// The node's links at the latest reading. Empty while the node is silent or the agent isn't
    /// attached.
    pub links: Links,
    /// Peers that are on their way out as planned, or have gone that way and aren't back. The local
    /// node is among them when it stops or has stopped.
    pub draining: BTreeSet<String>,
    /// The last loss of the link to each peer.
    pub last_losses: BTreeMap<String, Loss>,
    /// When the certificates end. Null without TLS.
    pub certificates: Option<CertificateEnds>,
    /// Which node has which cookie. Null unless the agent has two different cookies.
    pub cookies: Option<CookieChange>,
    /// The warning that the node has another cookie than `RELEASE_COOKIE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unused_cookie: Option<String>,
    /// The listed hosts on which `learn` finds no node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOutHost>,
    /// The listed hosts whose EPMD has not answered `learn` yet. They may still be starting.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited_hosts: BTreeSet<String>,
}

/// A listed host that has been without a node for longer than a restart takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftOutHost {
    /// The source that lists it.
    pub source: String,
    /// Its address or name.
    pub host: String,
    /// What was seen there.
    pub text: String,
    /// What to do if it should have a node.
    pub cure: String,
    /// Whether it answers nothing. A refusal is an answer.
    pub silent: bool,
}

/// The nodes by the cookie that each has as its own, while `[node] cookie` is `[new, old]`. The
/// local node is among them. A command makes the fingerprints, from
/// [`LocalAgent::cookies`](crate::socket::LocalAgent::cookies).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CookieChange {
    /// The nodes that have the new cookie.
    pub new: BTreeSet<String>,
    /// The nodes that have the old cookie.
    pub old: BTreeSet<String>,
    /// Listed peers that aren't connected, and members that don't tell or have a third cookie.
    pub unknown: BTreeSet<String>,
    /// The variable or file of the old cookie.
    pub old_source: String,
    /// Whether all nodes have the new cookie: every source has answered, they list a node, and
    /// `old` and `unknown` are empty.
    pub old_can_go: bool,
}

/// The earliest ends in the chains of certificates, in seconds since 1970. Null is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateEnds {
    /// The earliest end among the node's certificates and those in the agent's files.
    pub own_end_s: Option<u64>,
    /// The earliest end among the certificates of all peers.
    pub peers_end_s: Option<u64>,
    /// The nodes that have not told.
    pub unknown: BTreeSet<String>,
}

/// Something that needs a person.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveAlarm {
    /// The kind of alarm, such as `node_silent`. `docs/guides/alarms.md` lists them.
    pub code: String,
    /// The peer that it is about, if any.
    pub peer: Option<String>,
    /// One sentence.
    pub text: String,
    /// What to do about it.
    pub cure: String,
    /// How long the cause has lasted, in milliseconds.
    pub lasted_ms: u64,
}

/// The end of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// How long ago, in milliseconds.
    pub ago_ms: u64,
    /// OTP's `nodedown_reason`.
    pub reason: String,
    /// Whether the peer or this node left, drained or stopped on purpose.
    pub planned: bool,
}
