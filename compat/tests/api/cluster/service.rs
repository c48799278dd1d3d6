//! A service that is deployed like a release, and bounds what waits for it.
#![expect(dead_code, reason = "the code only has to compile")]

use trunkline::{Cookie, Error, NoCookie, Node, NodeBuilder, Subscription};

async fn start_from_the_variables_of_a_release() -> Result<Node, Error> {
    let builder: NodeBuilder<Cookie> = Node::from_env()?;
    builder.run_abandoned_calls().start().await
}

/// The option needs no cookie, and works in a `const fn`.
const fn finish_every_call(builder: NodeBuilder<NoCookie>) -> NodeBuilder<NoCookie> {
    builder.run_abandoned_calls()
}

fn refuse_calls_above(node: &Node, waiting: usize) {
    node.export_blocking("Elixir.Calc", "square", 4, |n: u32| u64::from(n).pow(2));
    node.max_waiting("Elixir.Calc", "square", waiting);
}

async fn count_lost_messages(prices: Subscription<u32>, bytes: usize) -> Result<u64, Error> {
    let mut prices: Subscription<u32> = prices.max_unread(bytes);
    while let Some(price) = prices.next().await {
        println!("{}", price?);
    }
    Ok(prices.dropped())
}

/// The bound and its counter ask nothing of the type of the messages.
fn keep_only_the_newest<M>(subscription: Subscription<M>) -> (u64, Subscription<M>) {
    let subscription = subscription.max_unread(0);
    (Subscription::dropped(&subscription), subscription)
}
