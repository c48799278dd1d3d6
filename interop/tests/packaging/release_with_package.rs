//! A release with the hex package while it runs: the order at boot, the flags of `vm.args`, the
//! log, the events and the agent's end.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::SHORT_WAITS;
use trunkline_interop::certificates::{self, Certificates};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Release;
use trunkline_interop::process::{Process, run};
use trunkline_interop::{hex, release, wait, workspace};

const PATIENCE: Duration = Duration::from_secs(120);

/// Longer than [`PATIENCE`], so that only the end of the round can start the application.
pub(crate) const NO_LIMIT: (&str, &str) = ("AWAIT", "600000");

/// Host 4 drops all packets, and an attempt at it outlasts the test.
#[test]
fn application_starts_when_the_running_peers_are_connected() -> Result<()> {
    let lab = Lab::new()?;
    let silent = lab.host(4)?;
    silent.firewall(&["drop"])?;
    let [a, b, c] = [1, 2, 3].map(|n| App::install(&lab, n).unwrap());
    let mut running = Vec::new();
    for (app, peers) in [
        (&a, "[]"),
        (&b, "[app@10.20.0.1]"),
        (&c, "[app@10.20.0.1 app@10.20.0.2]"),
    ] {
        app.configure(&format!("[engine]\nconnect_timeout = '5m'\n{}", list(4)))?;
        // At the default levels, the step prints nothing before the application starts.
        let node = app.start(&[NO_LIMIT, ("TRUNKLINE_LOG", "")])?;
        let seen = format!("init: peers {peers}, singleton on app@10.20.0.1");
        assert_eq!(line(&node, "init: "), seen, "{}", node.output());
        running.push(node);
    }
    let said = c.trunkline(&["wait", "--first-round"])?;
    assert_eq!(said.trim(), "app@10.20.0.3: 2 peers connected");
    let status = "{:ok, s} = Trunkline.status(); %{standing: \"joined\", health: %{alarms: []}} = s; IO.inspect({s.links, s.first_round_ended, Trunkline.await(0)})";
    let said = run(c.script().args(["rpc", status]))?;
    assert_eq!(
        said.trim(),
        r#"{["app@10.20.0.1", "app@10.20.0.2"], true, :ok}"#
    );

    let log = &running[0];
    line(log, "[info] trunkline: connected · app@10.20.0.3");
    line(log, "event: trunkline.peer.connected app@10.20.0.3");
    assert!(!log.output().contains(" INFO "), "{}", log.output());
    assert!(!log.output().contains("started "), "{}", log.output());

    // The next agent can start only when the one before has ended.
    run(c.script().arg("restart"))?;
    line(
        log,
        "event: trunkline.peer.lost app@10.20.0.3 connection_closed",
    );
    let seen = "init: peers [app@10.20.0.1 app@10.20.0.2], singleton on app@10.20.0.1";
    let restarted = wait::within(PATIENCE, || {
        (running[2].output().matches(seen).count() == 2).then_some(())
    });
    assert!(restarted.is_some(), "{}", running[2].output());

    running[2].signal(Signal::KILL);
    wait::until("the end of the agent", PATIENCE, || {
        let is_agent = |pid: &i32| {
            fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|it| it == "trunkline\n")
        };
        (!c.host.pids().iter().any(is_agent)).then_some(())
    });
    Ok(())
}

#[test]
fn port_and_tls_flags_of_vm_args_are_enough() -> Result<()> {
    let lab = Lab::new()?;
    let authority = Certificates::new("fleet")?;
    let [a, b] = [1, 2].map(|n| App::install(&lab, n).unwrap());
    let mut running = Vec::new();
    for (app, peers) in [(&a, "[]"), (&b, "[app@10.20.0.1]")] {
        let address = app.host.private().to_string();
        authority.issue(&address, &address)?;
        let tls = certificates::arguments("inet_tls", &authority.mutual(&address, "")?);
        let flags = format!("-start_epmd false -erl_epmd_port 6789\n{}", tls.join(" "));
        fs::write(app.root.join("releases/0.1.0/vm.args"), flags)?;
        app.configure(&list(2))?;
        let node = app.start(&[NO_LIMIT])?;
        let seen = format!("init: peers {peers}, singleton on app@10.20.0.1");
        assert_eq!(line(&node, "init: "), seen, "{}", node.output());
        running.push(node);
    }
    Ok(())
}

