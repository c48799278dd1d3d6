//! A node that shares a running database with other nodes refuses `trunkline leave`.

use anyhow::Result;
use trunkline_cluster::membership::check_databases;
use trunkline_interop::otp::{Epmd, Otp, Release};
use trunkline_interop::ra;
use trunkline_node::Node;
use trunkline_proto::Cookie;

use crate::attached::site::{COOKIE, name, start, start_on, until_on};

/// Three nodes with one schema.
fn with_mnesia(epmd: &Epmd) -> Result<Vec<Otp>> {
    let nodes: Vec<_> = (1..=3)
        .map(|i| start(epmd, i, &[]))
        .collect::<Result<_>>()?;
    for node in &nodes {
        node.eval("ok = mnesia:start()")?;
        let others = format!("mnesia:change_config(extra_db_nodes, ['{}'])", name(1));
        node.eval(&others)?;
    }
    for node in &nodes {
        until_on(node, "length(mnesia:system_info(running_db_nodes))", "3");
    }
    Ok(nodes)
}

/// Why node `i` may not leave.
async fn refusal(epmd: &Epmd, i: u8) -> Result<Option<String>> {
    let caller = Node::builder("caller@127.0.0.1".parse()?).cookie(Cookie::new(COOKIE.as_bytes())?);
    let caller = caller.epmd_port(epmd.port).start().await?;
    caller.connect(&name(i).into()).await?;
    let checked = check_databases(&caller, &name(i)).await;
    caller.shutdown(std::time::Duration::from_secs(5)).await;
    Ok(checked.err().map(|why| why.to_string()))
}

#[tokio::test(flavor = "multi_thread")]
async fn member_of_mnesia_does_not_leave_the_others() -> Result<()> {
    let epmd = Epmd::start()?;
    let nodes = with_mnesia(&epmd)?;
    let why = "Mnesia on app2@127.0.0.3 has other running members, app1@127.0.0.2, app3@127.0.0.4";
    assert_eq!(refusal(&epmd, 2).await?.as_deref(), Some(why));
    nodes[1].eval("stopped = mnesia:stop()")?;
    assert_eq!(refusal(&epmd, 2).await?, None);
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
    // Ra runs, but has no cluster.
    assert_eq!(refusal(&epmd, 1).await?, None);
    let members = (1..=3).map(|i| format!("{{log, '{}'}}", name(i)));
    let members = members.collect::<Vec<_>>().join(", ");
    let machine = "{simple, fun erlang:'+'/2, 0}";
    nodes[0].eval(&format!(
        "{{ok, _, []}} = ra:start_cluster(default, log, {machine}, [{members}])"
    ))?;
    until_on(&nodes[0], "length(ets:tab2list(ra_leaderboard))", "1");
    let why = "Ra (Khepri, quorum queues) on app1@127.0.0.2 has other running members, app2@127.0.0.3, app3@127.0.0.4";
    assert_eq!(refusal(&epmd, 1).await?.as_deref(), Some(why));
    assert_eq!(nodes[0].eval("length(nodes())")?, "2");
    // Members that are down don't keep the node from leaving.
    drop(nodes.split_off(1));
    until_on(&nodes[0], "nodes()", "[]");
    assert_eq!(refusal(&epmd, 1).await?, None);
    Ok(())
}
