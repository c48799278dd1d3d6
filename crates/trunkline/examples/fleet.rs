//! Nodes that find each other and share work through a process group.
//!
//! ```text
//! for n in 1 2 3 4 5; do RELEASE_COOKIE=secret cargo run -p trunkline --example fleet -- $n & done
//! iex> :pg.start_link(:fleet)
//! iex> for pid <- :pg.get_members(:fleet, :squares), do: GenServer.call(pid, 7)
//! ```

use std::time::Duration;

use trunkline::{Context, GenServer, Node, Reply, Topology, atom};

struct Squares;

impl GenServer for Squares {
    type Call = i32;
    type Cast = ();

    async fn call(&mut self, number: i32, _: &mut Context) -> Reply {
        i64::from(number).pow(2).into()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let number = std::env::args().nth(1).ok_or("usage: fleet NUMBER")?;
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder(format!("fleet{number}@127.0.0.1"));
    let node = node.cookie(cookie).start().await?;

    let server = node.start_server("squares", Squares).await?;
    node.pg("fleet").join(atom!("squares"), &server)?;

    // On several machines: Topology::dns("fleet.internal"), or any other strategy.
    let this_host = Topology::new("local_epmd").option("polling_interval", "1s");
    node.join(this_host).await?;
    let peers = node.wait_for_nodes(4, Duration::from_secs(120)).await?;
    println!("connected to {peers:?}");
    Ok(node.run().await?)
}
