//! The source stops listing half of the nodes, although they still run.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};

use crate::attached::site::{Agent, NO_MESH, name, quick, recorded, start, until_on};

/// How long the source is wrong: many times the agents' grace period.
const WHILE: Duration = Duration::from_secs(15);

const ALARM: &str = "of 6 nodes, which are alive";

async fn fleet(epmd: &Epmd, args: &[&str]) -> Result<(Vec<Otp>, Vec<Agent>)> {
    let nodes: Vec<_> = (1..=6)
        .map(|i| start(epmd, i, args))
        .collect::<Result<_>>()?;
    let mut agents = vec![];
    for i in 1..=6 {
        let agent = Agent::start(epmd, i, quick()).await?;
        agent.list(1..=6);
        agents.push(agent);
    }
    for agent in &agents {
        agent.until_connected(5).await;
    }
    Ok((nodes, agents))
}

#[tokio::test(flavor = "multi_thread")]
async fn list_that_loses_half_of_its_nodes_costs_no_link() -> Result<()> {
    for args in [&[][..], NO_MESH] {
        let epmd = Epmd::start()?;
        let (nodes, agents) = fleet(&epmd, args).await?;
        agents.iter().for_each(|agent| agent.list(1..=3));
        for agent in &agents {
            agent.until_said(ALARM).await;
        }
        tokio::time::sleep(WHILE).await;
        for (node, agent) in nodes.iter().zip(&agents) {
            assert!(!recorded(node)?.contains("{down,"), "{}", recorded(node)?);
            assert_eq!(agent.count(ALARM), 1, "{:?}", agent.said());
        }
        agents.iter().for_each(|agent| agent.list(1..=6));
        for agent in &agents {
            agent.until_said("the answers look right again").await;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn unlisted_node_that_global_excludes_returns() -> Result<()> {
    for args in [&[][..], NO_MESH] {
        let epmd = Epmd::start()?;
        let (nodes, agents) = fleet(&epmd, args).await?;
        agents.iter().for_each(|agent| agent.list(1..=3));
        agents[5].until_said(ALARM).await;
        // In OTP's own mesh `global` cuts the other links of one of the two as well.
        nodes[5].eval(&format!("erlang:disconnect_node('{}')", name(2)))?;
        agents[5].until_said("lost: disconnect").await;
        for node in &nodes {
            until_on(node, "length(nodes())", "5");
        }
    }
    Ok(())
}
