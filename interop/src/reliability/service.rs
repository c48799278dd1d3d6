//! The Rust counterpart of `small_app.erl`: a service with a singleton, which each node calls ten
//! times a second. The program `reliability` runs it as `reliability service FOLDER SOURCE`.
//! `SOURCE` is a DNS name, or with `DIGITALOCEAN_TOKEN` the file with the API's CA.
//!
//! It appends what `recorder.erl` writes to `FOLDER/events`, and keeps the node of the singleton's
//! owner in `FOLDER/owner`. At SIGUSR1 a handler blocks for the milliseconds in `FOLDER/block`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, MissedTickBehavior, interval};
use trunkline::{Context, GenServer, Node, Reply, Restart, ServerRef, Term, Topology};

use super::machine::{BLOCK, EVENTS, OWNER};
use super::mesh::now;
use super::rust_member::record;

/// The first argument that makes the program `reliability` a service.
pub const VERB: &str = "service";

/// A singleton that runs and answers nobody for this long has stalled.
pub(super) const STALL: Duration = Duration::from_secs(2);

const NAME: &str = "singleton";

/// Runs until SIGTERM. The name and the cookie are in the environment.
///
/// # Errors
/// When the node does not start.
#[tokio::main(worker_threads = 1)]
pub async fn run(folder: &Path, source: &str) -> Result<()> {
    let debug = std::env::var_os("TRUNKLINE_LOG").is_some();
    let level = [tracing::Level::INFO, tracing::Level::DEBUG][usize::from(debug)];
    let log = tracing_subscriber::fmt().with_max_level(level);
    log.with_ansi(false).with_target(false).init();

    let mut file = File::options();
    let file = file.create(true).append(true).open(folder.join(EVENTS))?;
    let node = Node::from_env()?.start().await?;
    record(&node, file.try_clone()?)?;
    tokio::spawn(show_owner(node.clone(), folder.join(OWNER)));

    let events = Events(Arc::new(file));
    let signals = signal(SignalKind::user_defined1())?;
    let blocker = node.server(&node.start_server("blocker", Blocker).await?);
    tokio::spawn(block_at(signals, blocker, folder.join(BLOCK)));
    let endpoint = TcpListener::bind("0.0.0.0:8080").await?;
    tokio::spawn(async move { while endpoint.accept().await.is_ok() {} });

    events.write("waits");
    node.join(topology(source)).await?;
    let of_singleton = events.clone();
    let new = move || Singleton {
        events: of_singleton.clone(),
        answered: Instant::now(),
    };
    let booted = async {
        node.wait_for_first_round().await;
        events.write("booted");
    };
    let (singleton, ()) = tokio::join!(node.singleton(NAME, Restart::default(), new), booted);
    events.write("name");
    events.write("listens");

    tokio::spawn(call_steadily(singleton?));
    Ok(node.run().await?)
}

fn topology(source: &str) -> Topology {
    let Ok(token) = std::env::var("DIGITALOCEAN_TOKEN") else {
        return Topology::dns(source);
    };
    Topology::new("digitalocean")
        .option("token", token)
        .option("api_ca_file", source)
        .option("tag_name", "web")
        .option("node_basename", "app")
        .option("health_check", ("tcp", 8080, "500ms"))
}

struct Blocker;

impl GenServer for Blocker {
    type Call = ();
    type Cast = u64;

    async fn cast(&mut self, millis: u64, _: &mut Context) {
        std::thread::sleep(Duration::from_millis(millis));
    }
}

async fn block_at(mut signals: Signal, blocker: ServerRef<Blocker>, file: PathBuf) -> Result<()> {
    while signals.recv().await.is_some() {
        blocker.cast(fs::read_to_string(&file)?.parse()?).await?;
    }
    Ok(())
}

#[derive(Clone)]
struct Events(Arc<File>);

impl Events {
    fn write(&self, what: &str) {
        let line = format!("{} {what}\n", now());
        (&*self.0).write_all(line.as_bytes()).expect("it has room");
    }
}

struct Singleton {
    events: Events,
    answered: Instant,
}

impl Singleton {
    /// Its own node calls all the time, so a pause is its own.
    fn note_pause(&mut self) {
        let last = std::mem::replace(&mut self.answered, Instant::now());
        if last.elapsed() >= STALL {
            let millis = last.elapsed().as_millis();
            self.events.write(&format!("stalled {millis}"));
        }
    }
}

impl GenServer for Singleton {
    type Call = ();
    type Cast = ();

    async fn init(&mut self, _: &mut Context) {
        self.events.write("singleton true");
    }

    async fn call(&mut self, (): (), _: &mut Context) -> Reply {
        self.note_pause();
        // Real work lets a queue form.
        tokio::time::sleep(Duration::from_millis(5)).await;
        ().into()
    }

    async fn terminate(&mut self, _: &Term) {
        self.note_pause();
        self.events.write("singleton false");
    }
}

/// No call waits for the one before it.
async fn call_steadily(singleton: ServerRef<Singleton>) {
    let mut ticks = interval(Duration::from_millis(100));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        let singleton = singleton.clone();
        tokio::spawn(async move {
            if let Err(why) = singleton.call::<()>((), Duration::from_secs(5)).await {
                tracing::info!("a call has failed: {why}");
            }
        });
    }
}

async fn show_owner(node: Node, file: PathBuf) -> Result<()> {
    let (global, name) = (node.global(), Term::atom(NAME));
    loop {
        let owner = global.whereis(&name);
        fs::write(&file, format!("{:?}", owner.as_ref().map(|pid| &pid.node)))?;
        global
            .wait_for_owner(&name, |now| now != owner.as_ref())
            .await?;
    }
}
