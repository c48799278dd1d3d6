//! The short text begins with the cause, and leaves out its effects. The broken paths that need
//! [`until_both_begin_with`] are in `agent.rs`.

use anyhow::Result;
use trunkline_interop::netns::Host;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

use crate::doctor::agent::{agent, until_status};
use crate::doctor::site::{PATIENCE, Site, connect, node_on};

/// Waits until the first problem in `status` has `fix`, and `doctor` has the same fix for `pair` as
/// its only failure. Returns the text of `doctor`.
#[track_caller]
pub(super) fn until_both_begin_with(host: &Host, pair: [&str; 2], fix: &str) -> String {
    let say = |verb| Said::of(host.command(workspace::trunkline()).arg(verb)).unwrap();
    let mut last = String::new();
    let found = wait::within(PATIENCE, || {
        let (status, doctor) = (say("status").out, say("doctor"));
        last = format!("{status}{}", doctor.out);

        let problem = status.lines().find(|line| line.starts_with("  "))?;
        let of_status = problem.split(" · ").find(|part| part.starts_with(fix))?;
        let mut lines = doctor.out.lines();
        let (what, of_doctor) = (lines.next()?, lines.next()?.trim().strip_prefix("fix: ")?);
        let is_same = of_doctor == of_status && pair.iter().all(|node| what.contains(node));
        let has_effects = lines.any(|line| line.starts_with('✗') || line.starts_with("! paths"));
        (doctor.code == 1 && is_same && !has_effects).then_some(doctor.out)
    });
    assert!(found.is_some(), "not one cause with {fix:?}: {last}");
    found.unwrap_or_default()
}

#[test]
fn lock_of_global_comes_before_the_syncs_that_wait_for_it() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let a = site.node("app", "")?;
    let start = |n| node_on(&site.lab.host(n)?, "app", "");
    let (b, newcomer) = (start(2)?, start(3)?);
    connect(&a, &b);
    a.eval("global:sync()")?;
    b.eval(
        "Test = self(),
         spawn(fun() -> register(holder, self()), Test ! global:set_lock({global, self()}), timer:sleep(infinity) end),
         receive true -> ok end",
    )?;
    connect(&newcomer, &a);

    let only_the_lock_fails = |args: &[&str]| -> Result<()> {
        let out = site
            .plain_doctor(&[args, &["--timeout", "60s"]].concat())?
            .out;
        assert!(out.starts_with("✗ global    global's own lock"), "{out}");
        assert!(out.contains("(holder)"), "{out}");
        assert_eq!(out.matches('✗').count(), 1, "{out}");
        Ok(())
    };
    only_the_lock_fails(&[a.name()])?;

    let agent = agent(&site.server, "10.20.0.1\n10.20.0.2\n10.20.0.3\n")?;
    until_status(&site.server, &agent, "2 of 2 peers connected");
    only_the_lock_fails(&[])?;

    let all = site.doctor(&["--timeout", "60s"])?.out;
    let (lock, syncs) = (all.find("own lock is still"), all.find("syncs still"));
    assert!(lock.is_some() && lock < syncs, "{all}");
    assert!(!all.contains("restart the node that the others"), "{all}");
    Ok(())
}
