//! A Droplet as the API shows it.

use serde::{Deserialize, Serialize};

use crate::kit::nulls::nullable;

/// The `status` of a running Droplet.
pub(super) const ACTIVE: &str = "active";

/// The `status` of one that is switched off.
pub(super) const OFF: &str = "off";

/// Our own `status` for one that no longer exists. Every agent skips a status that it doesn't know.
const DELETED: &str = "deleted";

/// The used fields of a Droplet. Agents also share them in this form.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Droplet {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) status: String,
    pub(super) networks: Networks,
    pub(super) region: Region,
    /// Also empty if the token lacks the scope `tag:read`.
    #[serde(default, deserialize_with = "nullable")]
    pub(super) tags: Vec<String>,
    /// Also `None` or empty if the token lacks the scope `vpc:read`.
    pub(super) vpc_uuid: Option<String>,
    pub(super) size_slug: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Region {
    pub(super) slug: String,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Networks {
    #[serde(default, deserialize_with = "nullable")]
    pub(super) v4: Vec<Network>,
    #[serde(default, deserialize_with = "nullable")]
    pub(super) v6: Vec<Network>,
}

/// An address: `type` is `public` or `private`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Network {
    pub(super) ip_address: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
}

/// Why a Droplet no longer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Off,
    Deleted,
}

impl Droplet {
    /// The entry that stands for a stopped Droplet in a list that lacks it.
    pub(super) fn stopped(id: u64, stop: Stop) -> Self {
        let status = match stop {
            Stop::Off => OFF,
            Stop::Deleted => DELETED,
        };
        Self {
            id,
            status: status.into(),
            ..Self::default()
        }
    }

    pub(super) fn stop(&self) -> Option<Stop> {
        match self.status.as_str() {
            OFF => Some(Stop::Off),
            DELETED => Some(Stop::Deleted),
            _ => None,
        }
    }
}
