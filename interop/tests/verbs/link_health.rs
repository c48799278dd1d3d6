//! The sampler of links on real nodes, through `nodes --matrix` and the agent.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::{Epmd, Otp, Release};
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::{wait, workspace};

const COOKIE: &str = "links-0123456789-abcdefghij";
const SOON: Duration = Duration::from_secs(120);
const A: &str = "a@127.0.0.1";
const B: &str = "b@127.0.0.1";

/// An application with a system monitor and traces of its own.
const WATCH: &str = "
    Watcher = spawn(timer, sleep, [infinity]),
    register(traced, spawn(timer, sleep, [infinity])),
    erlang:system_monitor(Watcher, [busy_dist_port, {long_gc, 5000}]),
    erlang:trace(whereis(traced), true, [send, call, {tracer, Watcher}]),
    erlang:trace_pattern({lists, seq, 2}, true, [local])";

/// All that sampling must leave as it is, except for the processes.
const STATE: &str = "{
    erlang:system_info(atom_count),
    erlang:system_monitor(),
    [{P, Flags, erlang:trace_info(P, tracer)} || P <- processes(), {flags, [_ | _] = Flags} <- [erlang:trace_info(P, flags)]],
    erlang:trace_info({lists, seq, 2}, all),
    erlang:trace_info(send, match_spec),
    erlang:trace_info(new, flags),
    application:get_all_env(trunkline)
}";

/// OTP replaces its TLS acceptor after each connection.
const NEW_PROCESSES: &str = "[
    P || P <- processes() -- [self() | persistent_term:get(before)],
    process_info(P, current_function) =/= {current_function, {prim_inet, accept0, 3}}
]";

/// Stops the process that answers `net_kernel:getopts/2` for the link to `b`.
const SUSPEND_OWNER: &str = "
    {ok, Owner} = net_kernel:node_info('b@127.0.0.1', owner),
    register(holder, spawn(fun() -> erlang:suspend_process(Owner), receive stop -> ok end end))";

#[test]
fn sampling_reads_tcp_and_tls_links_and_leaves_the_node_as_it_was() -> Result<()> {
    let certificates = Certificates::new("links")?;
    certificates.issue("node", "127.0.0.1")?;
    let options = certificates.mutual("node", "")?;
    let tls = format!(
        "-proto_dist inet_tls -ssl_dist_optfile {}",
        options.display()
    );
    for flags in ["", &tls] {
        let epmd = Epmd::start()?;
        let args = Vec::from_iter(flags.split_whitespace());
        let a = Otp::of_release(Release::oldest(), &epmd, A, COOKIE, &args)?;
        let b = Otp::of_release(Release::default(), &epmd, B, COOKIE, &args)?;
        a.eval(&format!("pong = net_adm:ping('{B}'), global:sync()"))?;
        let desk = Desk::new(&epmd, COOKIE)?;
        let sample = || -> Result<()> {
            let mut command = desk.command(&["nodes", A, "--matrix", "--json", "--timeout=60s"]);
            let said = Said::of(command.env("ERL_FLAGS", flags))?;
            ensure!(said.code == 0, "{said:?}");
            let matrix: Value = serde_json::from_str(&said.out)?;
            for link in [&matrix["health"][A][B], &matrix["health"][B][A]] {
                ensure!(link["state"] == "good", "{matrix}");
                ensure!(link["queue_limit_bytes"] == 1 << 20, "{matrix}");
                ensure!(link["unsent_bytes"].is_u64(), "{matrix}");
                ensure!(link["rtt_us"].as_u64() > Some(0), "{matrix}");
                ensure!(link["sent_bytes_per_s"].as_u64() > Some(0), "{matrix}");
            }
            Ok(())
        };
        // OTP starts a session cache when it first accepts a TLS connection.
        let mut ping = desk.command(&["ping", A, "--timeout=60s"]);
        assert_eq!(Said::of(ping.env("ERL_FLAGS", flags))?.code, 0);
        a.eval(SUSPEND_OWNER)?;
        let nodes = [&a, &b];
        for node in nodes {
            // The commands of other tests decide which number the name of ours has.
            node.eval(
                r#"length([list_to_atom(lists:concat(["rem-trunkline-cli-", N, "@127.0.0.1"])) || N <- lists:seq(1, 100)])"#,
            )?;
            node.eval(WATCH)?;
            node.eval("persistent_term:put(before, processes())")?;
        }
        let states = || -> Result<Vec<String>> {
            for node in nodes {
                wait::until("the sampler's processes end", SOON, || {
                    (node.eval(NEW_PROCESSES).ok()? == "[]").then_some(())
                });
            }
            nodes.iter().map(|node| node.eval(STATE)).collect()
        };

        let untouched = states()?;
        sample()?;
        let first = states()?;
        let without_atoms = |state: &String| state.split_once(',').map(|it| it.1.to_owned());
        for (before, after) in untouched.iter().zip(&first) {
            assert!(before.contains("busy_dist_port"), "{before}");
            assert_eq!(without_atoms(before), without_atoms(after));
        }
        sample()?;
        assert_eq!(states()?, first);
    }
    Ok(())
}

