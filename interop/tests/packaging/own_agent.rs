//! The package's agent is no node: its link ends in a process.

use std::fs;

use anyhow::Result;
use trunkline_interop::netns::Host;
use trunkline_interop::process::run;
use trunkline_interop::{wait, workspace};

use crate::node_settings::{CHILDREN, Site, child, configure, name, start};
use crate::release_hello::{COOKIE, PATIENCE};

/// Prints each node that a hash ring would count, from before the agent's start.
const RING: &str = r#"
    spawn(fn ->
      :net_kernel.monitor_nodes(true, node_type: :all)
      for node <- Node.list(:connected), do: IO.puts("ring: #{node}")
      Stream.repeatedly(fn -> receive do: ({_, node, _} -> IO.puts("ring: #{node}")) end) |> Stream.run()
    end)
"#;

/// What a `relup` does to each module of the package.
const HOT_UPGRADE: &str = "{ok, Modules} = application:get_key(trunkline, modules), \
    [begin code:purge(M), code:load_file(M), code:purge(M) end || M <- Modules]";

const LINK: &str = "whereis(trunkline_link)";

fn trunkline(host: &Host, args: &[&str]) -> Result<String> {
    run(host.command(workspace::trunkline()).args(args))
}

fn eval(host: &Host, text: &str) -> Result<String> {
    trunkline(host, &["rpc", "--timeout=60s", &name(host), text])
}

#[test]
fn node_never_lists_its_agent_and_keeps_it_through_a_hot_upgrade() -> Result<()> {
    let site = Site::new()?;
    let nodes = site.clusters(|_, host| {
        let mut command = start(host);
        command.env(CHILDREN, format!("{RING}; {}", child()));
        Ok(command)
    })?;
    let [one, two] = &site.hosts;

    let before = eval(one, LINK)?;
    assert!(before.starts_with('<'), "{before}");
    eval(one, HOT_UPGRADE)?;
    let events = trunkline(two, &["events", "--timeout=60s"])?;
    assert!(!events.contains("not asked"), "{events}");
    assert_eq!(eval(one, LINK)?, before);

    // The listener has survived too.
    eval(one, &format!("exit({LINK}, kill)"))?;
    wait::until("a second link", PATIENCE, || {
        let log = nodes[0].output();
        (log.matches("trunkline: attached").count() == 2).then_some(())
    });

    for (node, host) in nodes.iter().zip(&site.hosts) {
        let log = node.output();
        assert!(log.contains("ring: app@"), "{log}");
        let agent = format!("trunkline-{}", name(host));
        let is_own = |line: &str| line.starts_with("ring: ") && line.ends_with(&agent);
        assert!(!log.lines().any(is_own), "{log}");
        assert!(!log.contains("the agent has ended"), "{log}");
    }
    Ok(())
}

#[test]
fn programs_get_neither_the_links_secret_nor_a_cookie_that_the_node_keeps_to_itself() -> Result<()>
{
    const OWN: &str = "set-by-the-application-0123456789";
    let site = Site::new()?;
    let topology = r#"[strategy: :exec, config: [command: ["sh", "-c", "env >new; mv new exec; echo app@10.20.0.1; echo app@10.20.0.2"]]]"#;
    let mut nodes = Vec::new();
    for (host, variable) in site.hosts.iter().zip([OWN, COOKIE.1]) {
        configure(
            host,
            "[hooks]\nevents = ['join']\non_change = 'env >next; mv next hook'",
        )?;
        let children =
            format!(r#"Node.set_cookie(:"{OWN}"); [{{Trunkline, topologies: [web: {topology}]}}]"#);
        let mut command = start(host);
        command.env(CHILDREN, children).env(COOKIE.0, variable);
        nodes.push(host.start(command, "app.log")?);
    }

    let read = |host: &Host, program| {
        let file = host.dir().join(program);
        wait::until(program, PATIENCE, || fs::read_to_string(&file).ok())
    };
    for program in ["exec", "hook"] {
        let [plain, own] = site.hosts.each_ref().map(|host| read(host, program));
        assert!(plain.contains(&format!("RELEASE_COOKIE={OWN}")), "{plain}");
        assert!(!own.contains("RELEASE_COOKIE="), "{own}");
        assert!(!(plain + &own).contains("TRUNKLINE_LINK"), "{program}");
    }
    Ok(())
}
