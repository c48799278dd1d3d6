//! A release without the step that has `{Trunkline, …}` in its tree, and its wait for `global`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::run;

use crate::release_with_package::{assert_refused, line};
use crate::release_without_step::{Release, mix, project};

/// The parts share one build.
#[test]
fn child_joins_at_its_place_in_the_tree() -> Result<()> {
    let lab = Lab::new()?;
    let project = project(lab.dir())?;
    let config = "import Config\nconfig :trunkline, start: :child\n";
    fs::write(project.join("config/config.exs"), config)?;
    run(mix(Command::new("mix"), &project).arg("release"))?;
    let root = project.join("_build/prod/rel/app");
    let release = Release { lab: &lab, root };

    check_names_the_child(&project, &release)?;
    short_name_asks_for_release_node(&release)?;
    joins_and_waits_for_global(&release)?;
    boots_beside_a_peer_without_connect_all(&release)?;
    ignore_overrules_the_variables(&release)?;

    let misspelt = r#"[{Trunkline, query: "app.internal", intervl: 1}]"#;
    let host = lab.host(7)?;
    let node = release.start(&host, &[(CHILDREN, misspelt)])?;
    assert_refused(node, "the child {Trunkline, ...}, topology singleton_app");
    Ok(())
}

fn check_names_the_child(project: &Path, release: &Release<'_>) -> Result<()> {
    let mut of_mix = mix(Command::new("mix"), project);
    of_mix.arg("trunkline");
    let binary = format!("lib/trunkline-{}/priv/trunkline", env!("CARGO_PKG_VERSION"));
    for mut command in [of_mix, Command::new(release.root.join(binary))] {
        let said = run(command.args(["config", "check"]))?;
        assert!(said.contains("not checked: the topologies"), "{said}");
        assert!(!said.contains("no mistakes"), "{said}");
    }
    Ok(())
}

fn short_name_asks_for_release_node(release: &Release<'_>) -> Result<()> {
    let host = release.lab.host(20)?;
    let vars = [
        (CHILDREN, &*child_that_lists(&host)),
        ("RELEASE_NODE", ""),
        ("RELEASE_DISTRIBUTION", ""),
    ];
    let node = release.start(&host, &vars)?;
    line(&node, "the child {Trunkline, ...} · set RELEASE_NODE");
    line(&node, "init: peers []");
    assert!(!node.output().contains("release step"), "{}", node.output());
    Ok(())
}

fn joins_and_waits_for_global(release: &Release<'_>) -> Result<()> {
    let [a, b, c] = [1, 2, 3].map(|n| release.lab.host(n).unwrap());
    let mut dns = NameServer::start(&release.lab.host(53)?, 1)?;
    let record = Record::address("app.internal", a.private());
    dns.serve("internal", vec![record])?;
    b.resolve_with(&[dns.host().private().into()], &[])?;

    // The silent member must keep its link however long the third node takes to boot.
    let tick = ("ERL_AFLAGS", "-kernel net_ticktime 600");

    // The first node omits the child, so it dials no peer.
    let first = release.start(&a, &[(CHILDREN, "[]"), tick])?;
    line(&first, "[info] trunkline: waiting for the child");
    line(&first, "init: peers []");

    let children = r#"[
        %{id: 1, start: {Agent, :start_link, [fn -> IO.inspect({Node.list(), Trunkline.status()}, label: "before") end]}},
        {Trunkline, query: System.get_env("DNS_CLUSTER_QUERY")}
    ]"#;
    let second = release.start(&b, &[(CHILDREN, children), QUERY, tick])?;
    line(&second, "before: {[], {:error, :no_agent}}");
    line(&second, "peers [app@10.20.0.1], singleton on app@10.20.0.1");
    line(&second, "(dns), because the child {Trunkline, ...} says so");
    children_add_up(release, &b)?;

    // `global` lets no node join while a member is silent.
    second.signal(Signal::STOP);
    let vars = [(CHILDREN, &*child_that_lists(&a)), ("AWAIT", "15000"), tick];
    let third = release.start(&c, &vars)?;
    let warning = line(&third, "after 15000 ms, the application starts anyway");
    assert!(warning.contains("global has not exchanged"), "{warning}");
    assert!(warning.contains("dead_after"), "{warning}");
    second.signal(Signal::CONT);
    line(&third, "init: peers");
    Ok(())
}

/// The agent outlives the application, and a refused child leaves the others' topologies on.
fn children_add_up(release: &Release<'_>, host: &Host) -> Result<()> {
    let code = r#"
        agent = Process.whereis(Trunkline.Agent)
        :ok = Application.stop(:singleton_app)
        :ok = Application.start(:singleton_app)
        ^agent = Process.whereis(Trunkline.Agent)

        {:ok, tree} = Supervisor.start_link([{Trunkline, topologies: [more: [strategy: :local_epmd]]}], strategy: :one_for_one)
        {:error, _} = Supervisor.start_child(tree, {Trunkline, name: Wrong, topologies: [wrong: [strategy: Mine]]})
        {:ok, status} = Trunkline.status()
        IO.inspect({Enum.sort(for it <- status.topologies, do: it.name), status.links})
    "#;
    let said = run(release.script(host).args(["rpc", code]))?;
    let expected = r#"{["more", "singleton_app"], ["app@10.20.0.1"]}"#;
    assert!(said.contains(expected), "{said}");
    Ok(())
}

/// `:global.sync/0` never returns there, and the wait has no limit.
fn boots_beside_a_peer_without_connect_all(release: &Release<'_>) -> Result<()> {
    let [a, b] = [4, 5].map(|n| release.lab.host(n).unwrap());
    let peer = release.start(&a, &[("ERL_AFLAGS", "-connect_all false")])?;
    line(&peer, "init: peers []");

    let node = release.start(&b, &[(CHILDREN, &child_that_lists(&a))])?;
    line(&node, "init: peers [app@10.20.0.4]");
    Ok(())
}

fn ignore_overrules_the_variables(release: &Release<'_>) -> Result<()> {
    let log = release.log_of_boot(6, &[(CHILDREN, "[{Trunkline, query: :ignore}]"), QUERY])?;
    assert!(log.contains("[info] trunkline: the child has no"), "{log}");
    assert_eq!(log.matches("trunkline: ").count(), 2, "{log}");
    Ok(())
}

fn child_that_lists(host: &Host) -> String {
    let config = format!(r#"config: [hosts: [:"app@{}"]]"#, host.private());
    format!("[{{Trunkline, topologies: [lab: [strategy: Cluster.Strategy.Epmd, {config}]]}}]")
}

/// The variable with the children before the singleton. It also sets `start: :child`.
const CHILDREN: &str = "CHILDREN";

const QUERY: (&str, &str) = ("DNS_CLUSTER_QUERY", "app.internal");
