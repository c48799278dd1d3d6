//! A stop lets running calls finish.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{Instant, sleep, timeout};
use trunkline::{
    Context, Error, GenServer, Node, NodeName, Reply, Restart, Term, Topology, atom, term,
};
use trunkline_node::Target;

use crate::logs::Logs;
use crate::node::{LIMIT, alone, builder, client_of};

/// Answers with the request, after this many seconds.
struct Slow;

impl GenServer for Slow {
    type Call = u64;
    type Cast = ();

    async fn call(&mut self, seconds: u64, _: &mut Context) -> Reply {
        sleep(Duration::from_secs(seconds)).await;
        seconds.into()
    }
}

async fn call(client: &Node, service: &NodeName, function: &str) -> Result<u64, Error> {
    client.erpc(service, "work", function, (), LIMIT).await
}

#[tokio::test(flavor = "multi_thread")]
async fn running_export_finishes_and_new_calls_are_refused() {
    let (service, release) = (alone().await, Arc::new(Notify::new()));
    let (started, mut starts) = unbounded_channel();
    service.start_server("slow", Slow).await.unwrap();
    service.export("work", "one", async |()| 1);
    let shared = (service.clone(), started, Arc::clone(&release));
    service.export("work", "long", move |()| {
        let (node, started, release) = shared.clone();
        async move {
            started.send(()).unwrap();
            release.notified().await;
            // The node's own servers and functions still work.
            let zero: u64 = node.call(atom!("slow"), 0, LIMIT).await.unwrap();
            zero + call(&node, node.name(), "one").await.unwrap()
        }
    });
    let (client, name) = (client_of(&service).await, service.name());
    let stop = async {
        starts.recv().await;
        service.shutdown(LIMIT * 2).await
    };
    let during = async {
        let refusal = loop {
            if let Err(error) = call(&client, name, "one").await {
                break error;
            }
        };
        assert_eq!(refusal.to_string(), "the node refuses the call: shutdown");
        let applied = client.erpc::<u64>(name, "erlang", "apply", term!([work, one, []]), LIMIT);
        assert!(matches!(applied.await, Err(Error::Refused(_))));
        let by_rex = client.call::<Term>(
            (atom!("rex"), name),
            term!({call, work, one, [], user}),
            LIMIT,
        );
        assert_eq!(by_rex.await.unwrap(), term!({badrpc, {EXIT, shutdown}}));
        assert!(
            client
                .erpc::<bool>(name, "erlang", "is_alive", (), LIMIT)
                .await
                .unwrap()
        );
        release.notify_one();
    };
    let all = async { tokio::join!(call(&client, name, "long"), stop, during) };
    let (result, report, ()) = timeout(LIMIT, all).await.unwrap();
    assert_eq!(result.unwrap(), 1);
    assert!(report.is_clean());
}

#[tokio::test(start_paused = true)]
async fn stuck_export_is_killed_and_the_stop_keeps_its_limit() {
    let (logs, node) = (Logs::start(), alone().await);
    node.export("work", "stuck", async |()| pending::<u64>().await);
    node.start_server("slow", Slow).await.unwrap();
    let stop = async {
        sleep(Duration::from_millis(100)).await;
        let begun = Instant::now();
        node.shutdown(Duration::from_secs(10)).await;
        begun.elapsed()
    };
    let slow = node.call::<u64>(atom!("slow"), 7, LIMIT);
    let (stuck, slow, taken) = tokio::join!(call(&node, node.name(), "stuck"), slow, stop);
    assert!(matches!(stuck, Err(Error::Exit(_))));
    assert_eq!(slow.unwrap(), 7);
    assert!(
        taken <= Duration::from_secs(10),
        "{taken:?} on the virtual clock"
    );
    assert_eq!(logs.with("1 still running after 5s").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn shutdown_limit_gives_longer_calls_time() {
    for is_server in [false, true] {
        let node = builder("patient")
            .shutdown_limit(LIMIT)
            .start()
            .await
            .unwrap();
        node.export("work", "long", async |()| {
            sleep(Duration::from_secs(20)).await;
            20
        });
        node.supervise("slow", Restart::default(), || Slow)
            .await
            .unwrap();
        let long = async {
            match is_server {
                true => node.call(atom!("slow"), 20, LIMIT).await,
                false => call(&node, node.name(), "long").await,
            }
        };
        let stop = async {
            sleep(Duration::from_secs(1)).await;
            node.erpc::<Term>(node.name(), "init", "stop", (), LIMIT)
                .await
        };
        let (result, run, stop) = tokio::join!(long, node.run(), stop);
        assert_eq!(
            (result.unwrap(), run.is_ok(), stop.is_ok()),
            (20, true, true)
        );
    }
}

#[tokio::test]
async fn run_until_serves_while_its_work_runs_and_then_stops_the_node() {
    let node = alone().await;
    let server = node.start_server("slow", Slow).await.unwrap();
    let work = async { assert_eq!(node.call::<u64>(&server, 0, LIMIT).await.unwrap(), 0) };
    node.run_until(work).await.unwrap();
    assert!(!node.core().is_alive(&server));
}

#[tokio::test]
async fn run_until_fails_without_waiting_for_its_work() {
    let node = alone().await;
    let restart = Restart::permanent().max_restarts(0, LIMIT);
    node.supervise("slow", restart, || Slow).await.unwrap();
    let stop = term!({system, {(node.process().pid()), stop}, {terminate, normal}});
    node.send(atom!("slow"), stop).await.unwrap();

    let ended = timeout(LIMIT, node.run_until(pending())).await.unwrap();
    assert!(matches!(ended, Err(Error::TooManyRestarts(_))), "{ended:?}");
}

#[tokio::test]
async fn failed_dial_is_no_warning_if_that_peer_has_announced_its_stop_or_the_engine_warns() {
    let logs = Logs::start();
    let node = alone().await;
    let [stopped, crashed]: [NodeName; 2] =
        ["stopped@127.0.0.1", "crashed@127.0.0.1"].map(|it| it.parse().unwrap());
    node.global().expect_stop(&stopped);

    // Nothing listens on this port, and no other test can take it.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let dial = async |peer| {
        let target = Target::new(peer).on_port(socket.local_addr().unwrap().port());
        node.core().connect(&target).await.unwrap_err();
    };
    dial(stopped).await;
    dial(crashed).await;
    let warnings = logs.with("cannot connect to");
    assert!(
        matches!(&warnings[..], [only] if only.contains("crashed@") && only.contains("WARN")),
        "{warnings:?}"
    );

    node.join(Topology::nodes([node.name()])).await.unwrap();
    dial("gone@127.0.0.1".parse().unwrap()).await;
    let line = logs.wait_for("cannot connect to gone@").await;
    assert!(line.contains("INFO"), "{line}");
}
