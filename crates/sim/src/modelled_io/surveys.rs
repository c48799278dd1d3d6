//! The surveys of `crates/cluster/src/joining/databases.rs`, which look for a database among the
//! linked peers, and the mark that tells other agents of it.

use std::time::Duration;

use trunkline_proto::{Instant, NodeName};
use trunkline_reconcile::healing::Database;
use trunkline_reconcile::healing::joiner::Input;

use super::programs::relay;
use super::{Done, JoinTask};
use crate::shared::Shared;

/// A survey asks at most this many peers.
const SURVEYED: usize = 8;

/// The seconds before each survey after the links have changed. The last one repeats.
const PAUSES: [u64; 6] = [1, 1, 2, 4, 8, 20];

#[derive(Clone, Debug, Default)]
pub(super) struct Surveys {
    /// The number of pauses since the links have changed.
    count: usize,
    /// The last peer that was asked.
    last: Option<NodeName>,
    /// When the next one begins, if one is needed.
    due: Option<Instant>,
}

impl JoinTask {
    /// Writes the mark and plans the next survey. Call it after each input.
    pub(super) fn follow_mnesia(&mut self, have_links_changed: bool, shared: &mut Shared) {
        match self.joiner.is_beside_mnesia() {
            true => shared.mnesia.marked.insert(self.node),
            false => shared.mnesia.marked.remove(&self.node),
        };

        if have_links_changed {
            self.surveys.count = 0;
        }
        if self.needs_survey() && (have_links_changed || self.surveys.due.is_none()) {
            self.plan_survey(shared);
        }
    }

    /// Asks the next peers, unless an earlier survey has replaced the one that was planned for `due`.
    pub(super) fn survey(&mut self, due: Instant, shared: &mut Shared) {
        if self.surveys.due.take_if(|it| *it == due).is_none() || !self.needs_survey() {
            return;
        }
        self.plan_survey(shared);

        let last = self.surveys.last.take();
        let links = self.joiner.links().iter();
        let (asked, rest): (Vec<_>, Vec<_>) = links.partition(|it| Some(*it) <= last.as_ref());
        for name in rest.into_iter().chain(asked).take(SURVEYED) {
            self.surveys.last = Some(name.clone());
            let route = [shared.names.of(self.node), name];
            if let Ok((peer, took)) = relay(self.node, route, Duration::ZERO, shared)
                && shared.mnesia.schema.contains(&peer)
            {
                let found = Box::new(Input::Database(name.clone(), Database::Mnesia));
                let took = took + shared.otp.round_trip(self.node, peer);
                self.wake(took, Done::Input(found), shared);
            }
        }
    }

    fn needs_survey(&self) -> bool {
        self.joiner.has_links() && !self.joiner.is_linked_to_mnesia()
    }

    fn plan_survey(&mut self, shared: &mut Shared) {
        let pause = Duration::from_secs(PAUSES[self.surveys.count.min(PAUSES.len() - 1)]);
        let due = shared.now + pause;
        self.surveys.count += 1;
        if self.surveys.due.is_none_or(|planned| due < planned) {
            self.surveys.due = Some(due);
            self.wake(pause, Done::Survey(due), shared);
        }
    }
}
