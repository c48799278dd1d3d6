//! A Rust member on a host of the laboratory: a [`trunkline::Node`] in this process, on threads
//! that are in the host's network.

use std::cell::OnceCell;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::runtime::{Builder, Runtime};
use tracing::dispatcher::{self, DefaultGuard, Dispatch};
use trunkline::{Node, NodeEvent, NodeEvents, NodeName, Topology};

use super::lists::POLLING_INTERVAL;
use super::machine::{COOKIE, name};
use super::mesh::now;
use super::setup::Setup;
use crate::netns::Host;
use crate::otp::epmd_on;
use crate::process::read_lossy;

/// A running node. Dropping it closes its connections.
#[derive(Debug)]
pub(super) struct RustMember {
    node: Node,
    runtime: Runtime,
}

impl RustMember {
    /// Starts the node. It writes to `events` what `recorder.erl` writes, and its own lines to `log`.
    pub(super) fn start(host: &Host, setup: &Setup, events: &Path, log: &Path) -> Result<Self> {
        epmd_on(host)?;
        let append = |path| File::options().create(true).append(true).open(path);
        let logger = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_target(false);
        let logger = Dispatch::from(logger.with_writer(Arc::new(append(log)?)));

        // The threads of a runtime inherit the network of the thread that builds it.
        let build = || {
            Builder::new_multi_thread()
                .worker_threads(1)
                .enable_all()
                .on_thread_start(move || log_this_thread(&logger))
                .build()
        };
        let runtime = host.inside(build)??;

        let builder = Node::builder(name(host.n())).cookie(COOKIE);
        let mut builder = builder.tick_time(Duration::from_secs(setup.tick.into()));
        if let Some(dead_after) = setup.player_dead_after() {
            builder = builder.dead_after(dead_after);
        }
        let node = runtime.block_on(runtime.spawn(builder.start()))??;
        let entered = runtime.enter();
        record(&node, append(events)?)?;
        drop(entered);
        Ok(Self { node, runtime })
    }

    /// Joins the nodes in this file through a topology.
    pub(super) fn join(&self, list: &Path) -> Result<()> {
        let interval = format!("{}s", POLLING_INTERVAL.as_secs());
        let topology = Topology::new("file").option("path", list);
        let topology = topology.option("polling_interval", interval);
        let node = self.node.clone();
        let join = self.runtime.spawn(async move { node.join(topology).await });
        Ok(self.runtime.block_on(join)??)
    }

    /// Dials each node in this file once in a polling interval.
    pub(super) fn dial_plainly(&self, list: &Path) {
        self.runtime.spawn(dial(self.node.clone(), list.to_owned()));
    }
}

/// Several members may run in this process, so none can have the global logger.
fn log_this_thread(logger: &Dispatch) {
    thread_local! {
        static GUARD: OnceCell<DefaultGuard> = const { OnceCell::new() };
    }
    GUARD.with(|guard| {
        guard.get_or_init(|| dispatcher::set_default(logger));
    });
}

async fn dial(node: Node, list: PathBuf) {
    loop {
        let text = read_lossy(&list);
        let listed = text
            .lines()
            .filter_map(|line| line.parse::<NodeName>().ok());
        for peer in listed.filter(|peer| peer != node.name() && !node.list().contains(peer)) {
            let node = node.clone();
            tokio::spawn(async move { node.connect(&peer).await });
        }
        tokio::time::sleep(POLLING_INTERVAL).await;
    }
}

/// Starts a task that writes the node's links as `recorder.erl` does.
pub(super) fn record(node: &Node, mut file: File) -> std::io::Result<()> {
    file.write_all(format!("{} start\n", now()).as_bytes())?;
    tokio::spawn(record_links(node.monitor_nodes(), file));
    Ok(())
}

async fn record_links(mut events: NodeEvents, mut file: File) -> std::io::Result<()> {
    while let Some(event) = events.next().await {
        let what = match event {
            NodeEvent::Up { peer, .. } => format!("up {peer}"),
            NodeEvent::Down { peer, reason, .. } => format!("down {peer} {reason:?}"),
            _ => continue,
        };
        file.write_all(format!("{} {what}\n", now()).as_bytes())?;
    }
    Ok(())
}
