//! Following the changes of groups.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};

use futures_util::{Stream, StreamExt};
use trunkline_etf::{Pid, Term};

use super::groups::{GROUP_BYTES, MEMBER_BYTES};
use crate::lock::lock;
use crate::wakers::Wakers;

const MAX_BYTES: usize = if cfg!(test) { 1 << 16 } else { 512 << 20 };

/// A change of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// Processes joined, or their node connected.
    #[non_exhaustive]
    Join {
        /// The group.
        group: Term,
        /// The new members.
        pids: Vec<Pid>,
    },
    /// Processes left or ended, or their node disconnected.
    #[non_exhaustive]
    Leave {
        /// The group.
        group: Term,
        /// The former members.
        pids: Vec<Pid>,
    },
}

impl Event {
    /// The group that changed.
    pub const fn group(&self) -> &Term {
        let (Self::Join { group, .. } | Self::Leave { group, .. }) = self;
        group
    }

    /// The processes that joined or left.
    pub fn pids(&self) -> &[Pid] {
        let (Self::Join { pids, .. } | Self::Leave { pids, .. }) = self;
        pids
    }

    fn bytes(&self) -> usize {
        GROUP_BYTES + self.group().encoded_len() + self.pids().len() * MEMBER_BYTES
    }
}

/// The changes of a group or a scope, in order, as a [`Stream`]. Drop it to stop monitoring.
#[derive(Debug)]
pub struct Monitor(Arc<Mutex<Queue>>);

#[derive(Debug, Default)]
struct Queue {
    events: VecDeque<Event>,
    bytes: usize,
    waker: Option<Waker>,
    open: bool,
}

impl Monitor {
    pub(super) fn closed() -> Self {
        Self(Arc::default())
    }

    /// The next change. Cancel safe.
    ///
    /// `None`: the scope has stopped, or about a million events (512 MiB) were left unread. A new
    /// monitor starts from the current members.
    pub async fn next(&mut self) -> Option<Event> {
        StreamExt::next(self).await
    }
}

impl Stream for Monitor {
    type Item = Event;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        let mut queue = lock(&self.0);
        let event = queue.events.pop_front();
        if event.is_none() && queue.open {
            queue.waker = Some(cx.waker().clone());
            return Poll::Pending;
        }
        queue.bytes -= event.as_ref().map_or(0, Event::bytes);
        Poll::Ready(event)
    }
}

/// The monitors of a scope, each with its group. `None` stands for all groups.
#[derive(Default)]
pub(super) struct Monitors(Vec<(Option<Term>, Weak<Mutex<Queue>>)>);

impl Monitors {
    pub(super) fn add(&mut self, group: Option<Term>) -> Monitor {
        let monitor = Monitor::closed();
        lock(&monitor.0).open = true;
        self.0.retain(|(_, queue)| queue.strong_count() > 0);
        self.0.push((group, Arc::downgrade(&monitor.0)));
        monitor
    }

    pub(super) fn notify(&self, event: &Event, wakers: &mut Wakers) {
        let wanted = self
            .0
            .iter()
            .filter(|(group, _)| group.as_ref().is_none_or(|it| it == event.group()));
        for queue in wanted.filter_map(|(_, queue)| queue.upgrade()) {
            let mut queue = lock(&queue);
            queue.open &= queue.bytes < MAX_BYTES;
            if queue.open {
                queue.bytes += event.bytes();
                queue.events.push_back(event.clone());
                wakers.add(queue.waker.take());
            }
        }
    }

    pub(super) fn close(&mut self, wakers: &mut Wakers) {
        for queue in self.0.drain(..).filter_map(|(_, queue)| queue.upgrade()) {
            let mut queue = lock(&queue);
            queue.open = false;
            wakers.add(queue.waker.take());
        }
    }
}
