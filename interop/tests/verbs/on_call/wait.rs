//! `trunkline wait`.

use std::fs;

use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp, free_port};
use trunkline_interop::verb::Desk;
use trunkline_interop::wait;

use crate::on_call::{COOKIE, PATIENCE};

#[test]
fn wait_outlasts_the_start_of_the_node_and_names_what_is_missing() -> Result<()> {
    let epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let words = |peers, limit| {
        [
            "wait",
            "a@127.0.0.1",
            "--json",
            "--min-peers",
            peers,
            "--timeout",
            limit,
        ]
    };
    let mut waiting = desk.start(&words("1", "300s"), "wait.log")?;
    let a = Otp::start(&epmd, "a@127.0.0.1", COOKIE, &[])?;
    let _b = Otp::start(&epmd, "b@127.0.0.1", COOKIE, &[])?;
    assert_eq!(desk.say(&words("0", "120s"))?.code, 0);

    let late = desk.say(&words("1", "5s"))?;
    assert_eq!(late.code, 1, "{late:?}");
    assert!(
        late.err
            .contains("gave up after 5s: 0 peers connected, 1 wanted"),
        "{late:?}"
    );
    assert!(waiting.ended().is_none(), "{}", waiting.output());

    a.eval("net_kernel:connect_node('b@127.0.0.1')")?;
    assert!(waiting.wait(PATIENCE).success(), "{}", waiting.output());
    assert_eq!(
        waiting.output().trim(),
        r#"{"node":"a@127.0.0.1","peers":["b@127.0.0.1"]}"#
    );

    let refused = Desk::new(&epmd, "another")?.say(&words("1", "120s"))?;
    assert!(
        refused.err.starts_with("trunkline: cookie_mismatch"),
        "{refused:?}"
    );
    Ok(())
}

/// The shell's cookie may be one that the node doesn't use. A boot goes on when the wait fails, so
/// a refusal before the agent has attached would start a second singleton.
#[test]
fn first_round_does_not_dial_the_node_before_its_agent_has_attached() -> Result<()> {
    let epmd = Epmd::start()?;
    let _a = Otp::start(&epmd, "a@127.0.0.1", COOKIE, &[])?;
    let desk = Desk::new(&epmd, "another")?;
    let config = format!(
        "[node]\nname = 'a@127.0.0.1'\n[admin]\nlisten = '127.0.0.1:{}'\n\
         [topologies.all]\nstrategy = 'epmd'\nhosts = ['b@127.0.0.1']\n",
        free_port()?
    );
    fs::write(desk.dir().join("trunkline.toml"), config)?;
    let _agent = desk.start(&["run"], "run.log")?;

    wait::until("the wait follows the agent", PATIENCE, || {
        let words = ["wait", "--first-round", "--timeout=1s", "a@127.0.0.1"];
        let said = desk.say(&words).ok()?.err;
        assert!(said.contains("gave up after 1s"), "{said}");
        wait::seen(said).find("not attached: the node refuses the agent's cookie")
    });
    Ok(())
}
