//! The attached agent between nodes of different releases.

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Release};
use trunkline_reconcile::Config;

use crate::attached::site::{Agent, NO_MESH, neighbours, start, start_on};

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_beside_the_oldest_otp_connects_it_and_sees_links_end() -> Result<()> {
    let older = Release::oldest();
    let epmd = Epmd::start()?;
    let a = start_on(older, &epmd, 1, NO_MESH)?;
    let b = start(&epmd, 2, NO_MESH)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_connected(1).await;
    drop(b);
    agent
        .until_said("connection lost: connection_closed · app2@127.0.0.3")
        .await;
    let _b = start_on(older, &epmd, 2, NO_MESH)?;
    agent.until_connected(1).await;
    assert_eq!(neighbours(&a)?, "['app2@127.0.0.3']");
    assert!(!a.output().contains("ERROR"), "{}", a.output());
    Ok(())
}
