use std::time::Duration;

use anyhow::Result;
use trunkline_interop::otp::Epmd;
use trunkline_reconcile::Config;

use crate::attached::site::{Agent, COOKIE, NO_MESH, name, start, start_with, until};

fn reason(agent: &Agent, i: u8) -> Option<&'static str> {
    let status = agent.cluster.status().engine;
    let peer = status.peers.into_iter().find(|peer| peer.node == name(i))?;
    peer.reason.map(|reason| reason.code())
}

#[tokio::test(flavor = "multi_thread")]
async fn cookie_mismatch_is_reported_and_adds_few_lines_to_the_peers_log() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let b = start_with(&epmd, 2, "another_cookie", NO_MESH)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_said("cannot connect (cookie_mismatch)").await;
    assert_eq!(reason(&agent, 2), Some("cookie_mismatch"));
    // One line for the node's dial and one for the agent's cookie check.
    let lines = || b.output().matches("Connection attempt from node").count();
    until("both are in its log", || lines() >= 2).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(lines(), 2, "{}", b.output());

    // After a restart with the right cookie, the peer is retried long before the backoff of ten
    // minutes ends.
    drop(b);
    let _b = start(&epmd, 2, NO_MESH)?;
    let connected = || agent.cluster.status().engine.connected() == 1;
    until("it is connected", connected).await;
    drop(a);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_reports_its_own_wrong_cookie() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let agent = Agent::with(&epmd, 1, "wrong", &["web"], Config::default()).await?;
    agent.until_said("not attached (cookie_mismatch)").await;
    assert!(!agent.said().join(" ").contains(COOKIE));
    drop(a);
    let _a = start_with(&epmd, 1, "wrong", NO_MESH)?;
    until("it attaches after the restart", || {
        agent.has_said("attached · ")
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_attaches_when_the_application_sets_the_cookie_at_run_time() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start_with(&epmd, 1, "cookie_of_the_boot", NO_MESH)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    // With the lasting backoff the fourth attempt would come after the deadline.
    let refusals = || a.output().matches("Connection attempt from node").count();
    until("four refusals", || refusals() >= 4).await;
    a.eval(&format!("erlang:set_cookie({COOKIE})"))?;
    agent.until_said("attached · ").await;
    assert_eq!(agent.count("not attached (cookie_mismatch)"), 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn second_agent_is_refused_and_the_first_stays_attached() -> Result<()> {
    let epmd = Epmd::start()?;
    let _a = start(&epmd, 1, NO_MESH)?;
    let first = Agent::start(&epmd, 1, Config::default()).await?;
    first.until_said("attached").await;
    let second = Agent::start(&epmd, 1, Config::default()).await?;
    second.until_said("another agent serves that node").await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(!first.has_said("not attached"), "{:?}", first.said());
    drop(first);
    second.until_said("attached · ").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_never_asked_to_dial_a_dead_peer() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    // A peer that may be starting is reported after eight of these waits.
    let backoff = Duration::from_millis(250);
    let config = Config {
        backoff_min: backoff,
        backoff_max: backoff,
        ..Config::default()
    };
    let agent = Agent::start(&epmd, 1, config).await?;
    agent.list([1, 9]);
    agent.until_said("cannot connect (not_registered)").await;
    assert_eq!(reason(&agent, 9), Some("not_registered"));
    // The node was never asked to dial it, so it has no atom of that name.
    assert!(
        a.eval("list_to_existing_atom(\"app9@127.0.0.10\")")
            .is_err()
    );
    assert!(!a.output().contains("ERROR"), "{}", a.output());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn not_allowed_from_a_peer_is_reported() -> Result<()> {
    let epmd = Epmd::start()?;
    let _a = start(&epmd, 1, NO_MESH)?;
    let b = start(&epmd, 2, NO_MESH)?;
    b.eval("net_kernel:allow(['somebody@else'])")?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_said("cannot connect (not_allowed)").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_that_only_the_attached_node_cannot_reach_has_its_own_reason() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let _b = start(&epmd, 2, NO_MESH)?;
    // The node uses a different cookie for that peer only.
    a.eval("erlang:set_cookie('app2@127.0.0.3', other)")?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_said("cannot connect (differs_from_here)").await;
    Ok(())
}
