use anyhow::Result;
use trunkline_interop::otp::{Epmd, Otp};

use crate::service::site::{A, COOKIE, Site, node, until_says};

#[test]
fn verbs_use_a_name_with_rem_unless_the_node_refuses_it() -> Result<()> {
    let epmd = Epmd::start()?;
    let site = Site::new(&epmd, "")?;
    let a = node(&epmd, A, COOKIE)?;
    let hidden = || site.desk.say(&["rpc", A, "nodes(hidden)"]);
    let said = hidden()?;
    assert!(said.out.contains("'rem-trunkline-cli-"), "{said:?}");

    // Commands of other tests hold numbers, too.
    a.eval(
        "net_kernel:allow([list_to_atom(lists:concat(['rem-trunkline-cli-', N, '@127.0.0.1'])) || N <- lists:seq(1, 99)])",
    )?;
    let said = hidden()?;
    assert!(said.out.contains("'rem-trunkline-cli-"), "{said:?}");
    assert_eq!(site.desk.say(&["ping", A])?.code, 0);
    Ok(())
}

/// EPMD holds hidden nodes, such as a running `rabbitmqctl`, like visible ones.
#[test]
fn run_without_a_name_skips_hidden_nodes() -> Result<()> {
    let epmd = Epmd::start()?;
    let _tool = Otp::start(&epmd, "tool@127.0.0.3", COOKIE, &["-hidden"])?;
    let site = Site::new(&epmd, "")?;
    let agent = site.run()?;
    until_says(&agent, "no node is registered yet, waiting");
    let _other = Otp::start(&epmd, "other@127.0.0.4", "another cookie", &["-hidden"])?;
    let _a = node(&epmd, A, COOKIE)?;
    let status = site.until_attached(&agent);
    assert_eq!(status["node"]["name"], A);
    Ok(())
}
