//! The bound on the unread messages of a subscription.

use futures_util::FutureExt as _;
use tokio::time::timeout;
use trunkline::{Node, Subscription, Term, term};

use crate::logs::Logs;
use crate::node::{LIMIT, alone, client_of};

type Numbered = Subscription<(u32, Term)>;

/// A bound for ten messages with [`padding`] of 10,000 bytes.
const TEN: usize = 105_000;

const WARNING: &str = "slow subscriber";

fn padding(bytes: usize) -> Term {
    Term::binary(vec![0; bytes])
}

async fn subscribe(node: &Node) -> Numbered {
    node.subscribe("App.PubSub", "news").await.unwrap()
}

async fn broadcast(node: &Node, number: u32, padding: &Term) {
    let sent = node.broadcast("App.PubSub", "news", (number, padding));
    sent.await.unwrap();
}

async fn next(subscription: &mut Numbered) -> u32 {
    let message = timeout(LIMIT, subscription.next()).await;
    message.unwrap().unwrap().unwrap().0
}

/// Returns when the worker of `to` has delivered all that `from` has broadcast.
async fn flush(from: &Node, to: &Node) {
    let mut marks = to.subscribe::<u8>("App.PubSub", "marks").await.unwrap();
    from.broadcast("App.PubSub", "marks", 0).await.unwrap();
    timeout(LIMIT, marks.next()).await.unwrap();
}

#[tokio::test]
async fn slow_subscriber_loses_the_oldest_with_one_warning_and_others_lose_nothing() {
    let (logs, node, padding) = (Logs::start(), alone().await, padding(10_000));
    let mut slow = subscribe(&node).await.max_unread(TEN);
    let mut other = subscribe(&node).await;
    let peer = client_of(&node).await;
    for (round, from) in [(1, &peer), (2, &node)] {
        for number in 0..100 {
            broadcast(from, number, &padding).await;
        }
        flush(from, &node).await;
        assert_eq!((slow.dropped(), other.dropped()), (90 * round, 0));
        for number in 0..100 {
            assert_eq!(next(&mut other).await, number);
        }
        for number in 90..100 {
            assert_eq!(next(&mut slow).await, number);
        }
        assert!(slow.next().now_or_never().is_none());
    }
    let warnings = logs.with(WARNING);
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    for part in ["WARN", "105000 bytes", "topic \"news\"", "max_unread"] {
        assert!(warnings[0].contains(part), "{warnings:?}");
    }
}

#[tokio::test]
async fn default_bound_is_256_mib() {
    let (node, padding) = (alone().await, padding((8 << 20) - 1000));
    let mut slow = subscribe(&node).await;
    for number in 0..35 {
        broadcast(&node, number, &padding).await;
    }
    flush(&node, &node).await;
    assert_eq!((slow.dropped(), next(&mut slow).await), (3, 3));
}

#[tokio::test]
async fn newest_message_stays_even_if_it_exceeds_the_bound() {
    let node = alone().await;
    let mut slow = subscribe(&node).await.max_unread(TEN);
    for number in 0..5 {
        broadcast(&node, number, &padding(10)).await;
    }
    broadcast(&node, 5, &padding(2 * TEN)).await;
    flush(&node, &node).await;
    assert_eq!((slow.dropped(), next(&mut slow).await), (5, 5));
    assert!(slow.next().now_or_never().is_none());
    broadcast(&node, 6, &padding(2 * TEN)).await;
    assert_eq!((next(&mut slow).await, slow.dropped()), (6, 5));
}

#[tokio::test]
async fn tiny_messages_are_bounded_and_the_stream_ends_with_the_node() {
    let node = alone().await;
    let mut slow = subscribe(&node).await.max_unread(TEN);
    for number in 0..2000 {
        broadcast(&node, number, &Term::nil()).await;
    }
    flush(&node, &node).await;
    assert!(2000 - slow.dropped() < TEN as u64 / 128);
    node.shutdown(LIMIT).await;
    assert!(timeout(LIMIT, slow.next()).await.unwrap().is_none());
}

/// The whole burst is in the worker's mailbox before the worker or the subscriber runs.
#[tokio::test]
async fn subscriber_that_keeps_up_loses_nothing_in_a_burst_above_the_bound() {
    let (logs, node, padding) = (Logs::start(), alone().await, padding(10_000));
    for max in [TEN, 0] {
        let mut fast = subscribe(&node).await.max_unread(max);
        let reader = tokio::spawn(async move {
            for number in 0..1000 {
                assert_eq!(next(&mut fast).await, number);
            }
            fast.dropped()
        });
        for number in 0..1000 {
            broadcast(&node, number, &padding).await;
        }
        assert_eq!(reader.await.unwrap(), 0);
    }
    assert_eq!(logs.with(WARNING), [""; 0]);
}

#[tokio::test]
async fn local_message_is_not_subject_to_the_limits_of_decoding() {
    let node = alone().await;
    let mut news = subscribe(&node).await;
    let deep = (0..20_000).fold(Term::nil(), |inner, _| term!({ (inner) }));
    broadcast(&node, 1, &deep).await;
    assert_eq!(next(&mut news).await, 1);
}
