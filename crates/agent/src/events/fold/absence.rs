//! The time from the loss of a node's links to its return.

use super::losses::Loss;
use super::{All, Draft, SKEW, Seen, words};
use crate::events::record::Kind;

/// An agent records the end of its node within this time of the peers' `nodedown`.
pub(super) const SAME_END: u64 = 5000;
/// A loss explains later records for at most this time.
pub(super) const AFTERMATH: u64 = 600_000;
/// What a return causes is recorded within this time.
const RETURN: u64 = 10_000;

pub(super) struct Absence<'a> {
    node: &'a str,
    /// When the first of its links was back.
    back: Option<u64>,
    /// The end of the time that it explains.
    pub(super) until: u64,
    /// The records of the node's own agent in that time.
    pub(super) own: Vec<Seen<'a>>,
    pub(super) is_restarted: bool,
}

impl<'a> Absence<'a> {
    /// The absence that began `at` with these losses of `node`.
    pub(super) fn of(node: &'a str, at: u64, losses: &[Loss<'a>], all: All<'a>) -> Self {
        let back = losses.iter().filter_map(Loss::back).min();
        let until = back.unwrap_or(u64::MAX).min(at + AFTERMATH);
        let near = all.during(at.saturating_sub(SAME_END)..=until + RETURN);
        let own: Vec<_> = near.filter(|seen| seen.node == node).collect();
        let is_restart = |seen: &Seen<'_>| {
            seen.is(Kind::Restarted) && (at..=until + SAME_END).contains(&seen.at)
        };
        Self {
            node,
            back,
            until,
            is_restarted: own.iter().any(is_restart),
            own,
        }
    }

    /// Says whether the node is back, and adds the records of its end and its return.
    pub(super) fn conclude(self, draft: &mut Draft<'a>) {
        let at = draft.at;
        let back = self.back;
        match back.map(|back| words::time(back.saturating_sub(at))) {
            Some(time) if self.is_restarted => {
                draft.text += &format!("; restarted, and back after {time}");
            }
            Some(time) => draft.text += &format!("; back after {time}"),
            None if self.is_restarted => draft.text += "; restarted, and not back",
            None if draft.warning => draft.text += "; not back",
            None => {}
        }
        (draft.subject, draft.whole_at) = (Some(self.node), back);
        let follows = |seen: &&Seen<'_>| match seen.record.event {
            Kind::Detached | Kind::Crashed | Kind::AgentStopped => seen.at <= self.until,
            // After a restart within `SKEW`, the node's own records of its links are not paired
            // with the losses.
            Kind::LinkUp => back.is_some_and(|back| (at..=back + SKEW).contains(&seen.at)),
            Kind::Log => !seen.record.warning && seen.at > at,
            Kind::AgentStarted | Kind::Attached | Kind::Restarted => seen.at > at,
            _ => false,
        };
        draft.explained.extend(self.own.iter().filter(follows));
    }
}
