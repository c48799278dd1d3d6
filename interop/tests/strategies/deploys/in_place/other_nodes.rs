//! The restarted node or its peer is no release with this package.

use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline::{Node, Topology};
use trunkline_interop::otp::{compile_with_libei, epmd_on};
use trunkline_interop::wait;

use super::site::{FIXED, Site, end};
use crate::deploys::{COOKIE, PATIENCE};

#[test]
fn node_without_the_child_is_dialled_at_once_and_a_c_node_gets_no_message() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let peer = site.boot(1)?;
    let host = site.host(2);
    let mut erl = host.command("erl");
    erl.args(["-noinput", "-name", "app@10.20.0.2", "-setcookie", COOKIE]);
    erl.args(["-eval", "timer:sleep(infinity)"]);
    let booting = host.start(erl, "erl.log")?;
    site.dials_at_once(&peer);
    drop(booting);
    site.reports.until_shown(&peer, "not_registered");

    let program = host.dir().join("server");
    compile_with_libei("tests/strategies/deploys/in_place/server.c", &program)?;
    let mut server = host.command(program);
    server.arg(COOKIE);
    let server = host.start(server, "server.log")?;
    site.dials_at_once(&peer);
    assert_eq!(server.output(), "");
    Ok(())
}

#[test]
fn visible_member_without_global_is_named_by_the_boot_and_by_doctor() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    let host = site.host(2).clone();
    epmd_on(&host)?;
    let script = host.dir().join("foreign.escript");
    std::fs::write(&script, include_str!("foreign.escript"))?;
    let mut escript = host.command("escript");
    escript.arg(script).arg(COOKIE);
    let foreign = host.start(escript, "foreign.log")?;
    wait::until("its name", PATIENCE, || foreign.output().find("registered"));

    site.has_singleton = true;
    let node = site.boot(1)?;
    node.until_printed("make it a hidden node");
    node.until_printed("a singleton starts on this node");
    let log = node.process.output();
    assert_eq!(site.reports.warnings().len(), 1, "{log}");
    assert!(!log.contains(" ms, the "), "{log}");

    let is_named = || {
        let said = site.doctor().unwrap();
        assert!(
            said.out.contains("is no BEAM node: app@10.20.0.2"),
            "{said:?}"
        );
        assert!(said.out.contains("make it a hidden node"), "{said:?}");
        assert!(!said.out.contains("restart"), "{said:?}");
    };
    is_named();
    // Now only the node's link leads there.
    host.firewall(&["iifname eth0 tcp dport 4369 reject with tcp reset"])?;
    is_named();
    Ok(())
}

#[test]
fn rust_node_dials_a_restarted_node_at_its_child() -> Result<()> {
    // Only the Rust node dials.
    let mut site =
        Site::new(r#"strategy: Cluster.Strategy.Epmd, config: [hosts: [:"app@10.20.0.2"]]"#)?;
    let old = site.boot(2)?;
    epmd_on(site.host(1))?;
    // The threads of a runtime inherit the network of the thread that builds it.
    let runtime = site.host(1).inside(tokio::runtime::Runtime::new)??;
    let rust = runtime.block_on(runtime.spawn(async {
        let node = Node::builder("app@10.20.0.1")
            .cookie(COOKIE)
            .start()
            .await?;
        node.join(Topology::new("epmd").option("hosts", ["app@10.20.0.2"]))
            .await?;
        anyhow::Ok(node)
    }))??;
    let until_links = |count| {
        wait::until("the links", PATIENCE, || {
            (rust.list().len() == count).then_some(())
        })
    };
    until_links(1);
    end(old, Signal::TERM);
    until_links(0);

    let _new = site.start_held(2)?;
    // It tries every 5 s at the latest.
    wait::stays(
        "no link before the child",
        Duration::from_secs(7),
        || match &rust.list()[..] {
            [] => Ok(()),
            links => Err(format!("{links:?}")),
        },
    );
    site.hold(2, "port")?;
    site.resume(2, "boot")?;
    until_links(1);
    Ok(())
}

/// The Rust node has the lower name, so the singleton's node also asks it after the claim.
#[test]
fn singleton_starts_and_stays_beside_a_visible_rust_node() -> Result<()> {
    let mut site = Site::new(FIXED)?;
    site.has_singleton = true;
    epmd_on(site.host(1))?;
    let runtime = site.host(1).inside(tokio::runtime::Runtime::new)??;
    let rust = Node::builder("app@10.20.0.1").cookie(COOKIE);
    let _rust = runtime.block_on(runtime.spawn(rust.start()))??;

    let node = site.boot(2)?;
    assert!(node.seen_at_start().starts_with("peers [app@10.20.0.1]"));
    node.until_printed("a singleton starts on this node");
    site.reports.stay_quiet(Duration::from_secs(6));
    let log = node.process.output();
    assert_eq!(log.matches("a singleton").count(), 1, "{log}");
    Ok(())
}
