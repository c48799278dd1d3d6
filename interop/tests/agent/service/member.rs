use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::otp::{Epmd, Otp};

use crate::service::site::{A, B, COOKIE, PATIENCE, Site, until_says, until_sees};

#[test]
fn agent_in_member_mode_is_a_visible_node() -> Result<()> {
    let epmd = Epmd::start()?;
    let b = Otp::start(&epmd, B, COOKIE, &[])?;
    let site = Site::new(&epmd, &format!("[node]\nname = '{A}'\nmode = 'member'"))?;
    let say = |words: &[&str]| site.desk.say(&[words, &["--timeout", "120s"]].concat());
    let mut agent = site.run()?;
    until_sees(&b, "['a@127.0.0.1']", &agent);
    assert_eq!(
        b.eval("ok = global:sync(), global:register_name(x, self())")?,
        "yes"
    );
    for words in [
        &["wait", A, "--min-peers", "1"][..],
        &["nodes", A],
        &["rpc", A, "--all", "--direct", "erlang:node()"],
        &["top", B, "--json"],
    ] {
        let said = say(words)?;
        assert!(
            said.code == 0 && said.out.contains(A),
            "{words:?}: {said:?}"
        );
    }
    let refused = say(&["rpc", A, "node()"])?;
    assert!(
        refused.code == 1 && refused.err.contains("--direct"),
        "{refused:?}"
    );
    let checks = say(&["doctor", "--all", A, B])?.out;
    assert!(
        checks.contains("only connections are checked: a@") && !checks.contains("✗ paths"),
        "{checks}"
    );

    say(&["leave", B])?;
    until_says(&agent, "cannot connect (left)");
    assert_eq!(b.eval("nodes()")?, "[]");
    say(&["join", B])?;
    until_sees(&b, "['a@127.0.0.1']", &agent);

    agent.signal(Signal::TERM);
    assert!(agent.wait(PATIENCE).success(), "{}", agent.output());
    until_sees(&b, "[]", &agent);

    let said = site.desk.say(&["exec", "--", "true"])?;
    assert!(
        said.err.contains("mode = \"member\" is for trunkline run"),
        "{said:?}"
    );
    Ok(())
}
