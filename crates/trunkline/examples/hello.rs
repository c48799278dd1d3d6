//! A Rust node that Elixir calls.

use trunkline::{Node, tokio};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder("rust@127.0.0.1");
    let node = node.cookie(cookie).start().await?;
    node.export("Elixir.Calc", "add", async |(a, b): (i64, i64)| a + b);
    Ok(node.run().await?)
}
