//! A host that has lost its power, as `doctor` and `top` show it on a host with an agent.

use anyhow::Result;
use serde_json::Value;
use trunkline_interop::agent::Place;
use trunkline_interop::pty::Pty;
use trunkline_interop::wait;

use crate::doctor::peers::libcluster;
use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_on};
use crate::import::load_supervisor;

const A: &str = "app@10.20.0.1";
const B: &str = "app@10.20.0.2";

#[test]
fn host_that_was_connected_has_stopped_answering_and_counts_in_top() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let (host, flags) = (site.lab.host(2)?, "-kernel net_ticktime 8");
    let a = site.node("app", flags)?;
    let b = node_on(&host, "app", flags)?;
    connect(&b, &a);
    let place = Place::new(&site.server, A, COOKIE);
    place.list(&[A, B])?;
    let agent = place.run("agent.log")?;
    let until_status = |text: &str| {
        let has_it = || place.say(&["status"]).is_ok_and(|it| it.out.contains(text));
        let found = wait::within(PATIENCE, || has_it().then_some(()));
        assert!(found.is_some(), "no {text:?} after {}", agent.output());
    };
    until_status(" · good");

    // The host is up, and only its EPMD is behind a firewall.
    host.firewall(&["tcp dport 4369 drop"])?;
    let out = site.doctor(&[B, "--timeout", "1s"])?.out;
    assert!(
        out.contains("host is up; if it is, open TCP port 4369")
            && !out.contains("stopped answering"),
        "{out}"
    );

    host.pull_the_plug()?;
    // The agent records a loss a moment after `status` shows it.
    wait::until("the loss is recorded", PATIENCE, || {
        let status: Value = place.say(&["status", "--json"]).ok()?.out.parse().ok()?;
        status["health"]["last_losses"][B].is_object().then_some(())
    });
    let stopped = "the host has stopped answering: epmd at 10.20.0.2:4369 does not answer, and the link to the node timed out ";
    load_supervisor(&a)?;
    libcluster(&a, "Epmd", &format!("{{hosts, ['{B}']}}"))?;
    let found = site.fails(&[], &["epmd/epmd_unreachable", "peers/epmd_unreachable"])?;
    found.says("peers", "the host has stopped answering");
    found.says("epmd", stopped).says("epmd", "down or cut off");

    let pty = Pty::start(&place.command(&["top", "--interval", "300ms"]))?;
    pty.shows("1 of 2 members up · 1 not connected")?;
    pty.shows(&format!("! {B}: listed, but not connected: "))?;
    let snapshot = place.say(&["top"])?.out;
    assert!(
        snapshot.contains(&format!("{B}: listed, but not connected")),
        "{snapshot}"
    );
    Ok(())
}
