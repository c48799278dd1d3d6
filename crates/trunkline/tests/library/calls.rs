//! Calls between Rust nodes: global names, time-outs, `try_call` and `nil`.

use std::future::pending;
use std::time::Duration;

use trunkline::{BoxError, Context, Error, GenServer, Reply, Term, To, Typed, atom, term};

use crate::node::{LIMIT, alone, builder, client_of};

/// Adds up numbers that come as text. It never answers `"wait"`.
struct Sum(u32);

impl GenServer for Sum {
    type Call = String;
    type Cast = u32;

    async fn try_call(&mut self, text: String, _: &mut Context) -> Result<Reply, BoxError> {
        if text == "wait" {
            return Ok(Reply::later());
        }
        self.0 += text.parse::<u32>()?;
        Ok(self.0.into())
    }

    async fn cast(&mut self, number: u32, _: &mut Context) {
        self.0 += number;
    }
}

#[tokio::test]
async fn error_of_try_call_is_a_reply_and_the_server_goes_on() {
    let node = alone().await;
    let sum = node.start_server("sum", Sum(1)).await.unwrap();
    let error: Term = node.call(&sum, "x", LIMIT).await.unwrap();
    assert_eq!(error, term!({error, "invalid digit found in string"}));
    assert_eq!(node.call::<u32>(&sum, "2", LIMIT).await.unwrap(), 3);
}

#[tokio::test]
async fn global_name_reaches_a_server_on_another_node() {
    let service = alone().await;
    let sum = service.start_server("sum", Sum(0)).await.unwrap();
    service
        .global()
        .register(atom!("total"), &sum)
        .await
        .unwrap();
    let client = client_of(&service).await;
    client.global().sync().await.unwrap();
    let total = To::global(atom!("total"));
    client.cast(total.clone(), 5).await.unwrap();
    assert_eq!(
        client.call::<u32>(total.clone(), "2", LIMIT).await.unwrap(),
        7
    );

    let absent = client.send(To::global("total"), 1).await.unwrap_err();
    assert_eq!(
        absent.to_string(),
        r#"there is no process {:global, "total"} (noproc)"#
    );
    let hidden = builder("hidden").hidden().start().await.unwrap();
    let error = hidden.send(total, 1).await.unwrap_err();
    assert!(error.to_string().contains("remove .hidden()"), "{error}");
}

#[tokio::test]
async fn timeout_names_the_callee() {
    let (service, short) = (alone().await, Duration::from_millis(20));
    service
        .start_server("Elixir.Shop.Sum", Sum(0))
        .await
        .unwrap();
    service.export("Elixir.Shop", "wait", async |_: u8| pending::<()>().await);
    let (client, sum) = (client_of(&service).await, atom!("Elixir.Shop.Sum"));
    let call = client.call::<()>((&sum, service.name()), "wait", short);
    let erpc = client.erpc::<()>(service.name(), "Elixir.Shop", "wait", (1,), short);
    for (result, callee) in [(call.await, "Shop.Sum"), (erpc.await, "Shop.wait/1")] {
        let error = result.unwrap_err();
        assert!(error.is_timeout());
        assert_eq!(
            error.to_string(),
            format!("no answer from {callee} on alone@127.0.0.1 within 20ms (timeout)")
        );
    }

    let error = service.call::<()>(sum, "wait", short).await.unwrap_err();
    assert!(matches!(error, Error::NoAnswer { .. }));
}

#[tokio::test]
async fn node_refuses_nil_as_a_string_wherever_it_reads_one() {
    let (node, nil) = (&alone().await, term!(nil));
    let other = client_of(node).await;
    node.export("text", "echo", async |text: String| text);
    node.export_blocking("text", "block", 1, |text: String| text);
    node.export("text", "none", async |()| ());
    let sum = node.start_server("sum", Sum(0)).await.unwrap();
    let mut topic = node
        .subscribe::<String>("App.PubSub", node.name().as_str())
        .await
        .unwrap();
    node.broadcast("App.PubSub", node.name().as_str(), &nil)
        .await
        .unwrap();
    let mut process = node.process();
    // One of the two senders is on the other node, so its message is read from bytes.
    for sender in [node, &other] {
        sender.send(&process.pid(), &nil).await.unwrap();
    }
    let erpc = |function, args| node.erpc::<String>(node.name(), "text", function, args, LIMIT);
    let mut received = async || match process.recv_as::<String>().await.unwrap() {
        Typed::Mismatch(_, why) => why.to_string(),
        other => format!("{other:?}"),
    };
    for result in [
        format!("{:?}", erpc("echo", term!([nil])).await),
        format!("{:?}", erpc("block", term!([nil])).await),
        format!("{:?}", erpc("none", term!([])).await),
        format!(
            "{:?}",
            node.call::<Term>(&sum, &nil, LIMIT)
                .await
                .unwrap()
                .elixir()
                .to_string()
        ),
        format!("{:?}", topic.next().await),
        received().await,
        received().await,
    ] {
        assert!(result.contains("use Option"), "{result}");
    }
}
