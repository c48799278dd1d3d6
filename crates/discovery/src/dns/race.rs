//! Asks the servers one question. A silent server keeps the next one waiting for 2 s, and is
//! still heard after that.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep_until};

use super::message::{Question, Reply};
use super::servers::SystemConfig;
use super::verdict::{Said, Verdict};
use super::{exchange, silence};
use crate::usage;

/// How long a server is asked alone. That covers one lost query, which is repeated after a second.
const HEAD_START: Duration = Duration::from_secs(2);
/// The time for one server's head start and the next one's answer.
pub(super) const TWO_TURNS: Duration = HEAD_START.saturating_add(Duration::from_millis(400));
/// A server that had less time to answer may only be slow. It gets this long before a warning.
const PROOF: Duration = Duration::from_secs(4);

/// Queries that may outlive their lookup. Each has a socket, and one poll can look up a thousand
/// hosts.
static LISTENERS: Semaphore = Semaphore::const_new(64);

/// One question on its way through the servers.
pub(super) struct Race<'a> {
    config: &'a SystemConfig,
    question: &'a Question,
    until: Instant,
    /// The number of queries that share the remaining time.
    left: u32,
    /// By index in the configuration, so that the same fault always has the same text.
    verdicts: BTreeMap<usize, Said>,
    /// Whether any server has an answer to the question, even one that doesn't count yet.
    is_answered: Arc<AtomicBool>,
}

/// A server whose answer has not come yet.
struct Pending {
    server: SocketAddr,
    sent: Instant,
    /// Whether it has timed out for an earlier question, so that no answer waits for it.
    is_down: bool,
}

impl<'a> Race<'a> {
    pub(super) fn new(config: &'a SystemConfig, question: &'a Question, until: Instant) -> Self {
        let count = u32::try_from(config.servers.len()).unwrap_or(u32::MAX);
        Self {
            config,
            question,
            until,
            left: count.saturating_mul(config.turns.rounds()),
            verdicts: BTreeMap::new(),
            is_answered: Arc::default(),
        }
    }

    /// The answer that counts, beginning with the server at index `first`. Further rounds ask only
    /// the servers that did not answer.
    pub(super) async fn run(mut self, first: usize) -> Result<(SocketAddr, Reply), Vec<Verdict>> {
        let servers = &self.config.servers;
        for _ in 0..self.config.turns.rounds() {
            let order = (first..servers.len()).chain(0..first);
            let is_silent = |index: &usize| {
                let said = self.verdicts.get(index);
                said.is_none_or(|said| *said == Said::Timeout)
            };
            let order: Vec<_> = order.filter(is_silent).collect();
            let skipped = u32::try_from(servers.len() - order.len()).unwrap_or(u32::MAX);
            self.left = self.left.saturating_sub(skipped);

            match self.round(&order).await {
                Some((turn, Ok(reply))) => return Ok((servers[order[turn]], reply)),
                Some((turn, Err(_))) => {
                    // Whether later servers were asked depends on timing, and the text must not.
                    self.verdicts
                        .retain(|index, _| !order[turn + 1..].contains(index));
                    break;
                }
                None => {}
            }
        }

        let verdict = |(index, said): (usize, Said)| Verdict {
            server: servers[index],
            said,
        };
        Err(self.verdicts.into_iter().map(verdict).collect())
    }

