//! A relay in front of the API server that stalls. It still acknowledges packets, so TCP notices
//! nothing.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::{fs, thread};

use anyhow::Result;
use serde_json::Value;
use trunkline_interop::agent::Place;
use trunkline_interop::kubernetes::Cluster;
use trunkline_interop::netns::Lab;
use trunkline_interop::wait;

use super::{PATIENCE, SERVER};

#[derive(Default)]
struct Relay {
    accepted: AtomicUsize,
    /// The connections with a lower number pass nothing on.
    stalled: AtomicUsize,
}

impl Relay {
    fn serve(self: &Arc<Self>, listener: &TcpListener, api: SocketAddr) -> Result<()> {
        loop {
            let (client, _) = listener.accept()?;
            let server = TcpStream::connect(api)?;
            let number = self.accepted.fetch_add(1, SeqCst);
            for (from, to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
                let relay = Arc::clone(self);
                thread::spawn(move || relay.copy(number, from, to));
            }
        }
    }

    fn copy(&self, number: usize, mut from: TcpStream, mut to: TcpStream) -> Result<()> {
        let mut buffer = [0; 16_384];
        while let read @ 1.. = from.read(&mut buffer)? {
            if number >= self.stalled.load(SeqCst) {
                to.write_all(&buffer[..read])?;
            }
        }
        Ok(())
    }
}

#[test]
fn watch_behind_a_stalled_relay_is_replaced_and_shows_its_age() -> Result<()> {
    let lab = Lab::new()?;
    let server = lab.host(SERVER)?;
    let cluster = Cluster::start(server.clone(), "old")?;
    cluster.allow_pods()?;
    let relay = Arc::new(Relay::default());
    let listener = server.listen((server.private(), 6444))?;
    let (serving, api) = (Arc::clone(&relay), (server.private(), 6443).into());
    // A thread stays on the host of the thread that starts it.
    server.inside(|| thread::spawn(move || serving.serve(&listener, api)))?;

    let host = lab.host(1)?;
    let options = cluster.options().replace(":6443", ":6444");
    fs::write(host.dir().join("trunkline.toml"), options)?;
    let place = Place::new(&host, "web@10.20.0.1", "pods-0123456789-abcdefghij");
    let _agent = place.run("run.log")?;
    let topology = || -> Option<Value> {
        let said = place.say(&["status", "--json"]).ok()?;
        let mut status: Value = serde_json::from_str(&said.out).ok()?;
        Some(status["topologies"][0].take())
    };
    wait::until("an answer older than polling_interval", PATIENCE, || {
        let source = topology()?["sources"][0].take();
        let age = source["last_answer_ms"].as_u64()?;
        (age > 7000 && source["error"].is_null()).then_some(())
    });

    let before = relay.accepted.load(SeqCst);
    relay.stalled.store(before, SeqCst);
    cluster.run_pod("web-2", "10.20.0.2".parse()?)?;
    wait::until("the new pod is listed", PATIENCE, || {
        (topology()?["peers"][0]["node"] == "web@10.20.0.2").then_some(())
    });
    assert!(relay.accepted.load(SeqCst) > before);
    Ok(())
}
