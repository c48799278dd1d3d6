use std::fs;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::process::Process;
use trunkline_interop::wait;

use crate::service::site::{A, B, COOKIE, PATIENCE, Site, node, until_says, until_sees};

const NEW: &str = "service-9876543210-jihgfedcba";
const IN_FILE: &str = "[node]\nname = 'a@127.0.0.1'\ncookie = { file = 'secret' }";

/// As after `systemctl restart my_app` with a new `~/.erlang.cookie`.
#[test]
fn agent_attaches_with_the_new_cookie_after_the_file_changed() -> Result<()> {
    let epmd = Epmd::start()?;
    let mut site = Site::new(&epmd, "")?;
    site.desk = site.desk.without_cookie();
    let file = site.desk.dir().join(".erlang.cookie");
    fs::write(&file, COOKIE)?;
    let a = node(&epmd, A, COOKIE)?;
    let agent = site.run()?;
    site.until_attached(&agent);

    drop(a);
    fs::write(&file, NEW)?;
    let a = node(&epmd, A, NEW)?;
    until_says(&agent, "the cookie has changed");
    site.until_attached(&agent);
    // Peers are probed with it, too.
    let _b = node(&epmd, B, NEW)?;
    until_sees(&a, "['b@127.0.0.2']", &agent);
    // Verbs get the cookie from the agent.
    let said = site.desk.say(&["ping"])?;
    assert_eq!(said.code, 0, "{said:?}");
    assert!(
        !agent.output().contains("cookie_mismatch"),
        "{}",
        agent.output()
    );
    keeps_the_secret(&agent);
    Ok(())
}

#[test]
fn agent_attaches_once_the_file_has_the_cookie_of_the_node() -> Result<()> {
    let epmd = Epmd::start()?;
    let site = Site::new(&epmd, IN_FILE)?;
    let file = site.desk.dir().join("secret");
    fs::write(&file, COOKIE)?;
    let a = node(&epmd, A, NEW)?;
    let agent = site.run()?;
    until_says(&agent, "not attached (cookie_mismatch)");
    // The agent can't know that its file has the wrong cookie, so the fix names both.
    let log = agent.output();
    let file_named = "whether the node or secret has the cluster's cookie";
    assert!(log.contains(file_named), "{log}");
    assert!(!log.contains("give both nodes"), "{log}");
    let status = site.desk.say(&["status"])?;
    assert!(status.out.contains(file_named), "{status:?}");
    fs::write(&file, NEW)?;
    site.until_attached(&agent);
    wait::until("the node logs the refusal", PATIENCE, || {
        a.output().find("rejected")
    });
    // One line for each refusal: the agent did not try the old cookie again.
    let refused = a.output().matches("rejected").count();
    assert!((1..=2).contains(&refused), "{}", a.output());
    keeps_the_secret(&agent);
    Ok(())
}

/// As a Kubernetes secret does, the file changes first. Both meshes are tried: one that `global`
/// keeps whole, and one that it doesn't.
#[test]
fn lost_link_returns_after_the_cookie_was_changed_on_running_nodes() -> Result<()> {
    for flags in [&[][..], &["-kernel", "connect_all", "false"]] {
        let epmd = Epmd::start()?;
        let site = Site::new(&epmd, IN_FILE)?;
        let file = site.desk.dir().join("secret");
        fs::write(&file, COOKIE)?;
        let a = Otp::start(&epmd, A, COOKIE, flags)?;
        let b = Otp::start(&epmd, B, COOKIE, flags)?;
        let agent = site.run()?;
        until_sees(&a, "['b@127.0.0.2']", &agent);

        fs::write(&file, NEW)?;
        assert_eq!(site.desk.say(&["reload"])?.out, "nothing changed\n");
        assert_eq!(site.desk.say(&["ping"])?.code, 0);

        a.eval(&format!("erlang:set_cookie('{NEW}')"))?;
        b.eval(&format!("erlang:set_cookie('{NEW}')"))?;
        a.eval("true = disconnect_node('b@127.0.0.2')")?;
        until_sees(&a, "['b@127.0.0.2']", &agent);
        let log = agent.output();
        assert!(!log.contains("cookie_mismatch"), "{log}");
        keeps_the_secret(&agent);
    }
    Ok(())
}

#[test]
fn reload_follows_the_cookie_of_the_node_and_retries_peers() -> Result<()> {
    let epmd = Epmd::start()?;
    let site = Site::new(&epmd, "[node]\nname = 'a@127.0.0.1'")?;
    let (a, _b) = (node(&epmd, A, COOKIE)?, node(&epmd, B, NEW)?);
    let agent = site.run()?;
    until_says(&agent, "cannot connect (cookie_mismatch)");

    a.eval(&format!("erlang:set_cookie('{NEW}')"))?;
    let said = site.desk.say(&["reload"])?;
    assert!(said.out.starts_with("changed cookie"), "{said:?}");
    until_sees(&a, "['b@127.0.0.2']", &agent);
    until_says(&agent, "another cookie than the stored one");
    assert_eq!(site.desk.say(&["ping"])?.code, 0);

    // A restarted node has the stored cookie again.
    drop(a);
    let a = node(&epmd, A, COOKIE)?;
    wait::until("the agent attaches again", PATIENCE, || {
        a.eval("[_] = nodes(hidden)").ok()
    });
    keeps_the_secret(&agent);
    Ok(())
}

fn keeps_the_secret(agent: &Process) {
    let log = agent.output();
    assert!(!log.contains(COOKIE) && !log.contains(NEW), "{log}");
}