    /// The answer that counts and its place in `order`. `None` if all servers fail.
    ///
    /// Records count at once. NXDOMAIN and an empty answer wait until all earlier servers have
    /// failed, because a later server is often a public one that doesn't know the zone.
    async fn round(&mut self, order: &[usize]) -> Option<(usize, Result<Reply, Said>)> {
        let mut unasked = order.iter().copied().enumerate().peekable();
        let mut answers = FuturesUnordered::new();
        let mut pending = BTreeMap::<usize, Pending>::new();
        let mut absences = BTreeMap::new();
        let mut next_at = Instant::now();

        loop {
            if let Some((turn, _)) = absences.first_key_value()
                && pending.range(..*turn).all(|(_, earlier)| earlier.is_down)
            {
                return absences.pop_first();
            }

            let may_ask = absences.is_empty() && unasked.peek().is_some();
            tokio::select! {
                biased;
                Some((turn, answer)) = answers.next() => {
                    let answer: Result<Reply, Said> = answer;
                    pending.remove(&turn);
                    if let Err(said) = &answer {
                        self.verdicts.insert(order[turn], said.clone());
                    }
                    match &answer {
                        Ok(Reply::Records(found)) if found.data.is_empty() => {}
                        Err(Said::NoSuchName) => {}
                        Ok(_) => return Some((turn, answer)),
                        // A later server keeps the rest of its head start.
                        Err(_) if pending.range(turn..).next().is_some() => continue,
                        Err(_) => {
                            next_at = Instant::now();
                            continue;
                        }
                    }
                    absences.insert(turn, answer);
                }
                () = reached(next_at), if may_ask => {
                    for late in pending.values().filter(|it| it.sent.elapsed() >= HEAD_START) {
                        silence::missed(late.server, self.question, late.sent);
                    }

                    let (turn, index) = unasked.next()?;
                    let server = self.config.servers[index];
                    let (sent, share) = (Instant::now(), self.take_share());
                    let is_down = silence::has_missed(server, share);
                    let is_late = is_down || silence::has_missed(server, HEAD_START);
                    next_at = if is_late { sent } else { sent + HEAD_START };

                    self.verdicts.insert(index, Said::Timeout);
                    pending.insert(turn, Pending { server, sent, is_down });
                    let query = Query {
                        server,
                        is_answered: Arc::clone(&self.is_answered),
                        question: self.question.clone(),
                        sent,
                        share,
                    };
                    let has_rivals = self.config.servers.len() > 1;
                    answers.push(async move { (turn, query.answer(has_rivals).await) });
                }
                else => return None,
            }
        }
    }

    /// The next server's share of the remaining time, but at most `timeout`. A short lookup leaves
    /// it its head start, if the next server can still answer after that.
    fn take_share(&mut self) -> Duration {
        let rest = self.until.saturating_duration_since(Instant::now());
        let mut share = rest / self.left.max(1);
        if rest > (HEAD_START + TWO_TURNS) / 2 {
            share = share.max(HEAD_START);
        }
        self.left = self.left.saturating_sub(1);
        let most = self.config.turns.timeout;
        most.map_or(share, |most| share.min(most))
    }
}

/// As `sleep_until`, which rounds up to the next millisecond even if the time has come.
async fn reached(at: Instant) {
    if at > Instant::now() {
        sleep_until(at).await;
    }
}

/// The question to one server.
struct Query {
    server: SocketAddr,
    /// Shared with the queries to the other servers.
    is_answered: Arc<AtomicBool>,
    question: Question,
    sent: Instant,
    share: Duration,
}

impl Query {
    /// One of several servers is heard in a task of its own. That goes on when another server has
    /// won, and so tells a slow server from one that is down.
    async fn answer(self, has_rivals: bool) -> Result<Reply, Said> {
        let permit = LISTENERS.try_acquire().ok();
        let Some(permit) = permit.filter(|_| has_rivals) else {
            return self.ask(self.sent, self.share).await;
        };

        let (sender, answer) = oneshot::channel();
        tokio::spawn(usage::counted_here(async move {
            let answer = self.ask(self.sent, self.share).await;
            let has_timed_out = answer == Err(Said::Timeout);
            // The lookup may have ended.
            sender.send(answer).ok();
            if has_timed_out {
                self.report().await;
            }
            drop(permit);
        }));
        answer.await.unwrap_or(Err(Said::Timeout))
    }

    async fn ask(&self, sent: Instant, wait: Duration) -> Result<Reply, Said> {
        let message = exchange::ask(self.server, &self.question, sent + wait).await;
        match &message {
            Ok(_) | Err(Said::NotOverTcp(_)) => silence::answered(self.server, &self.question),
            Err(Said::Timeout) => silence::missed(self.server, &self.question, sent),
            Err(_) => {}
        }

        let answer = self.question.read(&message?);
        if matches!(answer, Ok(_) | Err(Said::NoSuchName)) {
            self.is_answered.store(true, Ordering::Relaxed);
        }
        answer
    }

    /// Warns of a server that has timed out, if it is down. If no server has an answer, the question
    /// may be the cause, and the error of the lookup names them all.
    async fn report(&self) {
        if !self.is_answered.load(Ordering::Relaxed) || !silence::is_unreported(self.server) {
            return;
        }
        if silence::has_missed(self.server, PROOF)
            || self.ask(Instant::now(), PROOF).await == Err(Said::Timeout)
        {
            silence::report(self.server);
        }
    }
}