#[test]
fn source_that_hangs_costs_the_limit_and_wait_outlasts_it() -> Result<()> {
    let lab = Lab::new()?;
    let app = App::install(&lab, 1)?;
    let source = app.host.dir().join("source");
    let script = "#!/bin/sh\nuntil [ -e go ]; do sleep 0.1; done\necho app@10.20.0.2\n";
    fs::write(&source, script)?;
    fs::set_permissions(&source, fs::Permissions::from_mode(0o755))?;
    let _peer = lab.host(2)?;
    app.configure(&format!(
        "[topologies.slow]\nstrategy = 'exec'\ncommand = [{source:?}]\ntimeout = '5m'\n{SHORT_WAITS}"
    ))?;
    let node = app.start(&[("AWAIT", "200")])?;
    line(&node, "init: peers []");
    line(&node, "after 200 ms, the boot goes on");
    line(&node, "trunkline: attached");
    wait::until("the reason why `wait` gives up", PATIENCE, || {
        let early = app.trunkline(&["wait", "--first-round", "--timeout", "500ms"]);
        let said = format!("{:#}", early.expect_err("the source has not answered"));
        said.contains("no source has answered").then_some(())
    });

    fs::write(app.host.dir().join("go"), "")?;
    let said = app.trunkline(&["wait", "--first-round", "app@10.20.0.1"])?;
    assert_eq!(said.trim(), "app@10.20.0.1: 0 peers connected");
    line(
        &node,
        "event: trunkline.peer.failed app@10.20.0.2 epmd_unreachable",
    );
    line(
        &node,
        "[warning] trunkline: cannot connect (epmd_unreachable)",
    );
    Ok(())
}

#[test]
fn application_does_not_wait_without_a_topology() -> Result<()> {
    let lab = Lab::new()?;
    for (n, flags) in [(1, ""), (3, "-start_epmd false -erl_epmd_port 6789")] {
        let alone = App::install(&lab, n)?;
        let mut node = alone.start(&[NO_LIMIT, ("ERL_FLAGS", flags)])?;
        line(&node, "init: peers []");
        line(&node, "trunkline: attached");
        node.signal(Signal::TERM);
        assert!(node.wait(PATIENCE).success());
        let log = node.output();
        for sign in ["[warning]", "[error]", "WARN"] {
            assert!(!log.contains(sign), "{log}");
        }
    }
    Ok(())
}

#[test]
fn mistake_stops_the_first_start_and_no_later_one() -> Result<()> {
    let lab = Lab::new()?;
    let unset = "[topologies.web]\nstrategy = 'dns'\nquery = 'localhost'\nnode_basename = { env = 'BASE' }\n";
    for (n, config, name) in [
        (2, unset, "BASE"),
        (3, "[node]\nmode = 'member'\n", "member"),
    ] {
        let app = App::install(&lab, n)?;
        app.configure(config)?;
        assert_refused(app.start(&[NO_LIMIT])?, name);
    }

    let app = App::install(&lab, 1)?;
    app.configure(&list(1))?;
    let node = app.start(&[NO_LIMIT])?;
    line(&node, "init: peers []");
    app.configure(unset)?;
    run(app.script().arg("restart"))?;
    line(&node, "this node goes on without it");
    let restarted = wait::within(PATIENCE, || {
        (node.output().matches("init: peers []").count() == 2).then_some(())
    });
    assert!(restarted.is_some(), "{}", node.output());
    Ok(())
}

/// The topologies list the node, so they name it.
#[test]
fn topologies_of_runtime_exs_name_the_node_and_survive_a_reload() -> Result<()> {
    let lab = Lab::new()?;
    let app = App::install(&lab, 1)?;
    // The other listed host refuses the dial. Silence would hold the boot.
    let _other = lab.host(2)?;
    let node = app.start_unnamed(&[NO_LIMIT, TOPOLOGIES])?;
    line(&node, "init: peers [], singleton on app@10.20.0.1");
    line(
        &node,
        "topology lab (epmd), because config :trunkline says so",
    );
    assert_eq!(app.trunkline(&["reload"])?.trim(), "nothing changed");

    let mut discover = app.host.command(app.root.join("bin/trunkline"));
    let found = run(discover.arg("discover").envs([TOPOLOGIES]))?;
    assert!(found.starts_with("lab (epmd): 2 nodes"), "{found}");

    // EPMD has an `app`, but that is not the release's default name, `app@HOST`.
    let mut rpc = app.script_of_another_user();
    let said = run(rpc.args(["rpc", "IO.puts(node())"]).envs([TOPOLOGIES]))?;
    assert_eq!(said.trim(), "app@10.20.0.1");
    assert!(!node.output().contains("[error]"), "{}", node.output());

    // Without the topologies a start would give another name, so the only node is not taken.
    let refused = run(app.script_of_another_user().arg("stop")).unwrap_err();
    assert!(format!("{refused:#}").contains("RPC failed"), "{refused:#}");
    Ok(())
}

