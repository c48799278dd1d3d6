//! A bridge: hears of orders through Phoenix.PubSub, asks the app for the price by `erpc`, and
//! broadcasts an invoice.
//!
//! ```text
//! RELEASE_COOKIE=secret cargo run -p trunkline --example bridge -- app@127.0.0.1
//! iex> Phoenix.PubSub.broadcast(Shop.PubSub, "orders", %{item: "apples", count: 3})
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};
use trunkline::{Error, Node, NodeName, Topology};

#[derive(Deserialize)]
struct Order {
    item: String,
    count: u32,
}

#[derive(Serialize)]
#[serde(rename = "Elixir.Shop.Invoice")]
struct Invoice {
    item: String,
    cents: u64,
}

async fn bill(node: &Node, app: &NodeName, order: Result<Order, Error>) -> Result<(), Error> {
    let Order { item, count } = order?;
    let limit = Duration::from_secs(30);
    let price = node.erpc::<u32>(app, "Elixir.Shop", "price!", (&item,), limit);
    let cents = u64::from(price.await?) * u64::from(count);
    let invoice = Invoice { item, cents };
    node.broadcast("Shop.PubSub", "invoices", invoice).await
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let app = std::env::args().nth(1).ok_or("usage: bridge NODE")?;
    let app: NodeName = app.parse().map_err(Error::from)?;
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder("bridge@127.0.0.1");
    let node = node.cookie(cookie).start().await?;

    let mut orders = node.subscribe("Shop.PubSub", "orders").await?;
    node.join(Topology::nodes([&app])).await?;
    while let Some(order) = orders.next().await {
        if let Err(error) = bill(&node, &app, order).await {
            eprintln!("no invoice: {error}");
        }
    }
    Ok(())
}
