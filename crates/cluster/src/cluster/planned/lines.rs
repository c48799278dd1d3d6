//! Logs the ends and returns of links. The warning for a closed link waits for a late notice. The
//! engine and the subscribers get each event at once.

use tokio::time::Instant;
use trunkline_proto::NodeName;
use trunkline_reconcile::Event;

use super::Plans;
use super::ends::{LATE, is_closed};
use crate::cluster::event::ClusterEvent;

/// The lines that wait, oldest first.
#[derive(Default)]
pub(crate) struct LinkLines(Vec<Line>);

struct Line {
    peer: NodeName,
    event: ClusterEvent,
    due: Instant,
}

impl LinkLines {
    /// Takes the event if it is the end or the start of a link. [`log`](Self::log) writes its line.
    pub(crate) fn take(&mut self, event: &ClusterEvent) -> bool {
        let (peer, waits) = match event {
            ClusterEvent::Engine(Event::Lost { peer, why }) => (peer, is_closed(why)),
            ClusterEvent::Engine(Event::Connected { peer }) => (peer, false),
            _ => return false,
        };
        let now = Instant::now();
        self.0.push(Line {
            peer: peer.clone(),
            event: event.clone(),
            due: if waits { now + LATE } else { now },
        });
        true
    }

    /// When the first line has waited long enough.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.0.first().map(|line| line.due)
    }

    /// Writes the lines that are due or explained. Those about one peer keep their order.
    pub(crate) fn log(&mut self, plans: &Plans) {
        let now = Instant::now();
        for line in std::mem::take(&mut self.0) {
            let is_behind = self.0.iter().any(|it| it.peer == line.peer);
            let cause = plans.cause_of_end(&line.peer);
            match cause.filter(|_| line.event.is_warning()) {
                _ if is_behind => self.0.push(line),
                Some(cause) => tracing::info!("{} · planned: {cause}", line.event),
                None if line.due <= now => line.event.log(&line.event),
                None => self.0.push(line),
            }
        }
    }
}

impl Drop for LinkLines {
    fn drop(&mut self) {
        self.0.iter().for_each(|line| line.event.log(&line.event));
    }
}
