//! Nodes on which the link watcher can't start, or is killed.

use std::time::Duration;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Evaluator, Otp};
use trunkline_reconcile::Config;

use crate::attached::site::{
    Agent, COOKIE, NO_MESH, SOON, name, neighbours, start, until, until_recorded, until_within,
};

/// The agent polls the links every second and audits them every 30 s. A change seen within this
/// time came from polling.
const SECONDS: Duration = Duration::from_secs(20);

const READ: &str = "polling links every second";

/// Node `i`, whose `eval` takes calls only.
fn caller(evaluator: Evaluator, epmd: &Epmd, i: u8) -> Result<Otp> {
    Otp::of_calls(evaluator, epmd, name(i).as_str(), COOKIE, NO_MESH)
}

#[tokio::test(flavor = "multi_thread")]
async fn links_are_polled_when_the_watcher_cannot_run() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = caller(Evaluator::Absent, &epmd, 1)?;
    let (b, c) = (start(&epmd, 2, NO_MESH)?, start(&epmd, 3, NO_MESH)?);
    // One link is older than the agent.
    c.eval("net_kernel:connect_node('app1@127.0.0.2')")?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    let normal = Agent::start(&epmd, 3, Config::default()).await?;
    agent.list([1, 2, 3]);
    normal.list([3]);
    agent.until_connected(2).await;
    agent.until_said(READ).await;
    assert!(agent.has_said(
        "the node runs no link watcher: erl_eval:exprs/2 returned undef · app1@127.0.0.2 · keep stdlib's erl_eval in the release"
    ));
    let known = |i| agent.cluster.status().engine.links.contains(&name(i));

    // Links that no agent makes or breaks.
    let _d = start(&epmd, 4, NO_MESH)?;
    a.eval("net_kernel:connect_node('app4@127.0.0.5')")?;
    until_within(SECONDS, "the link is seen", || known(4)).await;
    a.eval("disconnect_node('app4@127.0.0.5')")?;
    until_within(SECONDS, "its end is seen", || !known(4)).await;

    // A link that the agent made ends, and is made again.
    drop(b);
    let lost = "connection lost: noticed late · app2@127.0.0.3";
    until_within(SECONDS, "its end is logged", || agent.has_said(lost)).await;
    let _b = start(&epmd, 2, NO_MESH)?;
    agent.until_connected(2).await;
    // The status changes before the line is recorded.
    until("its return is logged", || {
        agent.count("connected · app2") >= 2
    })
    .await;

    assert_eq!(agent.count(READ), 1, "{:?}", agent.said());
    assert_eq!(agent.count("connected · app2"), 2, "{:?}", agent.said());
    assert_eq!(agent.count("connected · app3"), 1, "{:?}", agent.said());
    assert_eq!(agent.count("connection lost"), 1, "{:?}", agent.said());
    assert_eq!(
        a.eval("calls:recorded()")?,
        "[{up,'app3@127.0.0.4'},{up,'app2@127.0.0.3'},{up,'app4@127.0.0.5'},{down,'app4@127.0.0.5'},\
          {down,'app2@127.0.0.3'},{up,'app2@127.0.0.3'}]"
    );
    assert!(!a.output().contains("REPORT"), "{}", a.output());

    // The other node still pushes its link changes.
    assert!(!normal.has_said(READ), "{:?}", normal.said());
    drop(a);
    until_within(SECONDS, "the push", || {
        !normal.cluster.status().engine.links.contains(&name(1))
    })
    .await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn polling_is_not_logged_again_after_the_node_restarts() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = caller(Evaluator::Absent, &epmd, 1)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.until_said(READ).await;
    drop(a);
    until("its end is noticed", || !agent.cluster.status().engine.up).await;
    let a = caller(Evaluator::Absent, &epmd, 1)?;
    let _b = start(&epmd, 2, NO_MESH)?;
    until("it is up again", || agent.cluster.status().engine.up).await;
    a.eval("net_kernel:connect_node('app2@127.0.0.3')")?;
    let known = || agent.cluster.status().engine.links.contains(&name(2));
    until_within(SECONDS, "the link is seen", known).await;
    assert_eq!(agent.count(READ), 1, "{:?}", agent.said());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn watcher_returns_when_erl_eval_is_restored() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = caller(Evaluator::Whole, &epmd, 1)?;
    let _b = start(&epmd, 2, NO_MESH)?;
    // The default audit is due just when the watcher is trusted. A link leaves `nodes()` before its
    // `nodedown` is sent, so that audit could see the last disconnect first.
    let config = Config {
        audit_interval: Duration::from_secs(3600),
        ..Config::default()
    };
    let agent = Agent::start(&epmd, 1, config).await?;
    agent.list(1..=2);
    agent.until_connected(1).await;
    a.lose_evaluator()?;
    agent.until_said(READ).await;
    a.eval("disconnect_node('app2@127.0.0.3')")?;
    let lost = || agent.has_said("connection lost: noticed late");
    until_within(SECONDS, "its end is logged", lost).await;
    agent.until_connected(1).await;

    a.regain_evaluator()?;
    // The agent retries every 30 s, and trusts a watcher that has run for 30 s.
    let back = || agent.has_said("the link watcher runs again, polling has stopped");
    until_within(SOON * 2, "a watcher runs", back).await;
    a.eval("disconnect_node('app2@127.0.0.3')")?;
    agent.until_said("connection lost: disconnect").await;
    assert_eq!(agent.count(READ), 1, "{:?}", agent.said());
    assert_eq!(agent.count("attached"), 1, "{:?}", agent.said());
    Ok(())
}

