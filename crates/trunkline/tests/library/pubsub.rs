//! The payloads of channels, and subscriptions as streams.

use futures_util::{FutureExt, Stream, StreamExt};
use tokio::time::timeout;
use trunkline::{Error, Term, atom, pg, term};

use crate::node::{LIMIT, alone};

async fn first<S: Stream + Unpin>(stream: &mut S) -> S::Item {
    timeout(LIMIT, stream.next()).await.unwrap().unwrap()
}

#[tokio::test]
async fn endpoint_broadcast_sends_only_what_phoenix_can_encode() {
    let node = alone().await;
    let mut room = node.subscribe::<Term>("App.PubSub", "room").await.unwrap();
    let send = async |event: &str, payload: &Term| {
        node.endpoint_broadcast("App.PubSub", "room", event, payload)
            .await
    };
    let pid = node.process().pid();
    let improper = Term::list_with_tail([1], term!(2));
    for (payload, text) in [
        (term!(nil), "must be a map"),
        (term!("text"), "must be a map"),
        (term!([{a, 1}]), "must be a map"),
        (term!({binary, [1, 2]}), "use Bytes"),
        (term!(#{a => [#{at => [1, {2, 3}]}]}), "a tuple under :at,"),
        (term!(#{"by" => (pid)}), "a pid under \"by\","),
        (term!(#{a => b"\xff"}), "not UTF-8 under :a,"),
        (term!(#{a => (improper)}), "an improper list under :a,"),
        (
            term!(#{{1, 2} => 3}),
            "a key that is not a string or a number,",
        ),
        (term!(#{a => #{b"\xff" => 3}}), "or a number under :a,"),
    ] {
        let result = send("new", &payload).await;
        let is_named = matches!(&result, Err(Error::Encode(why)) if why.contains(text));
        assert!(is_named, "{payload}: {result:?}");
    }
    let frame = term!({binary, b"\xff"});
    let long = send(&"e".repeat(256), &frame).await.unwrap_err();
    assert!(long.to_string().contains("at most 255 bytes"), "{long}");

    let time = term!(#{__struct__ => (atom!("Elixir.Time")), microsecond => {0, 0}});
    let module = atom!("Elixir.Phoenix.Socket.Broadcast");
    for payload in [
        term!(#{}),
        term!(#{a => [nil, 2.5, "é", [1, 2], []], "b" => #{1 => ok}, at => (time)}),
        frame,
    ] {
        send("new", &payload).await.unwrap();
        let expected = term!(#{__struct__ => (module.clone()), topic => "room", event => "new", payload => (payload)});
        assert_eq!(first(&mut room).await.unwrap(), expected);
    }
}

#[tokio::test]
async fn subscriptions_are_streams_that_survive_a_cancelled_read() {
    let node = alone().await;
    let subscribe = async |topic| node.subscribe::<u8>("App.PubSub", topic).await.unwrap();
    let mut both = futures_util::stream::select(subscribe("a").await, subscribe("b").await);
    assert!(both.next().now_or_never().is_none());
    for number in 0..3 {
        node.broadcast("App.PubSub", "a", number).await.unwrap();
    }
    for number in 0..3 {
        assert_eq!(first(&mut both).await.unwrap(), number);
    }
    node.broadcast("App.PubSub", "b", "text").await.unwrap();
    assert!(matches!(first(&mut both).await, Err(Error::Decode(_))));
    node.shutdown(LIMIT).await;
    assert_eq!(timeout(LIMIT, both.count()).await.unwrap(), 0);
}

#[tokio::test]
async fn group_monitor_is_a_stream_that_ends_with_the_node() {
    let node = alone().await;
    let (scope, member) = (node.pg("pg"), node.process());
    let (_, mut changes) = scope.monitor_scope();
    assert!(changes.next().now_or_never().is_none());
    scope.join(atom!("group"), &member.pid()).unwrap();
    assert!(matches!(first(&mut changes).await, pg::Event::Join { .. }));
    drop(member);
    assert!(matches!(first(&mut changes).await, pg::Event::Leave { .. }));
    node.shutdown(LIMIT).await;
    assert_eq!(timeout(LIMIT, changes.count()).await.unwrap(), 0);
}
