//! Notices that the attached node doesn't answer: the alarm `node_silent`, and shorter pauses.
//! `overload.rs` gets the same answers.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use trunkline::Term;
use trunkline_cluster::ClusterEvent;
use trunkline_cluster::Sampler;
use trunkline_node::RpcError;
use trunkline_proto::{Reason, Step};

use super::LiveHealth;
use super::code::{NODE_OVERLOADED, NODE_SILENT};
use super::overload::Waits;
use super::{ActiveAlarm, UNTIL_ANSWERED};
use crate::status::{duration, millis};

/// The time between an answer and the next request. A pause is measured up to this much too short.
const INTERVAL: Duration = Duration::from_secs(1);

/// How often a silence is counted while it lasts.
const STEP: Duration = Duration::from_millis(250);

/// A step that takes longer means that the agent itself did not run, so the rest isn't counted
/// against the node.
const LONGEST_STEP: Duration = Duration::from_secs(1);

/// From this length on a silence is shown and logged.
const PAUSE: Duration = Duration::from_secs(2);

/// From this length on it is an alarm.
const ALARM: Duration = Duration::from_secs(10);

/// A node that wakes up may close or refuse the agent's first attempts to attach again.
const WAKING: Duration = Duration::from_secs(5);

const CURE: &str = "look at its host's processor, memory and swap, and for a stopped process or a call that blocks the schedulers";

/// How long the node has been silent, for the status.
#[derive(Debug, Default)]
pub(crate) struct Silence {
    ms: AtomicU64,
    /// Whether the agent's connection is at fault, so that the silence says nothing about the node.
    is_excused: AtomicBool,
}

impl Silence {
    /// `None` while it answers.
    pub(crate) fn ms(&self) -> Option<u64> {
        Some(self.ms.load(Ordering::Relaxed)).filter(|ms| *ms >= millis(PAUSE))
    }

