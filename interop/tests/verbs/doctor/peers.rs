//! Clusters that never formed. The nodes' processes have the shapes of libcluster's and
//! `dns_cluster`'s.

use std::fs::OpenOptions;
use std::io::Write as _;

use anyhow::Result;
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::workspace;

use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_on};
use crate::import::{load, load_supervisor, run};

/// Replaces the node's topologies by one. Its strategy dials no node.
pub(super) fn libcluster(node: &Otp, strategy: &str, config: &str) -> Result<()> {
    let strategy = format!("'Elixir.Cluster.Strategy.{strategy}'");
    let module = format!("-module({strategy}).");
    load(
        node,
        &[
            &module,
            "-export([start_link/1]).",
            "start_link(_) -> ignore.",
        ],
    )?;
    node.eval("catch gen_server:stop(topologies)")?;
    let start = format!("'Elixir.Cluster.Supervisor', [{{web, {strategy}, [{config}]}}]");
    run(
        node,
        &format!("{{ok, _}} = supervisor:start_link({{local, topologies}}, {start})"),
    )
}

#[test]
fn missing_host_of_libcluster_is_named_with_its_cause() -> Result<()> {
    let mut site = Site::new()?;
    let (second, _third) = (site.lab.host(2)?, site.lab.host(3)?);
    let node = site.node("app", "-kernel inet_dist_listen_min 9100")?;
    let app = [node.name()];
    load_supervisor(&node)?;
    libcluster(
        &node,
        "Epmd",
        "{hosts, [node(), 'app@203.0.113.1', 'app@host-1']}",
    )?;
    site.fails(&app, &[])?.says("peers", "lists no other node");

    // A name for loopback is the node itself only on the node's host.
    libcluster(&node, "Epmd", "{hosts, [node(), 'app@me.test']}")?;
    for (host, failures) in [
        (site.server.clone(), &[][..]),
        (site.desk.clone(), &["peers/epmd_unreachable"]),
    ] {
        let file = format!("/etc/netns/{}/hosts", host.namespace());
        writeln!(
            OpenOptions::new().append(true).open(file)?,
            "\n127.0.0.1 me.test"
        )?;
        site.desk = host;
        site.fails(&app, failures)?;
    }

    libcluster(&node, "Epmd", "{hosts, [node(), 'app@10.20.0.2']}")?;
    site.fails(&app, &["peers/epmd_unreachable"])?.says(
        "peers",
        "app@10.20.0.2, which libcluster's topology web lists",
    );
    site.fails(
        &[app[0], "--via", "10.20.0.1:9100"],
        &["peers/not_connected"],
    )?;
    let peer = node_on(&second, "app", "")?;
    peer.eval("erlang:set_cookie(other)")?;
    site.fails(&app, &["peers/cookie_mismatch"])?;
    peer.eval(&format!("erlang:set_cookie('{COOKIE}')"))?;
    site.fails(&app, &["peers/not_connected"])?
        .says("peers", "set timeout");
    assert_eq!(node.eval("nodes()")?, "[]");

    connect(&node, &peer);
    node.eval("global:sync()")?;
    site.fails(&app, &[])?
        .says("peers", "connected to the 1 peer");
    libcluster(&node, "Epmd", "{hosts, ['app@10.20.0.2', 'app@10.20.0.3']}")?;
    site.finds(&app, &[], &["peers/epmd_unreachable"])?;
    Ok(())
}

