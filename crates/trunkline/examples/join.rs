//! Joins the Elixir app `shop` on Fly.io, as `docs/guides/rust.md` shows.

use trunkline::{Error, Node, Topology};

async fn join(node: &Node) -> Result<(), Error> {
    let shop = Topology::new("fly").option("app", "shop");
    node.join(shop.option("node_basename", "learn")).await?;
    node.wait_for_first_round().await;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    tracing_subscriber::fmt().init();
    let node = Node::from_env()?.start().await?;
    join(&node).await?;
    println!("the node has {} peers", node.list().len());
    node.run().await
}
