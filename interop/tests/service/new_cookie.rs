use std::fs;

use anyhow::Result;
use trunkline_interop::otp::Epmd;
use trunkline_interop::process::Process;
use trunkline_interop::wait;

use crate::site::{A, B, COOKIE, PATIENCE, Site, node, until_says, until_sees};

const NEW: &str = "service-9876543210-jihgfedcba";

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
    let site = Site::new(
        &epmd,
        "[node]\nname = 'a@127.0.0.1'\ncookie = { file = 'secret' }",
    )?;
    let file = site.desk.dir().join("secret");
    fs::write(&file, COOKIE)?;
    let a = node(&epmd, A, NEW)?;
    let agent = site.run()?;
    until_says(&agent, "not attached (cookie_mismatch)");
    // The node is right and the agent's file wrong: the cure is that file.
    let log = agent.output();
    let file_named = "put the node's cookie into secret";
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

fn keeps_the_secret(agent: &Process) {
    let log = agent.output();
    assert!(!log.contains(COOKIE) && !log.contains(NEW), "{log}");
}