#[test]
fn peers_are_looked_up_with_the_nodes_name_server() -> Result<()> {
    let site = Site::new()?;
    let mut dns = NameServer::start(&site.lab.host(53)?, 0)?;
    let records = [
        ("app.internal", 1),
        ("app.internal", 53),
        ("one.internal", 53),
    ];
    let records = records.map(|(name, n)| Record::address(name, [10, 20, 0, n]));
    dns.serve("internal", records.into())?;
    site.server
        .resolve_with(&[dns.host().private().into()], &[])?;
    let node = node_on(&site.server, "app", "")?;
    let app = [node.name()];
    load_supervisor(&node)?;
    let poll = |query| format!(r#"{{query, <<"{query}">>}}, {{node_basename, <<"app">>}}"#);
    libcluster(&node, "DNSPoll", &poll("typo.internal"))?;
    site.fails(&app, &["peers/no_results"])?
        .says("peers", "typo.internal");
    libcluster(&node, "DNSPoll", &poll("one.internal"))?;
    site.fails(&app, &["peers/epmd_unreachable"])?
        .says("peers", "load balancer");
    let service = r#"{service, <<"app.internal">>}, {application_name, <<"app">>}"#;
    for (strategy, config) in [
        ("DNSPoll", &*poll("app.internal")),
        ("Kubernetes.DNS", service),
    ] {
        libcluster(&node, strategy, config)?;
        let found = site.fails(&app, &["peers/epmd_unreachable"])?;
        found.says("peers", "to app@10.20.0.53,");
        assert!(!found.lines_of("peers").contains("load balancer"));
    }

    // The options of this strategy name no peer.
    libcluster(&node, "Gossip", "")?;
    node.eval("false = net_kernel:connect_node('app@10.20.0.53')")?;
    site.finds(&app, &[], &["peers/epmd_unreachable"])?;
    node.eval("gen_server:stop(topologies)")?;

    // It never answers, like one that dials a host that drops packets.
    load(
        &node,
        &[
            "-module('Elixir.DNSCluster').",
            "-export([start_link/1, init/1, handle_continue/2]).",
            "start_link(Options) -> gen_server:start_link('Elixir.DNSCluster', Options, []).",
            "init(supervisor) -> {ok, {#{}, [#{id => dns, start => {'Elixir.DNSCluster', start_link, [[{query, <<\"app.internal\">>}]]}}]}};
             init(Options) -> {ok, Options, {continue, dial}}.",
            "handle_continue(dial, _) -> timer:sleep(infinity).",
        ],
    )?;
    run(
        &node,
        "{ok, _} = supervisor:start_link({local, app}, 'Elixir.DNSCluster', supervisor)",
    )?;
    site.fails(&app, &["peers/epmd_unreachable"])?
        .says("peers", "app@10.20.0.53, which dns_cluster lists");
    Ok(())
}

#[test]
fn no_source_is_guessed_beside_a_library() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let (second, booting) = (site.lab.host(2)?, site.lab.host(3)?);
    let mut dns = NameServer::start(&site.lab.host(53)?, 0)?;
    let records = [1, 2, 3].map(|n| Record::address("app.internal", [10, 20, 0, n]));
    dns.serve("internal", records.into())?;
    site.server
        .resolve_with(&[dns.host().private().into()], &[])?;
    let node = site.node("app", "")?;
    let peer = node_on(&second, "app", "")?;
    connect(&node, &peer);
    node.eval("global:sync()")?;
    let query = ("DNS_CLUSTER_QUERY", "app.internal".to_owned());
    site.env = vec![query.clone()];
    site.fails(&[], &["epmd/epmd_unreachable"])?;

    load_supervisor(&node)?;
    let poll = r#"{query, <<"app.internal">>}, {node_basename, <<"app">>}"#;
    libcluster(&node, "DNSPoll", poll)?;
    let file = site.desk.dir().join("trunkline.toml");
    std::fs::write(&file, "[engine]\n")?;
    site.finds(&[], &[], &["peers/epmd_unreachable"])?
        .says("source", "none is guessed beside libcluster");
    std::fs::write(
        &file,
        "[topologies.web]\nstrategy = 'dns'\nquery = 'typo.internal'",
    )?;
    // A and AAAA are a source each.
    site.fails(&[], &["source/source_failed"; 2])?;
    std::fs::remove_file(file)?;

    let _worker = node_on(&booting, "worker", "")?;
    let pod = ("KUBERNETES_SERVICE_HOST", second.private().to_string());
    let fly = ("FLY_APP_NAME", "app".to_owned());
    for (variable, args) in [(query, &[][..]), (fly, &[]), (pod, &[node.name()])] {
        site.env = vec![variable];
        site.finds(args, &[], &["peers/not_registered"])?
            .says("peers", "that host runs worker, and no app")
            .says("source", "none is guessed beside libcluster");
    }
    Ok(())
}

