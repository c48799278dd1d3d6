//! The timers of a server, on a virtual clock.

use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep};
use trunkline::{Context, GenServer, Message, Term, Timer, atom, term};

use crate::node::{LIMIT, alone};

/// Reports each message. The message `once` ends the ticks.
struct Clock {
    log: UnboundedSender<(Term, Instant)>,
    ticks: Option<Timer>,
}

impl GenServer for Clock {
    type Call = ();
    type Cast = ();

    async fn init(&mut self, cx: &mut Context) {
        self.ticks = Some(cx.send_interval(atom!("tick"), Duration::from_secs(10)));
        cx.send_after(atom!("once"), Duration::from_secs(25));
        cx.send_after(atom!("cancelled"), Duration::from_secs(1))
            .cancel();
        cx.send_after(atom!("never"), Duration::MAX);
        cx.send_interval(atom!("never"), Duration::MAX);
    }

    async fn info(&mut self, message: Message, _: &mut Context) {
        let message = message.into_term();
        if let Some(ticks) = self.ticks.take_if(|_| message.is_atom("once")) {
            ticks.cancel();
        }
        self.log.send((message, Instant::now())).unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn timers_fire_until_they_are_cancelled_or_the_server_exits() {
    let (node, (log, mut lines)) = (alone().await, unbounded_channel());
    let tasks = || {
        tokio::runtime::Handle::current()
            .metrics()
            .num_alive_tasks()
    };
    sleep(LIMIT).await;
    let (begun, before) = (Instant::now(), tasks());
    let clock = node
        .start_server("clock", Clock { log, ticks: None })
        .await
        .unwrap();
    sleep(LIMIT).await;
    let refusal = term!({error, {bad_request, "this server takes no calls"}});
    assert_eq!(node.call::<Term>(&clock, (), LIMIT).await.unwrap(), refusal);

    node.process().exit(&clock, term!(kill)).unwrap();
    let mut fired = Vec::new();
    while let Some((message, at)) = lines.recv().await {
        fired.push(format!("{message} {}", (at - begun).as_secs()));
    }
    assert_eq!(fired, ["tick 10", "tick 20", "once 25"]);
    sleep(LIMIT).await;
    assert_eq!(tasks(), before);
}