/// Kills every process there that is linked to the agent.
const KILL: &str = "[exit(P, kill) || P <- processes(), {links,L} <- [process_info(P, links)], \
     lists:any(fun(X) -> is_pid(X) andalso node(X) =:= 'rem-trunkline-app1@127.0.0.2' end, L)]";

#[tokio::test(flavor = "multi_thread")]
async fn killed_watcher_is_restarted() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let b = start(&epmd, 2, NO_MESH)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_connected(1).await;
    // The watcher and the link end together, so the agent gets no event.
    assert_ne!(
        a.eval(&format!(
            "{{{KILL}, erlang:disconnect_node('app2@127.0.0.3')}}"
        ))?,
        "{[],true}"
    );
    let lost = || agent.has_said("connection lost");
    until_within(SECONDS, "the end of the link is seen", lost).await;
    agent.until_connected(1).await;
    assert!(agent.has_said("on the node exited (killed), restarting it · app1@127.0.0.2"));
    assert_eq!(agent.count("attached"), 1, "{:?}", agent.said());
    assert!(!agent.has_said(READ), "{:?}", agent.said());
    // The application saw only the changes that it made itself.
    until_recorded(
        &b,
        "[{up,'app1@127.0.0.2'},{down,'app1@127.0.0.2'},{up,'app1@127.0.0.2'}]",
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn repeatedly_killed_watcher_is_replaced_by_polling() -> Result<()> {
    let epmd = Epmd::start()?;
    let a = start(&epmd, 1, NO_MESH)?;
    let _b = start(&epmd, 2, NO_MESH)?;
    let agent = Agent::start(&epmd, 1, Config::default()).await?;
    agent.list(1..=2);
    agent.until_connected(1).await;
    // Only a watcher that waits for events is killed. One that dies before it has subscribed gives
    // another reason.
    a.eval(&format!(
        "spawn(fun Hunt() -> \
         [{KILL} || W <- [whereis(trunkline_agent)], is_pid(W), process_info(W, status) =:= {{status, waiting}}], \
         receive after 50 -> Hunt() end end)"
    ))?;
    agent.until_said(READ).await;
    assert!(agent.has_said("it exited 3 times (killed)"));
    assert_eq!(agent.count("restarting it"), 1, "{:?}", agent.said());
    a.eval("erlang:disconnect_node('app2@127.0.0.3')")?;
    let lost = || agent.has_said("connection lost: noticed late");
    until_within(SECONDS, "its end is logged", lost).await;
    agent.until_connected(1).await;
    assert_eq!(neighbours(&a)?, "['app2@127.0.0.3']");
    assert_eq!(agent.count("attached"), 1, "{:?}", agent.said());
    Ok(())
}
