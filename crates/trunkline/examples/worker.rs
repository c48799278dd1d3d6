//! A supervised worker that Elixir calls.
//!
//! ```text
//! RELEASE_COOKIE=secret cargo run -p trunkline --example worker
//! iex> GenServer.call({:words, :"worker@127.0.0.1"}, {:count, "to be or not to be"})
//! %{distinct: 4, words: 6}
//! ```

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use trunkline::{Context, GenServer, Node, Reply, Restart};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Count(String),
    Total,
}

#[derive(Serialize)]
struct Count {
    words: usize,
    distinct: usize,
}

#[derive(Default)]
struct Words {
    total: usize,
}

impl GenServer for Words {
    type Call = Request;
    type Cast = ();

    async fn call(&mut self, request: Request, _: &mut Context) -> Reply {
        match request {
            Request::Count(text) => {
                let words = text.split_whitespace().count();
                let distinct = text.split_whitespace().collect::<HashSet<_>>().len();
                self.total += words;
                Count { words, distinct }.into()
            }
            Request::Total => self.total.into(),
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let cookie = std::env::var("RELEASE_COOKIE")?;
    let node = Node::builder("worker@127.0.0.1");
    let node = node.cookie(cookie).start().await?;
    let restart = Restart::permanent();
    node.supervise("words", restart, Words::default).await?;
    Ok(node.run().await?)
}