#[test]
fn lone_node_is_told_what_its_topology_lacks() -> Result<()> {
    let site = Site::new()?;
    let node = site.node("app", "")?;
    let app = [node.name()];
    node.eval("application:set_env(libcluster, topologies, [{web, []}])")?;
    site.finds(&app, &[], &["peers/alone"])?
        .says("peers", "no Cluster.Supervisor was found");

    load_supervisor(&node)?;
    let api = r#"{kubernetes_node_basename, <<"app">>}, {kubernetes_selector, <<"app=app">>}"#;
    let pods = format!("{api}, {{kubernetes_ip_lookup_mode, pods}}");
    let unset = r#"{query, nil}, {node_basename, <<"app">>}"#;
    let atom = r#"{query, <<"app.internal">>}, {node_basename, app}"#;
    let broken = &["peers/bad_configuration"][..];
    for (strategy, config, failures, text) in [
        ("Kubernetes", api, &[][..], "a Role that may list endpoints"),
        ("Kubernetes", &pods, &[], "a Role that may list pods"),
        ("DNSPoll", unset, &[], "option query is nil"),
        (
            "DNSPoll",
            atom,
            broken,
            "option node_basename is not a string",
        ),
        (
            "Kubernetes.DNS",
            "{application_name, app}",
            &[],
            "option service is nil",
        ),
        ("ErlangHosts", "", broken, "finds no .hosts.erlang"),
    ] {
        libcluster(&node, strategy, config)?;
        let found = site.fails(&app, failures)?;
        assert!(
            !found
                .says("peers", text)
                .lines_of("peers")
                .contains("Cluster.Supervisor")
        );
    }

    let file = site.server.dir().join(".hosts.erlang");
    std::fs::write(&file, "10.20.0.2")?;
    site.fails(&app, broken)?
        .says("peers", "can read no host from .hosts.erlang");
    std::fs::write(&file, "'10.20.0.1'.\n'10.20.0.2'.\n")?;
    let second = site.lab.host(2)?;
    let _peer = node_on(&second, "app", "")?;
    second.firewall(&["tcp dport 4369 drop"])?;
    site.fails(&app, &["peers/epmd_unreachable"])?
        .says("peers", "finds no node on 10.20.0.2")
        .says("peers", "open TCP port 4369");
    Ok(())
}

#[test]
fn lone_node_is_told_what_is_switched_off() -> Result<()> {
    let mut site = Site::new()?;
    site.env = vec![("KUBERNETES_SERVICE_HOST", site.desk.private().to_string())];
    let node = site.node("app", "")?;
    let alone = || site.finds(&[node.name()], &[], &["paths/alone"]);

    load(&node, &["-module('Elixir.DNSCluster')."])?;
    alone()?
        .says(
            "paths",
            "DNSCluster is off, and DNS_CLUSTER_QUERY is not set",
        )
        .says("source", "none is guessed beside dns_cluster");

    run(&node, "register('Elixir.Trunkline.Application', self())")?;
    node.eval("application:set_env(trunkline, start, child)")?;
    alone()?
        .says("paths", "no child {Trunkline, ...} has started")
        .says("source", "none is guessed beside the package");

    node.eval("application:unset_env(trunkline, start), code:delete('Elixir.DNSCluster')")?;
    alone()?.says("paths", "config :trunkline has no topology");
    Ok(())
}

/// A node has the status `starting` until its last `-eval` has returned.
#[test]
fn node_before_its_child_is_booting_and_not_alone() -> Result<()> {
    let site = Site::new()?;
    let boot = "register('Elixir.Trunkline.Application', self()), \
        application:set_env(trunkline, start, child), io:format(\"migrating~n\"), timer:sleep(infinity)";
    let mut command = site.server.command("erl");
    command.args([
        "-noinput",
        "+S",
        "1",
        "-name",
        "app@10.20.0.1",
        "-setcookie",
        COOKIE,
        "-eval",
        boot,
    ]);
    let node = site.server.start(command, "booting.log")?;
    trunkline_interop::wait::until("the boot", PATIENCE, || {
        node.output().contains("migrating").then_some(())
    });

    let checks = site.finds(&["app@10.20.0.1"], &[], &["paths/booting"])?;
    assert!(!checks.lines_of("paths").contains("DNS_CLUSTER_QUERY"));
    Ok(())
}

#[test]
fn setcookie_of_the_local_beam_is_the_last_source() -> Result<()> {
    let mut site = Site::new()?;
    let node = site.node("app", &format!("-setcookie {COOKIE}"))?;
    let _other = site.node("other", "")?;
    let app = [node.name()];
    site.env = vec![("RELEASE_COOKIE", String::new())];
    site.fails(&app, &["cookie/no_cookie"])?;
    site.desk = site.server.clone();
    site.fails(&app, &[])?
        .says("cookie", "-setcookie in the arguments of the BEAM");
    site.fails(&["other@10.20.0.1"], &["cookie/no_cookie"])?;

    // The binary's folder may be closed to other users, so it is opened first.
    let script = r#"exec setpriv --reuid 65534 --regid 65534 --clear-groups /proc/self/fd/3 doctor "$1" --timeout 60s 3<"$0""#;
    let mut nobody = site.desk.command("sh");
    nobody
        .args(["-c", script])
        .arg(workspace::trunkline())
        .arg(node.name());
    let said = Said::of(nobody.env_remove("HOME").current_dir("/"))?;
    assert!(said.out.contains("no cookie was found here"), "{said:?}");

    site.env = vec![("RELEASE_COOKIE", "MNBVCXYLKJHGFDSAPOIUZ".into())];
    site.fails(&app, &["cookie/cookie_mismatch"])?;
    Ok(())
}
