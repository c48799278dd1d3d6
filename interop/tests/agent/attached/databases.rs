//! A node that shares a running database with other nodes does not leave them.

use anyhow::Result;
use trunkline_cluster::{AttachConfig, Attached, Member as _};
use trunkline_interop::otp::{Epmd, Otp, Release};
use trunkline_interop::ra;
use trunkline_proto::Cookie;

use crate::attached::site::{Agent, COOKIE, name, quick, recorded, start, start_on, until_on};

/// Three nodes with one schema, and a fourth without a database.
fn with_mnesia(epmd: &Epmd) -> Result<Vec<Otp>> {
    let nodes: Vec<_> = (1..=4)
        .map(|i| start(epmd, i, &[]))
        .collect::<Result<_>>()?;
    for node in &nodes[..3] {
        node.eval("ok = mnesia:start()")?;
        let others = format!("mnesia:change_config(extra_db_nodes, ['{}'])", name(1));
        node.eval(&others)?;
    }
    for node in &nodes[..3] {
        until_on(node, "length(mnesia:system_info(running_db_nodes))", "3");
    }
    Ok(nodes)
}

async fn attached(epmd: &Epmd, i: u8) -> Result<Attached> {
    let mut config = AttachConfig::new(name(i), Cookie::new(COOKIE.as_bytes())?);
    config.epmd_port = epmd.port;
    let (attached, _) = Attached::start(config).await?;
    until_attached(&attached).await;
    Ok(attached)
}

async fn until_attached(attached: &Attached) {
    let end = tokio::time::Instant::now() + crate::attached::site::SOON;
    while attached.links().await.is_err() {
        assert!(tokio::time::Instant::now() < end, "never attached");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unlisted_mnesia_member_stays_and_logs_why() -> Result<()> {
    let epmd = Epmd::start()?;
    let nodes = with_mnesia(&epmd)?;
    let mut agents = vec![];
    for i in 1..=4 {
        let agent = Agent::start(&epmd, i, quick()).await?;
        agent.list(1..=4);
        agents.push(agent);
    }
    for agent in &agents {
        agent.until_connected(3).await;
    }
    agents.iter().for_each(|agent| agent.list([1, 2, 4]));
    let why = "cannot leave: Mnesia on app3@127.0.0.4 has other running members, app1@127.0.0.2, app2@127.0.0.3";
    agents[2].until_said(why).await;
    let status = agents[2].cluster.status().engine.topologies;
    assert!(status[0].stays.is_some() && !status[0].left);
    // The others still see it, and no link was lost.
    agents[0]
        .until_said("unlisted but connected · app3@127.0.0.4")
        .await;
    for node in &nodes {
        assert!(!recorded(node)?.contains("{down,"), "{}", recorded(node)?);
    }
    // It leaves when the database has stopped.
    nodes[2].eval("stopped = mnesia:stop()")?;
    agents[2]
        .until_said("no longer listed, it leaves the others")
        .await;
    until_on(&nodes[2], "nodes()", "[]");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_with_mnesia_is_not_asked_to_leave() -> Result<()> {
    let epmd = Epmd::start()?;
    let nodes = with_mnesia(&epmd)?;
    let fourth = attached(&epmd, 4).await?;
    nodes[3].eval(&format!("net_kernel:connect_node('{}')", name(1)))?;
    until_on(&nodes[3], "length(nodes())", "3");
    let refused = fourth.ask_leave(name(2)).await.unwrap_err().to_string();
    let why = "Mnesia on app2@127.0.0.3 has other running members, app1@127.0.0.2, app3@127.0.0.4";
    assert_eq!(refused, why);
    assert_eq!(nodes[1].eval("length(nodes())")?, "3");
    nodes[1].eval("stopped = mnesia:stop()")?;
    fourth.ask_leave(name(2)).await?;
    until_on(&nodes[1], "nodes()", "[]");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_a_ra_cluster_does_not_leave_the_others() -> Result<()> {
    let epmd = Epmd::start()?;
    let paths = ra::code_path()?;
    let mut args = vec!["-pa"];
    args.extend(paths.iter().filter_map(|path| path.to_str()));
    let data = tempfile::tempdir()?;
    let mut nodes = vec![];
    for i in 1..=3 {
        // OTP 29 doesn't load the modules of Debian 12's Ra.
        let node = start_on(Release::within(..=28), &epmd, i, &args)?;
        let folder = data.path().join(i.to_string());
        node.eval(&format!("application:set_env(ra, data_dir, {folder:?})"))?;
        node.eval("{ok, _} = application:ensure_all_started(ra), ra_system:start_default()")?;
        nodes.push(node);
    }
    let first = attached(&epmd, 1).await?;
    // Ra runs, but has no cluster.
    first.leave().await?;
    let members = (1..=3).map(|i| format!("{{log, '{}'}}", name(i)));
    let members = members.collect::<Vec<_>>().join(", ");
    let machine = "{simple, fun erlang:'+'/2, 0}";
    nodes[0].eval(&format!(
        "{{ok, _, []}} = ra:start_cluster(default, log, {machine}, [{members}])"
    ))?;
    until_on(&nodes[0], "length(ets:tab2list(ra_leaderboard))", "1");
    let why = "Ra (Khepri, quorum queues) on app1@127.0.0.2 has other running members, app2@127.0.0.3, app3@127.0.0.4";
    assert_eq!(first.leave().await.unwrap_err().to_string(), why);
    assert_eq!(nodes[0].eval("length(nodes())")?, "2");
    // Members that are down don't keep the node from leaving.
    drop(nodes.split_off(1));
    until_on(&nodes[0], "nodes()", "[]");
    first.leave().await?;
    Ok(())
}
