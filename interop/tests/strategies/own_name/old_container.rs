//! A node whose host name still leads to the container that it replaces.

use trunkline_interop::agent::Agent;
use trunkline_interop::dns::Record;
use trunkline_interop::otp::Otp;
use trunkline_interop::workspace;

use super::{COOKIE, Site, start, until_said};

const NODE: &str = "shop@shop.internal";

#[test]
fn packages_agent_serves_the_node_on_its_host_and_run_follows_the_name() {
    let mut site = Site::new("internal", Vec::new());
    let (old, new) = (site.host(1), site.host(2));
    let record = Record::address("shop.internal", old.private());
    site.server.serve("internal", vec![record]).unwrap();
    let nodes = [&old, &new].map(|host| Otp::on(host, NODE, COOKIE, &[]).unwrap());
    let has_agent = |node: &Otp| {
        node.eval("nodes(hidden)")
            .unwrap()
            .contains("trunkline-shop")
    };

    // The package holds the agent's input open.
    let mut port = new.command("sh");
    port.args([
        "-c",
        "mkfifo input && exec \"$0\" elixir-port \"$1\" <>input",
    ]);
    port.arg(workspace::trunkline())
        .arg(NODE)
        .env("RELEASE_COOKIE", COOKIE);
    let agent = Agent::of(new.start(port, "port.log").unwrap());
    until_said(&agent, "INFO attached");
    assert_eq!(nodes.each_ref().map(has_agent), [false, true]);
    drop(agent);

    let agent = start(&new, &["run"], &[("RELEASE_NODE", NODE)]);
    until_said(&agent, "INFO attached");
    assert!(has_agent(&nodes[0]));
}
