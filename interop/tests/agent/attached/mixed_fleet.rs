//! The attached agent between nodes of different releases.

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Release};
use trunkline_reconcile::Config;

use crate::attached::site::{
    Agent, NO_MESH, neighbours, quick, recorded, start, start_on, until_on,
};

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

#[tokio::test(flavor = "multi_thread")]
async fn node_leaves_a_mixed_mesh_and_the_others_keep_their_links() -> Result<()> {
    let older = Release::oldest();
    let epmd = Epmd::start()?;
    let nodes = [
        start(&epmd, 1, &[])?,
        start_on(older, &epmd, 2, &[])?,
        start_on(older, &epmd, 3, &[])?,
    ];
    let mut agents = vec![];
    for i in 1..=3 {
        let agent = Agent::start(&epmd, i, quick()).await?;
        agent.list(1..=3);
        agents.push(agent);
    }
    for agent in &agents {
        agent.until_connected(2).await;
    }
    agents.iter().for_each(|agent| agent.list(1..=2));
    agents[2].until_said("it leaves the others").await;
    until_on(&nodes[2], "nodes()", "[]");
    for (node, agent) in nodes.iter().zip(&agents).take(2) {
        agent.until_said("forgotten · app3@127.0.0.4").await;
        assert_eq!(
            recorded(node)?.matches("{down,").count(),
            1,
            "{}",
            recorded(node)?
        );
    }
    Ok(())
}
