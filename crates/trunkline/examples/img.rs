//! The service that `docs/guides/rust.md` deploys beside the Elixir application `shop`.

use trunkline::{Bytes, Node, Topology, atom, tokio};

// musl's own allocator is slow, because it maps and unmaps each large binary.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn invert(pixels: Bytes) -> Bytes {
    pixels.iter().map(|pixel| !pixel).collect()
}

#[tokio::main]
async fn main() -> Result<(), trunkline::Error> {
    tracing_subscriber::fmt().init();
    let node = Node::from_env()?.start().await?;

    // Peers can call from now on, so export at once. Two calls run at a time, and eight more may wait.
    node.export_blocking("Elixir.Img", "invert", 2, invert);
    node.max_waiting("Elixir.Img", "invert", 8);

    // Callers find the node by this member of a group. It leaves the group first at a stop.
    let member = node.process();
    node.pg("services").join(atom!("img"), &member.pid())?;

    if std::env::var_os("FLY_APP_NAME").is_some() {
        let shop = Topology::new("fly").option("app", "shop");
        node.join(shop.option("node_basename", "learn")).await?;
    }
    node.run().await
}