#[test]
fn age_of_a_link_outlives_the_agent_and_an_older_link_has_none() -> Result<()> {
    const OLD: &str = "old@127.0.0.1";
    let epmd = Epmd::start()?;
    let start = |name| Otp::start(&epmd, name, COOKIE, &["-connect_all", "false"]);
    let (a, _b, _old) = (start(A)?, start(B)?, start(OLD)?);
    a.eval(&format!("pong = net_adm:ping('{OLD}')"))?;
    let desk = Desk::new(&epmd, COOKIE)?;
    let config = format!(
        "[node]\nname = '{A}'\n[topologies.all]\nstrategy = 'epmd'\nhosts = ['{B}', '{OLD}']\n\
         [admin]\nlisten = '127.0.0.1:0'\npeer_metrics = true\n"
    );
    std::fs::write(desk.dir().join("trunkline.toml"), config)?;
    let age = || {
        wait::until("the status has the link's age", SOON, || {
            let (_, status) = desk.json(&["status", "--json"]).ok()?;
            let links = &status["health"]["links"];
            let age = links[B]["age_ms"].as_u64()?;
            assert_eq!(links[OLD]["age_ms"], Value::Null, "{status}");
            Some(age)
        })
    };
    let first = desk.start(&["run"], "first.log")?;
    age();
    wait::until("the node has the note", SOON, || {
        (a.eval("application:get_env(trunkline, link_times)").ok()? != "undefined").then_some(())
    });
    let young = age();
    drop(first);
    let _second = desk.start(&["run"], "second.log")?;
    assert!(age() > young);
    Ok(())
}

#[test]
fn matrix_shows_a_stalled_link_and_asks_the_node_behind_it_over_another() -> Result<()> {
    let lab = Lab::new()?;
    let hosts = (5..=7).map(|n| lab.host(n)).collect::<Result<Vec<_>>>()?;
    let names = Vec::from_iter(hosts.iter().map(|it| format!("app@{}", it.private())));
    let nodes = hosts.iter().zip(&names);
    let nodes = nodes.map(|(host, name)| Otp::on(host, name, COOKIE, &[]));
    let nodes = nodes.collect::<Result<Vec<_>>>()?;
    for node in &nodes {
        for name in &names {
            node.eval(&format!("pong = net_adm:ping('{name}')"))?;
        }
    }

    let (a, b) = (&names[0], &names[1]);
    hosts[1].firewall(&[&format!("ip saddr {} drop", hosts[0].private())])?;
    nodes[0].eval(&format!("{{nobody, '{b}'}} ! hello"))?;
    let text = wait::until("the matrix shows the stalled link", SOON, || {
        let mut command = hosts[0].command(workspace::trunkline());
        command.args(["nodes", a, "--matrix"]);
        let said = Said::of(command.env("RELEASE_COOKIE", COOKIE)).ok()?;
        let is_shown = said
            .out
            .contains(&format!("stalled: {a} → {b} · round trip"));
        (is_shown && !said.out.contains("not asked: ")).then_some(said.out)
    });
    assert!(text.contains(&format!("1  · ‖ ✓  {a}\n")), "{text}");
    assert!(
        text.contains(&format!("3  ✓ ✓ ·  {}\n", names[2])),
        "{text}"
    );
    Ok(())
}