#[test]
fn log_has_the_true_cause_when_the_step_cannot_see_the_topologies() -> Result<()> {
    let lab = Lab::new()?;
    let late = format!("if Node.alive?(), do: {}", TOPOLOGIES.1);
    let child = format!("[{{Trunkline, topologies: {}}}]", TOPOLOGIES.1);
    for (n, variable) in [(1, (TOPOLOGIES.0, &*late)), (2, ("CHILDREN", &*child))] {
        let app = App::install(&lab, n)?;
        // The job inherits the pipe through which the step asks the release.
        let env_sh = app.root.join("releases/0.1.0/env.sh");
        fs::write(&env_sh, fs::read_to_string(&env_sh)? + "\nsleep 600 &\n")?;

        let node = app.start_unnamed(&[NO_LIMIT, variable])?;
        line(&node, "init: peers []");
        let said = line(&node, "were not visible before the start");
        assert!(
            said.contains("[error]") && said.contains("RELEASE_NODE"),
            "{said}"
        );
        let log = node.output();
        assert_eq!(log.matches("were not visible").count(), 1, "{log}");
        assert!(!log.contains("no topology is configured"), "{log}");
    }

    let raising = (TOPOLOGIES.0, r#"System.fetch_env!("DATABASE_HOST")"#);
    let app = App::install(&lab, 3)?;
    let mut node = app.start_unnamed(&[raising])?;
    assert!(!node.wait(PATIENCE).success());
    line(&node, "DATABASE_HOST");
    assert!(!node.output().contains("topolog"), "{}", node.output());
    Ok(())
}

/// `Node.set_cookie/1` raises in the run that asks the release for its topologies, because that
/// node has no name.
#[test]
fn cookie_of_runtime_exs_reaches_the_agent_and_only_topologies_need_release_node() -> Result<()> {
    let lab = Lab::new()?;
    let [named, alone, unnamed] = [1, 2, 3].map(|n| App::install(&lab, n).unwrap());
    for app in [&named, &alone, &unnamed] {
        app.add_to_runtime_exs("Node.set_cookie(:tr7nkl1neTestCookie9)")?;
    }
    let node = named.start(&[NO_LIMIT, TOPOLOGIES])?;
    line(&node, "trunkline: attached");
    run(named.script().arg("pid"))?;

    let node = alone.start_unnamed(&[NO_LIMIT])?;
    line(&node, "no topology is configured: starting as app@");
    line(&node, "init: peers []");
    assert!(!node.output().contains("TestCookie"), "{}", node.output());
    assert!(!alone.host.dir().join("erl_crash.dump").exists());

    // This node runs under the default name, so `env` doesn't ask the release, which would warn.
    let mut pid = alone.script_of_another_user();
    pid.arg("pid").env("RELEASE_COOKIE", "tr7nkl1neTestCookie9");
    // On a busy machine the node may miss the time-out of a probe.
    wait::until("pid succeeds without a warning", PATIENCE, || {
        let output = pid.output().ok()?;
        (output.status.success() && output.stderr.is_empty()).then_some(())
    });

    assert_refused(
        unnamed.start_unnamed(&[NO_LIMIT, TOPOLOGIES])?,
        "set RELEASE_NODE",
    );
    Ok(())
}

#[test]
fn empty_topologies_and_those_of_libcluster_are_explained() -> Result<()> {
    let lab = Lab::new()?;
    let app = App::install(&lab, 1)?;
    app.add_to_runtime_exs(
        "config :libcluster, topologies: [web: [strategy: Cluster.Strategy.Gossip]]",
    )?;
    let node = app.start(&[(TOPOLOGIES.0, "[]"), ("DNS_CLUSTER_QUERY", "localhost")])?;
    let said = line(&node, "so the default topology dns is used");
    assert!(said.contains("agent: false"), "{said}");
    let said = line(&node, "config :libcluster, topologies:");
    assert!(said.contains("[warning]"), "{said}");
    Ok(())
}

#[test]
fn recipe_for_a_strategy_of_ones_own_connects_the_nodes() -> Result<()> {
    let guide = fs::read_to_string(workspace::root().join("docs/libcluster.md"))?;
    let (_, recipe) = guide.split_once("## A strategy of your own").unwrap();
    let blocks = Vec::from_iter(
        recipe
            .split("```elixir")
            .filter_map(|it| Some(it.split_once("```")?.0)),
    );
    let [config, writer] = blocks[..] else {
        panic!("two blocks: {blocks:?}");
    };
    let lab = Lab::new()?;
    let [a, b] = [1, 2].map(|n| App::install(&lab, n).unwrap());
    a.add_to_runtime_exs(config)?;
    b.configure(&list(2).replace("\"app@10.20.0.1\", ", ""))?;
    let file = a.host.dir().join("nodes");
    let nodes = [
        a.start(&[NO_LIMIT, ("NODES_FILE", file.to_str().unwrap())])?,
        b.start(&[])?,
    ];
    for node in &nodes {
        line(node, "init: peers []");
    }
    let code = format!(
        "defmodule MyApp.Discovery, do: def(nodes, do: {{:ok, [:\"app@10.20.0.2\"]}})\n{writer}\n\
         {{:ok, writer}} = MyApp.NodesFile.start_link([])\nProcess.unlink(writer)"
    );
    run(a.script().args(["rpc", &code]))?;
    line(&nodes[0], "trunkline: connected · app@10.20.0.2");
    let log = nodes[0].output();
    assert!(!log.contains("[warning]"), "{log}");
    Ok(())
}

#[test]
fn topologies_of_runtime_exs_take_over_when_the_file_loses_its_own() -> Result<()> {
    let lab = Lab::new()?;
    let app = App::install(&lab, 1)?;
    app.configure(&list(1).replace("topologies.lab", "topologies.file"))?;
    let node = app.start(&[NO_LIMIT, TOPOLOGIES])?;
    line(&node, "ignoring these topologies");
    line(&node, "init: peers []");
    app.configure("")?;
    app.trunkline(&["reload"])?;
    let status = app.trunkline(&["status", "--json"])?;
    assert!(status.contains("\"lab\""), "{status}");
    Ok(())
}

/// `runtime.exs` of the project evaluates this variable.
pub(crate) const TOPOLOGIES: (&str, &str) = (
    "TOPOLOGIES",
    r#"[lab: [strategy: Cluster.Strategy.Epmd, config: [hosts: [:"app@10.20.0.1", :"app@10.20.0.2"]]]]"#,
);

/// The boot stops before the application starts, and the reason has `name`.
pub(crate) fn assert_refused(mut node: Process, name: &str) {
    assert!(!node.wait(PATIENCE).success());
    // OTP 26 can halt before it has printed the application's reason.
    let start = match Release::default().number() {
        26 => "[error] trunkline",
        _ => "the configuration of Trunkline has a mistake",
    };
    let log = node.output();
    assert!(
        log.lines()
            .any(|it| it.contains(start) && it.contains(name)),
        "{log}"
    );
    // OTP prints a reason that is not ASCII as a list of numbers.
    for part in ["init: peers", "<<116,104,101"] {
        assert!(!node.output().contains(part), "{}", node.output());
    }
}

/// A topology with the first hosts of the lab.
fn list(hosts: u8) -> String {
    let names = Vec::from_iter((1..=hosts).map(|n| format!("app@10.20.0.{n}")));
    format!("[topologies.lab]\nstrategy = 'epmd'\nhosts = {names:?}\n")
}

/// Waits for the first line of the node's output that contains `part`.
pub(crate) fn line(node: &Process, part: &str) -> String {
    let found = wait::within(PATIENCE, || {
        let output = node.output();
        let mut whole = output.split_inclusive('\n').filter(|it| it.ends_with('\n'));
        Some(whole.find(|it| it.contains(part))?.trim().to_owned())
    });
    found.unwrap_or_else(|| panic!("no {part:?} in:\n{}", node.output()))
}

/// A host with its own copy of the release.
struct App {
    host: Host,
    root: PathBuf,
}

impl App {
    fn install(lab: &Lab, n: u8) -> Result<Self> {
        let host = lab.host(n)?;
        let root = host.dir().join("app");
        release::copy(&hex::release("singleton_app")?, &root)?;
        Ok(Self { host, root })
    }

    fn configure(&self, text: &str) -> Result<()> {
        Ok(fs::write(self.host.dir().join("trunkline.toml"), text)?)
    }

    fn add_to_runtime_exs(&self, code: &str) -> Result<()> {
        let file = self.root.join("releases/0.1.0/runtime.exs");
        Ok(fs::write(&file, fs::read_to_string(&file)? + code)?)
    }

    fn script(&self) -> Command {
        let mut script = self.host.command(self.root.join("bin/app"));
        script.env("RELEASE_NODE", format!("app@{}", self.host.private()));
        script
    }

    /// The script without `RELEASE_NODE`, for a user who can't open the agent's socket.
    fn script_of_another_user(&self) -> Command {
        let mut script = self.host.command("setpriv");
        script.args(["--reuid=65534", "--regid=65534", "--clear-groups"]);
        script.arg(self.root.join("bin/app"));
        script
    }

    fn start(&self, variables: &[(&str, &str)]) -> Result<Process> {
        let mut script = self.script();
        script.arg("start").envs(variables.iter().copied());
        self.host.start(script, "app.log")
    }

    /// Starts the release without `RELEASE_NODE`.
    fn start_unnamed(&self, variables: &[(&str, &str)]) -> Result<Process> {
        let mut script = self.host.command(self.root.join("bin/app"));
        script.arg("start").envs(variables.iter().copied());
        self.host.start(script, "app.log")
    }

    fn trunkline(&self, args: &[&str]) -> Result<String> {
        run(self.host.command(workspace::trunkline()).args(args))
    }
}
