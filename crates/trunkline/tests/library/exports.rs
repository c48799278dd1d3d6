//! Exports that fail, block, or are called with another arity.

use std::io;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::timeout;
use trunkline::{Error, Node, Term, atom, term};

use crate::logs::Logs;
use crate::node::{LIMIT, alone};

async fn call(node: &Node, function: &str, args: Term) -> Result<Term, Error> {
    node.erpc(node.name(), "Elixir.Net", function, args, LIMIT)
        .await
}

#[tokio::test]
async fn error_of_a_handler_arrives_as_text_with_its_causes() {
    let node = alone().await;
    node.try_export("Elixir.Net", "io", async |()| {
        Err::<(), _>(io::Error::other("disk full"))
    });
    let port = |text: String| text.parse::<u16>().context("no port");
    node.try_export("Elixir.Net", "port", move |text| async move { port(text) });
    node.try_export_blocking("Elixir.Net", "blocking", 1, port);

    let full = call(&node, "io", term!([])).await;
    assert_eq!(full.unwrap(), term!({error, "disk full"}));
    for function in ["port", "blocking"] {
        assert_eq!(
            call(&node, function, term!(["80"])).await.unwrap(),
            term!({ok, 80})
        );
        let error = term!({error, "no port: invalid digit found in string"});
        assert_eq!(call(&node, function, term!(["x"])).await.unwrap(), error);
        let wrong = call(&node, function, term!([1])).await.unwrap_err();
        assert!(wrong.to_string().contains(":badarg"), "{wrong}");
    }
}

/// The runtime has one thread, so any handler that blocked it would hang the test.
#[tokio::test]
async fn blocking_exports_keep_to_their_limit_and_leave_global_working() {
    let node = alone().await;
    let ((started, mut starts), (release, released)) = (unbounded_channel(), mpsc::channel());
    let released = Mutex::new(released);
    node.export_blocking("Elixir.Net", "wait", 2, move |number: u8| {
        started.send(number).unwrap();
        released.lock().unwrap().recv_timeout(LIMIT).unwrap()
    });
    let calls = [1, 2, 3].map(|number| {
        let node = node.clone();
        tokio::spawn(async move { call(&node, "wait", term!([(number)])).await })
    });
    assert_eq!(
        starts.recv().await.unwrap() + starts.recv().await.unwrap(),
        3
    );
    let process = node.process();
    node.global()
        .register(atom!("leader"), &process.pid())
        .await
        .unwrap();
    let third = timeout(Duration::from_millis(200), starts.recv()).await;
    assert!(third.is_err());

    release.send(true).unwrap();
    assert_eq!(starts.recv().await, Some(3));
    (0..2).for_each(|_| release.send(true).unwrap());
    for call in calls {
        assert_eq!(call.await.unwrap().unwrap(), term!(true));
    }
}

#[tokio::test]
async fn panic_of_a_blocking_export_has_its_place_and_frees_its_thread() {
    let node = alone().await;
    node.export_blocking("Elixir.Net", "check", 1, |good: bool| assert!(good, "boom"));
    let error = call(&node, "check", term!([false]))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains(r#"{:panic, "boom", ""#), "{error}");
    assert!(error.contains("tests/library/exports.rs:"), "{error}");
    call(&node, "check", term!([true])).await.unwrap();
}

#[tokio::test]
async fn undef_is_logged_once_with_the_arities_that_exist() {
    let (logs, node) = (Logs::start(), alone().await);
    node.export("Elixir.Net", "lookup", async |address: [u8; 4]| address[0]);
    node.export("Elixir.Net", "lookup", async |()| 0);
    for _ in 0..2 {
        let error = call(&node, "lookup", term!([{10, 0, 0, 1}]))
            .await
            .unwrap_err();
        assert!(error.to_string().contains("Net.lookup/1 is undefined"));
    }
    let lines =
        logs.with("Net.lookup/1 fails with undef · exported: Net.lookup/0, Net.lookup/4 · ");
    assert!(matches!(&lines[..], [line] if line.contains("WARN") && line.contains("(T,)")));
}
