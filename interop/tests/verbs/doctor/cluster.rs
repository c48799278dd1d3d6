//! Faults among the members.

use std::process::Command;

use anyhow::{Context as _, Result};
use rustix::process::Signal;
use trunkline_interop::otp::Otp;
use trunkline_interop::process::run;
use trunkline_interop::wait;

use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_on};

#[test]
fn setting_or_clock_that_differs_fails() -> Result<()> {
    let library = run(Command::new("faketime").args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]));
    let library = library.context("apt-get install -y --no-install-recommends faketime")?;
    let ahead = format!(
        "-env LD_PRELOAD {} -env FAKETIME +150m -env FAKETIME_DONT_FAKE_MONOTONIC 1",
        library.trim()
    );
    let site = Site::new()?;
    let a = site.node("a", "")?;
    for (alive, flags, failure, text) in [
        (
            "b",
            "-kernel net_ticktime 90",
            "settings/net_ticktime",
            "60 on a@10.20.0.1; 90 on b@10.20.0.1",
        ),
        (
            "c",
            "-kernel prevent_overlapping_partitions false",
            "settings/prevent_overlapping_partitions",
            "false on c@",
        ),
        (
            "d",
            &ahead,
            "clock/clock_differs",
            "d@10.20.0.1 is at least 2h ",
        ),
    ] {
        let other = site.node(alive, flags)?;
        connect(&a, &other);
        a.eval("global:sync()")?;
        let (check, _) = failure.split_once('/').context("a slash")?;
        site.fails(&[a.name()], &[failure])?.says(check, text);
    }
    let other = site.node("e", "-connect_all false")?;
    site.fails(
        &[a.name(), other.name()],
        &["settings/connect_all", "paths/partitioned"],
    )?;
    Ok(())
}

#[test]
fn name_form_or_address_family_that_differs_fails() -> Result<()> {
    let site = Site::new()?;
    let a = site.node("a", "")?;
    let ipv6 = format!("c@{}", site.server.fly6());
    for (name, flags, failure, text) in [
        (
            "b@host-1",
            &[][..],
            "settings/name_form",
            "long on a@10.20.0.1; short on b@host-1",
        ),
        (
            &ipv6,
            &["-proto_dist", "inet6_tcp"],
            "settings/proto_dist",
            "inet6_tcp on c@",
        ),
    ] {
        let other = Otp::on(&site.server, name, COOKIE, flags)?;
        site.fails(&[a.name(), other.name()], &[failure, "paths/partitioned"])?
            .says("settings", text);
    }
    Ok(())
}

#[test]
fn partition_changed_cookie_held_lock_and_stopped_member_fail() -> Result<()> {
    let site = Site::new()?;
    let flags = "-kernel net_ticktime 600";
    let (a, b) = (site.node("a", flags)?, site.node("b", flags)?);
    site.fails(&[a.name(), b.name()], &["paths/partitioned"])?;
    assert_eq!(a.eval("nodes()")?, "[]");
    connect(&a, &b);
    a.eval("global:sync()")?;

    b.eval("erlang:set_cookie(other)")?;
    site.fails(&[a.name()], &["cookie/cookies_differ"])?;
    b.eval(&format!("erlang:set_cookie('{COOKIE}')"))?;

    // `busy` is held nearly always, but never for long.
    b.eval(
        "spawn(fun() -> register(holder, self()), global:set_lock({global, self()}),
             (fun Again() -> global:trans({busy, self()}, fun() -> timer:sleep(100) end), Again() end)() end)",
    )?;
    let checks = site.fails(&[a.name()], &["global/lock_held"])?;
    checks.says("global", " on b@10.20.0.1");
    assert!(
        !checks
            .with_status("warning")
            .contains(&"global/lock_held".to_owned())
    );
    b.eval("exit(whereis(holder), kill)")?;

    b.eval("sys:suspend(net_kernel)")?;
    site.fails(&[a.name()], &["settings/no_answer"])?;
    b.signal(Signal::STOP);
    site.fails(&[a.name()], &["members/no_answer"])?
        .says("members", "no answer from b@10.20.0.1");
    Ok(())
}

#[test]
fn missing_connection_fails_and_is_not_made() -> Result<()> {
    let site = Site::new()?;
    let flags = "-kernel prevent_overlapping_partitions false";
    let (a, b) = (site.node("a", flags)?, site.node("b", flags)?);
    let c = node_on(&site.lab.host(2)?, "c", flags)?;
    for (from, to) in [(&a, &b), (&b, &c), (&c, &a)] {
        connect(from, to);
    }
    for node in [&a, &b, &c] {
        node.eval("global:sync()")?;
    }
    // The last messages of a sync would reconnect the nodes.
    for node in [&a, &b, &c] {
        wait::until("global is idle", PATIENCE, || {
            node.eval("[] = ets:tab2list(global_locks)").ok()
        });
    }
    let checks = wait::until("the connection stays down", PATIENCE, || {
        a.eval("disconnect_node('c@10.20.0.2')").ok()?;
        site.fails(&[a.name()], &["paths/path_missing"]).ok()
    });
    checks.says("paths", "not connected: a@10.20.0.1 - c@10.20.0.2\"");
    wait::until("the command has left", PATIENCE, || {
        c.eval("[] = nodes(hidden)").ok()
    });
    assert_eq!(c.eval("nodes(connected)")?, "['b@10.20.0.1']");
    Ok(())
}
