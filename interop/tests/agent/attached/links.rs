use std::time::Duration;

use anyhow::Result;
use trunkline_interop::otp::Epmd;
use trunkline_reconcile::{Config, PeerState};

use crate::attached::site::{Agent, NO_MESH, name, neighbours, recorded, start, until, until_on};

#[tokio::test(flavor = "multi_thread")]
async fn listed_nodes_are_connected_and_the_application_sees_no_agent() -> Result<()> {
    let epmd = Epmd::start()?;
    let nodes = [
        start(&epmd, 1, NO_MESH)?,
        start(&epmd, 2, NO_MESH)?,
        start(&epmd, 3, NO_MESH)?,
    ];
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=3);
    agent.until_connected(2).await;
    assert_eq!(
        neighbours(&nodes[0])?,
        "['app2@127.0.0.3','app3@127.0.0.4']"
    );
    until_on(&nodes[1], "nodes()", "['app1@127.0.0.2']");
    assert_eq!(
        nodes[0].eval("nodes(hidden)")?,
        "['rem-trunkline-app1@127.0.0.2']"
    );
    agent.until_said("attached · app1@127.0.0.2").await;
    agent.until_said("connected · app2@127.0.0.3").await;
    for node in &nodes {
        assert!(!node.output().contains("ERROR"), "{}", node.output());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn link_changes_made_by_others_reach_the_agent() -> Result<()> {
    let epmd = Epmd::start()?;
    // OTP 25's `rex` asks each new peer for its features. If the disconnect comes first, that message
    // or its answer would dial again.
    let args = [NO_MESH, &["-kernel", "dist_auto_connect", "never"]].concat();
    let a = start(&epmd, 1, &args)?;
    let _b = start(&epmd, 2, &args)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.until_said("attached").await;
    until("it is up", || agent.cluster.status().engine.up).await;
    let links = || agent.cluster.status().engine.links;
    a.eval("net_kernel:connect_node('app2@127.0.0.3')")?;
    until("the link is known", || links().contains(&name(2))).await;
    a.eval("erlang:disconnect_node('app2@127.0.0.3')")?;
    until("its end is known", || links().is_empty()).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_topologies_side_by_side_prune_only_their_own() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let mut others = vec![];
    for i in 2..=4 {
        others.push(start(&epmd, i, NO_MESH)?);
    }
    let config = crate::attached::site::quick();
    let cookie = crate::attached::site::COOKIE;
    let agent = Agent::with(&epmd, 1, cookie, &["web", "db"], config).await?;
    agent.list_in(0, [1, 2, 3]);
    agent.list_in(1, [1, 3, 4]);
    agent.until_connected(3).await;
    // n3 leaves one of its two topologies. n2 leaves its only one, and dies.
    agent.list_in(0, [1]);
    drop(others.remove(0));
    agent.until_said("forgotten · app2@127.0.0.3").await;
    assert_eq!(agent.state(2), None);
    assert_eq!(agent.state(3), Some(PeerState::Connected));
    assert_eq!(neighbours(&a)?, "['app3@127.0.0.4','app4@127.0.0.5']");
    assert_eq!(
        recorded(&others[0])?,
        "[{up,'app1@127.0.0.2'}]",
        "n3 keeps its link"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_net_ticktime_is_followed() -> Result<()> {
    let epmd = Epmd::start()?;
    let args = [NO_MESH, &["-kernel", "net_ticktime", "4"]].concat();
    let a = start(&epmd, 1, &args)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.until_said("attached").await;
    let watched = std::time::Instant::now();
    while watched.elapsed() < Duration::from_secs(12) {
        assert_eq!(a.eval("nodes(hidden)")?, "['rem-trunkline-app1@127.0.0.2']");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert!(!agent.has_said("not attached"), "{:?}", agent.said());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn other_clustering_tools_are_logged_once_and_left_alone() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    a.eval("register('Elixir.DNSCluster', spawn(fun() -> receive stop -> ok end end))")?;
    a.eval("application:load({application, libcluster, []}), application:start(libcluster)")?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent
        .until_said("dns_cluster also runs in the application")
        .await;
    agent.until_said("libcluster is loaded").await;
    Ok(())
}
