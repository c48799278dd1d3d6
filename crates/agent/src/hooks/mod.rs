//! Tells a command and a webhook of joins, losses and alarms.

mod batch;
mod command;
mod webhook;

use std::pin::pin;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use trunkline::ClusterEvent;

use self::batch::Batch;
pub(crate) use self::batch::Kind;
use crate::config::HookOptions;

/// Events within this time are delivered together: one fault often ends many links. Slack takes one message a second.
const GATHERING: Duration = Duration::from_secs(1);

/// The task that runs the hooks.
pub(crate) struct Hooks {
    pub(crate) node: String,
    pub(crate) events: mpsc::UnboundedReceiver<ClusterEvent>,
    pub(crate) options: watch::Receiver<HookOptions>,
}

impl Hooks {
    /// Delivers one batch at a time, until the cluster ends.
    pub(crate) async fn run(mut self) {
        let mut next = Batch::default();
        loop {
            while next.is_empty() {
                let Some(event) = self.events.recv().await else {
                    return;
                };
                self.add(&mut next, &event);
            }
            self.gather_during(sleep(GATHERING), &mut next).await;
            let options = self.options.borrow().clone();
            let delivery = deliver(std::mem::take(&mut next), self.node.clone(), options);
            self.gather_during(delivery, &mut next).await;
        }
    }

    /// Keeps reading events, so that a slow hook doesn't make their queue grow.
    async fn gather_during(&mut self, work: impl Future<Output = ()>, batch: &mut Batch) {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                () = &mut work => return,
                Some(event) = self.events.recv() => self.add(batch, &event),
            }
        }
    }

    fn add(&self, batch: &mut Batch, event: &ClusterEvent) {
        let options = self.options.borrow();
        if options.on_change.is_some() || options.webhook.is_some() {
            batch.add(event, &options.events);
        }
    }
}

async fn deliver(batch: Batch, node: String, options: HookOptions) {
    let (text, json) = (batch.text(&node), batch.json(&node));
    let command = async {
        if let Some(line) = &options.on_change
            && let Err(why) = command::run(line, &text, &json, options.timeout).await
        {
            tracing::warn!(
                "the hook failed: {why} · [hooks] on_change · run it by hand, as the user of this agent"
            );
        }
    };
    let webhook = async {
        if let Some(url) = &options.webhook
            && let Err(why) = webhook::post(url, &json, options.timeout).await
        {
            tracing::warn!(
                "the hook failed: {why} · [hooks] webhook · check the URL and its server"
            );
        }
    };
    tokio::join!(command, webhook);
}
