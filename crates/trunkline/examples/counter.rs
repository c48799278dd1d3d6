//! A counter that two local nodes share. `docs/guides/rust-services.md` runs it.

use std::time::Duration;

use trunkline::{Context, GenServer, Node, Reply, Restart, Topology};

struct Counter(u64);

impl GenServer for Counter {
    type Call = u64;
    type Cast = ();

    async fn call(&mut self, add: u64, _: &mut Context) -> Reply {
        self.0 += add;
        self.0.into()
    }
}

#[tokio::main]
async fn main() -> Result<(), trunkline::Error> {
    let node = Node::from_env()?.start().await?;
    let both = Topology::nodes(["a@127.0.0.1", "b@127.0.0.1"]);
    node.join(both).await?;
    let counter = node.singleton("counter", Restart::default(), || Counter(0));
    let count: u64 = counter.await?.call(1, Duration::from_secs(5)).await?;
    println!("the count is {count}");
    node.run().await
}
