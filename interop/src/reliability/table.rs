//! The full tables of `interop/RESULTS.md`: which faults and players each one has.

use super::application_faults::APPLICATION;
use super::cold_starts::COLD_STARTS;
use super::days::DAYS;
use super::faults::{FAULTS, Fault, all_faults};
use super::joins::JOINS;
use super::outages::OUTAGES;
use super::setup::Player;

/// The faults that show what `joins = "tested"` gains and costs.
const TESTED: &[&str] = &[
    "arrival",
    "start-with-broken-path",
    "member-without-new-connections",
    "two-newcomers",
    "two-newcomers-with-mnesia",
    "two-broken-paths",
];

/// One fault of each kind. Without `global`'s cuts the other faults of paths cost what
/// `broken-path` costs.
const PARTIAL_MESH: &[&str] = &["broken-path", "halves", "frozen-host", "restart-of-all"];

/// One table of the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    /// [`APPLICATION`].
    Application,
    /// [`DAYS`].
    Days,
    /// [`JOINS`].
    Joins,
    /// [`OUTAGES`].
    Outages,
    /// [`FAULTS`] with OTP's defaults.
    Fleet,
    /// Faults of the other tables, with `joins = "tested"` beside the default.
    Tested,
    /// Some of [`FAULTS`] with `connect_all false`.
    PartialMesh,
    /// [`COLD_STARTS`].
    ColdStarts,
}

impl Table {
    /// Every table, in the order of the page.
    pub const ALL: [Self; 8] = [
        Self::Application,
        Self::Days,
        Self::Joins,
        Self::Outages,
        Self::Fleet,
        Self::Tested,
        Self::PartialMesh,
        Self::ColdStarts,
    ];

    /// Its name on the command line and in the page's markers.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Application => "application",
            Self::Days => "days",
            Self::Joins => "joins",
            Self::Outages => "outages",
            Self::Fleet => "fleet",
            Self::Tested => "tested",
            Self::PartialMesh => "partial-mesh",
            Self::ColdStarts => "cold-starts",
        }
    }

    /// The faults that it has a row for.
    pub fn faults(self) -> Vec<&'static Fault> {
        let named = |names: &[&str]| {
            let faults = all_faults().filter(|fault| names.contains(&fault.name));
            faults.collect()
        };
        match self {
            Self::Application => APPLICATION.iter().collect(),
            Self::Days => DAYS.iter().collect(),
            Self::Joins => JOINS.iter().collect(),
            Self::Outages => OUTAGES.iter().collect(),
            Self::Fleet => FAULTS.iter().collect(),
            Self::Tested => named(TESTED),
            Self::PartialMesh => named(PARTIAL_MESH),
            Self::ColdStarts => COLD_STARTS.iter().collect(),
        }
    }

    /// The players of its columns. The default agents are the first, and the libraries the last.
    pub const fn players(self) -> &'static [Player] {
        match self {
            Self::Application => &[
                Player::Agents,
                Player::DeadAfter,
                Player::Libcluster,
                Player::DnsCluster,
            ],
            Self::Tested => &[Player::Agents, Player::Tested],
            _ => &[Player::Agents, Player::Libcluster, Player::DnsCluster],
        }
    }

    /// The title of a player's column.
    pub(super) const fn title(self, player: Player) -> &'static str {
        match (self, player) {
            (Self::Application, Player::Agents) => "package",
            (_, Player::DeadAfter) => "with `dead_after = \"10s\"`",
            _ => player.name(),
        }
    }

    /// Whether it says what happens in each fault. The others repeat faults of earlier tables.
    pub(super) const fn describes(self) -> bool {
        !matches!(self, Self::Tested | Self::PartialMesh)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_chosen_fault_exists_once() {
        assert_eq!(Table::Tested.faults().len(), TESTED.len());
        assert_eq!(Table::PartialMesh.faults().len(), PARTIAL_MESH.len());
    }
}
