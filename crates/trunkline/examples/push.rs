//! A service that pushes to a Phoenix channel: counts the orders that the app broadcasts, and sends
//! each new total to the browsers that have joined `"shop:sales"`.
//!
//! ```text
//! RELEASE_COOKIE=secret cargo run -p trunkline --example push -- app@127.0.0.1
//! js> channel = socket.channel("shop:sales"); channel.on("sold", console.log); channel.join()
//! iex> ShopWeb.Endpoint.broadcast("orders", "placed", %{item: "apples", count: 3})
//! ```

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use trunkline::{Error, Node, NodeName, Subscription, Topology};

const PUBSUB: &str = "Shop.PubSub";

#[derive(Deserialize)]
#[serde(rename = "Elixir.Phoenix.Socket.Broadcast")]
struct Broadcast {
    event: String,
    payload: Order,
}

#[derive(Deserialize)]
struct Order {
    item: String,
    count: u32,
}

/// A plain map in Elixir, so the app needs no JSON encoder for it.
#[derive(Serialize)]
struct Sold {
    item: String,
    total: u64,
}

async fn count(node: &Node, mut orders: Subscription<Broadcast>) -> Result<(), Error> {
    let mut totals = HashMap::<String, u64>::new();
    while let Some(message) = orders.next().await {
        match message {
            Ok(Broadcast { event, payload }) if event == "placed" => {
                let Order { item, count } = payload;
                let total = totals.entry(item.clone()).or_default();
                *total += u64::from(count);
                let total = *total;
                node.endpoint_broadcast(PUBSUB, "shop:sales", "sold", Sold { item, total })
                    .await?;
            }
            Ok(_) => {}
            Err(error) => tracing::warn!("skipped a message: {error}"),
        }
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt().init();
    let app = std::env::args().nth(1).ok_or("usage: push NODE")?;
    let app: NodeName = app.parse().map_err(Error::from)?;
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder("push@127.0.0.1");
    let node = node.cookie(cookie).start().await?;

    let orders = node.subscribe(PUBSUB, "orders").await?;
    node.join(Topology::nodes([&app])).await?;
    // The subscription ends when `run` stops the node.
    tokio::try_join!(node.run(), count(&node, orders))?;
    Ok(())
}
