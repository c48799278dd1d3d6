//! Starts and stops servers.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::Instant;
use trunkline_etf::{Atom, Pid, term};
use trunkline_node::{Message, Process};

use super::serve::Running;
use super::{Context, GenServer};
use crate::Error;
use crate::lock::lock;

/// The servers of a node.
pub(crate) struct Servers {
    replier: Arc<Process>,
    /// Supervisors and unsupervised servers, oldest first.
    top_level: Mutex<Vec<Pid>>,
}

impl Servers {
    pub(crate) fn new(core: &trunkline_node::Node) -> Self {
        Self {
            replier: Arc::new(core.process()),
            top_level: Mutex::default(),
        }
    }

    /// Starts a server that the node stops at its shutdown.
    pub(crate) async fn start_top_level<S: GenServer>(
        &self,
        core: &trunkline_node::Node,
        name: Option<Atom>,
        server: S,
    ) -> Result<Pid, Error> {
        let pid = start(&mut core.process(), &self.replier, None, name, server).await?;
        let mut pids = lock(&self.top_level);
        // Pruning only when the list is full keeps a start at constant amortized cost.
        if pids.len() == pids.capacity() {
            pids.retain(|pid| core.is_alive(pid));
            let alive = pids.len();
            pids.reserve(alive);
        }
        pids.push(pid.clone());
        Ok(pid)
    }

    /// Stops the newest server first, because it may depend on older ones. If one uses up `limit`,
    /// the rest share half as much again, so that their `terminate` still runs.
    pub(crate) async fn stop_all(&self, mut stopper: Process, limit: Duration) {
        let pids = lock(&self.top_level).clone();
        let begun = Instant::now();
        for pid in pids.iter().rev() {
            let elapsed = begun.elapsed();
            let end = if elapsed < limit {
                limit
            } else {
                limit + limit / 2
            };
            stop(&mut stopper, pid, end.saturating_sub(elapsed)).await;
        }
    }
}

/// Starts a server, linked to `parent`, and waits for its `init`. After a failure the name is free.
pub(super) async fn start<S: GenServer>(
    starter: &mut Process,
    replier: &Arc<Process>,
    parent: Option<Pid>,
    name: Option<Atom>,
    server: S,
) -> Result<Pid, Error> {
    let (report, started) = oneshot::channel();
    let mut taken = None;
    let pid = starter.spawn(|process| {
        taken = name.clone().filter(|name| !process.register(name));
        if let Some(parent) = &parent {
            process.link(parent);
        }

        let running = taken.is_none().then(|| Running {
            server,
            name,
            parent: parent.unwrap_or_else(|| process.pid()),
            suspended: false,
            cx: Context {
                process,
                from: None,
                stop: None,
                replier: Arc::clone(replier),
                timers: JoinSet::new(),
            },
        });
        async move {
            match running {
                Some(running) => running.run(report).await,
                None => term!(normal),
            }
        }
    });

    if let Some(name) = taken {
        return Err(Error::NameTaken(name));
    }
    if let Err(reason) = started.await.unwrap_or_else(|_| Err(term!(killed))) {
        wait_for_exit(starter, &pid).await;
        return Err(Error::Exit(reason));
    }
    Ok(pid)
}

/// Asks a server to terminate for the reason `shutdown`, and kills it after `limit`.
pub(super) async fn stop(stopper: &mut Process, server: &Pid, limit: Duration) {
    let request = term!({system, {(stopper.pid()), stop}, {terminate, shutdown}});
    // Signals to a local pid don't fail.
    stopper.send(server, request).await.ok();
    let exited = tokio::time::timeout(limit, wait_for_exit(stopper, server));
    if exited.await.is_err() {
        tracing::warn!("a server did not stop in time and is killed · {server}");
        stopper.exit(server, term!(kill)).ok();
    }
}

async fn wait_for_exit(waiter: &mut Process, pid: &Pid) {
    let mark = waiter.mark();
    let monitor = waiter.monitor(pid);
    let is_down =
        |it: &Message| matches!(it, Message::Down { reference, .. } if *reference == monitor);
    waiter.recv_matching_since(mark, is_down).await;
}