    /// Reports no alarm and no pause until the node's next answer. An alarm that is raised stays.
    pub(super) fn excuse(&self) {
        if self.ms.load(Ordering::Relaxed) < millis(ALARM) {
            self.is_excused.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether the silence was excused.
    pub(super) fn end_excuse(&self) -> bool {
        self.is_excused.swap(false, Ordering::Relaxed)
    }
}

/// Asks the node every second, with at most one request under way.
pub(super) async fn watch(health: Arc<LiveHealth>, sampler: Sampler) {
    let mut count = Count::default();
    let mut waits = Waits::default();
    loop {
        let mut request = pin!(sampler.with_route(&[], UNTIL_ANSWERED, async |route| {
            let item = Term::atom("total_run_queue_lengths");
            route.call("erlang", "statistics", vec![item]).await
        }));
        let answer = loop {
            let before = Instant::now();
            match timeout(STEP, &mut request).await {
                Ok(answer) => break answer,
                Err(_) => count.waited(before.elapsed()),
            }
            show(&health, count.silent);
        };

        let before = Instant::now();
        if let None | Some(Err(RpcError::Disconnected | RpcError::Timeout)) = answer {
            waits = Waits::default();
            health.alarms.set(NODE_OVERLOADED, Vec::new());
            sleep(STEP).await;
            count.detached(before.elapsed(), health.cluster.detached().as_ref());
            show(&health, count.silent);
            continue;
        }

        let lasted = std::mem::take(&mut count).silent;
        show(&health, Duration::ZERO);
        // An overloaded node answers each request late, and has one alarm for all of them.
        let is_pause = lasted >= if waits.are_long() { ALARM } else { PAUSE };
        let run_queue = answer.and_then(|it| it.ok()?.as_u64());
        let alarm = waits.observe(lasted.min(ALARM), INTERVAL, run_queue);
        health.alarms.set(NODE_OVERLOADED, Vec::from_iter(alarm));

        let was_excused = health.silence.end_excuse();
        if is_pause && !was_excused {
            let time = duration(millis(lasted));
            let node = &health.node;
            let line = format!("the node did not answer for {time}, and answers again · {node}");
            tracing::info!("{line}");
            let event = ClusterEvent::NodePaused { lasted, line };
            health.cluster.publish(&event);
        }

        sleep(INTERVAL).await;
    }
}

fn show(health: &LiveHealth, silent: Duration) {
    health.silence.ms.store(millis(silent), Ordering::Relaxed);
    let is_excused = health.silence.is_excused.load(Ordering::Relaxed);
    let alarm = (silent >= ALARM && !is_excused).then(|| ActiveAlarm {
        text: "the node does not answer".to_owned(),
        cure: CURE.to_owned(),
        lasted_ms: millis(silent),
        ..ActiveAlarm::default()
    });
    health.alarms.set(NODE_SILENT, Vec::from_iter(alarm));
}

/// The time for which the agent ran and got no answer.
#[derive(Default)]
struct Count {
    silent: Duration,
    /// The part of it since the node began to close or refuse connections.
    refused: Duration,
}

impl Count {
    /// A request has been unanswered for a further `step`.
    fn waited(&mut self, step: Duration) {
        self.silent += step.min(LONGEST_STEP);
    }

    /// The agent has been without a connection for a further `step`. It ends after `net_ticktime`
    /// of silence, and the kernel still accepts new ones for a frozen node.
    fn detached(&mut self, step: Duration, reason: Option<&Reason>) {
        let goes_on = self.silent >= PAUSE;
        let is_silent = match reason {
            Some(Reason::Timeout {
                step: Step::Greeting | Step::Handshake,
            }) => true,
            Some(
                Reason::NotRegistered { .. }
                | Reason::EpmdUnreachable { refused: true, .. }
                | Reason::PortUnreachable { refused: true, .. },
            ) => false,
            // These begin no silence: the agent's connection also times out when the agent was
            // paused.
            None
            | Some(
                Reason::Timeout { .. }
                | Reason::EpmdUnreachable { .. }
                | Reason::PortUnreachable { .. },
            ) => goes_on,
            Some(_) => {
                self.refused += step.min(LONGEST_STEP);
                goes_on && self.refused < WAKING
            }
        };
        match is_silent {
            true => self.waited(step),
            false => *self = Self::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: fn(u64) -> Duration = Duration::from_secs;
    const TICK_TIMEOUT: Reason = Reason::Timeout {
        step: Step::Connect,
    };
    const NO_GREETING: Reason = Reason::Timeout {
        step: Step::Greeting,
    };

    /// The silence after a request that waited for `seconds`, and then after each time without a
    /// connection.
    fn silence(seconds: u64, then: &[(u64, Reason)]) -> u64 {
        let mut count = Count::default();
        (0..seconds * 4).for_each(|_| count.waited(STEP));
        for (seconds, reason) in then {
            (0..seconds * 4).for_each(|_| count.detached(STEP, Some(reason)));
        }
        count.silent.as_secs()
    }

    #[test]
    fn pause_of_the_agent_is_not_counted_against_the_node() {
        let mut count = Count::default();
        count.waited(S(3600));
        assert!(count.silent < PAUSE);
        for _ in 0..100 {
            count.detached(STEP, Some(&TICK_TIMEOUT));
        }
        assert_eq!(count.silent, Duration::ZERO);
    }

    #[test]
    fn silence_goes_on_after_the_agents_connection_has_timed_out() {
        let waking = (2, Reason::AlreadyConnected);
        assert_eq!(
            silence(60, &[(6, TICK_TIMEOUT), (30, NO_GREETING), waking]),
            98
        );
    }

    #[test]
    fn node_that_is_frozen_when_the_agent_starts_is_silent() {
        assert_eq!(silence(0, &[(12, NO_GREETING)]), 12);
    }

    #[test]
    fn node_that_has_ended_or_refuses_the_agent_is_not_silent() {
        let gone = Reason::NotRegistered {
            alive: "a".to_owned(),
            registered: Vec::new(),
            more: 0,
        };
        let closed = Reason::Closed {
            step: Step::Connect,
        };
        assert_eq!(silence(30, &[(1, gone)]), 0);
        assert_eq!(silence(30, &[(6, Reason::CookieMismatch)]), 0);
        assert_eq!(silence(1, &[(3, closed)]), 0);
    }
}
