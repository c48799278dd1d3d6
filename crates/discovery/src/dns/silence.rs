//! Remembers which name servers don't answer, and warns of one that is down.
//!
//! All resolvers of the process share this. A server that answers any of them is not down, and one
//! that is down gets one warning.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::message::Question;
use super::verdict::Shown;

/// A missed answer is forgotten after this time, because the server may be back.
const MISS_COUNTS: Duration = Duration::from_secs(60);
/// For this time an answer to one question shows that a server only drops the others.
const ANSWER_COUNTS: Duration = Duration::from_secs(300);

/// The keys come from the configuration, so there are few.
static SERVERS: Mutex<BTreeMap<SocketAddr, Record>> = Mutex::new(BTreeMap::new());

/// What is known of one server.
#[derive(Debug, Default)]
struct Record {
    /// The last question that it answered, with any response code, and when.
    answered: Option<(Question, Instant)>,
    /// The longest wait for it that was in vain since then, and when the last such wait ended.
    missed: Option<(Duration, Instant)>,
    /// Whether the log has named it since then.
    is_named: bool,
}

impl Record {
    fn longest_miss(&self) -> Option<Duration> {
        let (wait, at) = self.missed?;
        (at.elapsed() < MISS_COUNTS).then_some(wait)
    }
}

fn with<T>(server: SocketAddr, work: impl FnOnce(&mut Record) -> T) -> T {
    let mut servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
    work(servers.entry(server).or_default())
}

/// Notes an answer of `server`.
pub(super) fn answered(server: SocketAddr, question: &Question) {
    let new = Record {
        answered: Some((question.clone(), Instant::now())),
        ..Record::default()
    };
    if with(server, |record| std::mem::replace(record, new)).is_named {
        tracing::info!("the name server {} answers again", Shown(server));
    }
}

/// Notes that `server` has not answered a question since it was `sent`. That is ignored while the
/// server answers another question. If it is down, it soon misses that one too.
pub(super) fn missed(server: SocketAddr, question: &Question, sent: Instant) {
    with(server, |record| {
        let is_alive = |(last, at): &(Question, Instant)| {
            *at >= sent || last != question && at.elapsed() < ANSWER_COUNTS
        };
        if record.answered.as_ref().is_some_and(is_alive) {
            return;
        }
        let longest = record.longest_miss().unwrap_or_default();
        record.missed = Some((longest.max(sent.elapsed()), Instant::now()));
    });
}

/// Whether a wait of about this length for `server` has been in vain, with no answer since.
pub(super) fn has_missed(server: SocketAddr, wait: Duration) -> bool {
    // Each lookup computes its waits from the time that it has left, so no two are equal.
    with(server, |record| record.longest_miss()).is_some_and(|missed| missed >= wait / 4 * 3)
}

/// Whether `server` is silent, and the log has not named it yet.
pub(super) fn is_unreported(server: SocketAddr) -> bool {
    with(server, |it| it.longest_miss().is_some() && !it.is_named)
}

/// Warns of `server`, once until it answers again.
pub(super) fn report(server: SocketAddr) {
    let is_new =
        |it: &mut Record| it.missed.is_some() && !std::mem::replace(&mut it.is_named, true);
    if with(server, is_new) {
        tracing::warn!(
            "the name server {} does not answer, so the others are used · \
             repair it, or remove it from /etc/resolv.conf or nameservers",
            Shown(server)
        );
    }
}
