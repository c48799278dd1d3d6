//! A rolling deploy from the package of the last release to this one, and back.

use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::hex;
use trunkline_interop::process::run;
use trunkline_released::RELEASE;

use super::site::{FIXED, Site, end};
use crate::deploys::{AFTERMATH, COOKIE, Replica, built};

const STARTS: &str = "a singleton starts on this node";

/// Calls each member's copy of the singleton, and prints the nodes that answer.
const CALL_COPIES: &str = r#"
    for member <- [node() | Node.list()], copy = :erpc.call(member, Process, :whereis, [:copy]) do
      IO.puts(Agent.get(copy, fn _ -> node() end))
    end"#;

/// Each step stops the singleton's node. So each version hands the singleton to the other one, and
/// boots beside the other one's copy.
#[test]
#[ignore = "builds an old agent: cargo xtask test --all repeats"]
fn release_is_upgraded_and_rolled_back_with_one_singleton_and_no_warning() -> Result<()> {
    let (old, new) = (hex::old_release("singleton_app", RELEASE)?, built()?);
    let mut site = Site::new(FIXED)?;
    site.has_singleton = true;
    site.built.clone_from(&old);
    let [mut first, mut second] = site.pair()?;
    assert_only_copy_is_on(&first, &second)?;

    for version in [new, old] {
        site.built = version;
        first = replace(&mut site, first, &second)?;
        // The versions are mixed now, and some warnings are delayed.
        assert_quiet(&site, AFTERMATH);
        assert_only_copy_is_on(&second, &first)?;
        second = replace(&mut site, second, &first)?;
    }
    assert_quiet(&site, Duration::ZERO);
    Ok(())
}

/// Stops `node`, and boots the site's present release on its host.
fn replace(site: &mut Site, node: Replica, peer: &Replica) -> Result<Replica> {
    let n = node.host.n();
    end(node, Signal::TERM);
    peer.until_printed(STARTS);
    // The next start replaces the log.
    assert_quiet(site, Duration::ZERO);

    let node = site.start_held(n)?;
    site.reports.until_shown(peer, "booting");
    site.resume(n, "boot")?;
    let seen = node.seen_at_start();
    assert!(
        seen.starts_with(&format!("peers [{}]", name(peer))),
        "{seen}"
    );
    node.until_printed(&format!("worker: has the state of {}", name(peer)));
    node.until_printed("boot: the application runs");
    assert_only_copy_is_on(peer, &node)?;
    Ok(node)
}

/// Asserts that both nodes reach the copy on `holder`, and that neither has ever started another.
fn assert_only_copy_is_on(holder: &Replica, other: &Replica) -> Result<()> {
    holder.until_printed(STARTS);
    for (node, starts) in [(holder, 1), (other, 0)] {
        let mut rpc = node.host.command(node.host.dir().join("app/bin/app"));
        rpc.env("RELEASE_NODE", name(node));
        rpc.env("RELEASE_COOKIE", COOKIE);
        assert_eq!(run(rpc.args(["rpc", CALL_COPIES]))?.trim(), name(holder));
        let log = node.process.output();
        assert_eq!(log.matches(STARTS).count(), starts, "{log}");
    }
    Ok(())
}

/// Also counts the warnings of OTP, and the calls that found no worker.
fn assert_quiet(site: &Site, span: Duration) {
    site.reports.stay_quiet(span);
    let log = site.reports.read("app.log");
    for sign in ["[warning]", "[error]", "worker: missing"] {
        assert!(!log.contains(sign), "{log}");
    }
}

fn name(node: &Replica) -> String {
    format!("app@{}", node.host.private())
}
