//! The changes after a list, as a series of short watches.
//!
//! A watch without events looks like a stalled connection, and bookmarks come once a minute at
//! best. So each watch has a short `timeoutSeconds`. Its punctual end proves that the connection
//! works and that no event is missing. The next one goes on from the last version, on the same
//! connection and without a list ("Efficient detection of changes" in "Kubernetes API Concepts").

use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use tokio::time::Instant;

use super::server::{Question, Server};
use super::view::{Change, View};
use crate::DiscoverError;
use crate::http::Lines;

/// The seconds that a watch lasts. With [`OVERTIME`] a silent connection is replaced within a
/// minute.
const LASTS: Range<u64> = 30..40;
/// How much longer than promised a watch may last.
const OVERTIME: Duration = Duration::from_secs(10);
/// After a list or a change this many watches last only one `polling_interval`. By default the
/// engine needs three answers without a node before it acts.
const CONFIRMATIONS: u8 = 2;

/// The watches for one question.
pub(super) struct Watch<'a> {
    server: &'a Server,
    question: &'a Question,
    interval: Duration,
    /// How many short watches are still due.
    confirmations: u8,
    /// The open watch.
    lines: Option<Lines>,
    /// An end before this time is not the time-out: the server stops, or a proxy interferes.
    earliest_end: Instant,
}

/// What a watch tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum News {
    Changed,
    /// It has ended in time, so the view is current. [`Watch::open`] begins the next one.
    Ended,
    /// It was cut, is silent, or can't go on. The next list shows how the server is.
    Lost,
}

impl<'a> Watch<'a> {
    pub(super) fn new(server: &'a Server, question: &'a Question, interval: Duration) -> Self {
        Self {
            server,
            question,
            interval,
            confirmations: CONFIRMATIONS,
            lines: None,
            earliest_end: Instant::now(),
        }
    }

    /// Asks for the changes that `view` lacks.
    pub(super) async fn open(&mut self, view: &View) -> Result<(), DiscoverError> {
        let mut seconds = rand::rng().random_range(LASTS);
        if self.confirmations > 0 {
            self.confirmations -= 1;
            seconds = self.interval.as_secs().clamp(1, seconds);
        }
        let lasts = Duration::from_secs(seconds);
        self.earliest_end = Instant::now() + lasts / 2;
        let question = self.question;
        let longest = lasts + OVERTIME;
        let lines = self.server.watch(question, &view.version, lasts, longest);
        self.lines = Some(lines.await?);
        Ok(())
    }

    /// Applies events to `view` until there is news. Cancelling this future loses nothing.
    pub(super) async fn next(&mut self, view: &mut View) -> News {
        while let Some(lines) = &mut self.lines {
            match lines.next().await {
                Ok(Some(line)) => match view.apply(&line) {
                    Change::Nothing => {}
                    Change::Changed => {
                        self.confirmations = CONFIRMATIONS;
                        return News::Changed;
                    }
                    Change::Lost => break,
                },
                Ok(None) if Instant::now() >= self.earliest_end => {
                    self.lines = None;
                    return News::Ended;
                }
                Ok(None) | Err(_) => break,
            }
        }
        News::Lost
    }
}
