//! Where the singletons run, by the `global` names of the local node.

use std::time::Duration;

use tokio::time::Instant;
use trunkline_cluster::Sampler;
use trunkline_cluster::eval::Route;

use super::{CALL_LIMIT, Member};
use crate::health::global_names::{Table, read};

/// Up to 1,000 names are read in each round, and the most that a table can have every 20 s.
const PAUSE_PER_NAME: Duration = Duration::from_millis(2);

/// At most this many singletons of one node are named.
const MAX_NAMED: usize = 20;

/// The latest reading, and its time.
#[derive(Default)]
pub(super) struct Singletons(Option<(Table, Instant)>);

impl Singletons {
    pub(super) async fn read(&mut self, sampler: &Sampler) {
        let is_fresh =
            |(table, at): &(Table, Instant)| at.elapsed() < PAUSE_PER_NAME * table.len() as u32;
        if !self.0.as_ref().is_some_and(is_fresh) {
            let read = async |route: Route<'_>| read(route).await.ok()?.ok();
            let table = sampler.with_route(&[], CALL_LIMIT, read).await.flatten();
            self.0 = table.map(|table| (table, Instant::now()));
        }
    }

    pub(super) fn add_to(&self, members: &mut [Member]) {
        let Some((table, _)) = &self.0 else {
            return;
        };
        let is_rust = |node: &str| {
            members
                .iter()
                .any(|member| member.rust && member.node == node)
        };
        let mut nodes = table.singletons(is_rust);
        for member in members {
            member.singletons = nodes.remove(member.node.as_str()).unwrap_or_default();
            if member.singletons.len() > MAX_NAMED {
                let more = member.singletons.split_off(MAX_NAMED).len();
                member.singletons.push(format!("{more} more"));
            }
        }
    }
}
