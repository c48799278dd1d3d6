//! A client of the GenServer `Shop.Stock` of `docs/guides/rust.md`.
//!
//! ```text
//! RELEASE_COOKIE=secret cargo run -p trunkline --example client -- app@127.0.0.1
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};
use trunkline::{Error, Node, NodeName, atom};

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Request<'a> {
    Put(&'a str, u32),
    Take(&'a str, u32),
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Refusal {
    SoldOut,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let app = std::env::args().nth(1).ok_or("usage: client NODE")?;
    let app: NodeName = app.parse().map_err(Error::from)?;
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder("client@127.0.0.1").cookie(cookie);
    let node = node.hidden().start().await?;

    let stock = (&atom!("Elixir.Shop.Stock"), &app);
    let limit = Duration::from_secs(30);
    node.cast(stock, Request::Put("apples", 5)).await?;
    for _ in 0..2 {
        let take = Request::Take("apples", 3);
        let left: Result<u32, Refusal> = node.call(stock, take, limit).await?;
        println!("{left:?}");
    }
    node.shutdown(limit).await;
    Ok(())
}
