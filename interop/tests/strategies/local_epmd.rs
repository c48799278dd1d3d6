//! The nodes of one host: found through its EPMD with nothing configured, whatever the form of
//! their names, over IPv4 and IPv6.

use std::time::{Duration, Instant};

use anyhow::Result;
use trunkline_discovery::port_mapper::PortMapper as _;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::certificates::Certificates;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::process::Process;
use trunkline_interop::verb::{Desk, Said};
use trunkline_interop::{wait, workspace};

const COOKIE: &str = "local-0123456789-abcdefghij";
const PATIENCE: Duration = Duration::from_secs(120);

/// Nodes that make no links by themselves, so that every link is the agent's.
const ALONE: [&str; 3] = ["-kernel", "connect_all", "false"];

fn node(epmd: &Epmd, name: &str, args: &[&str]) -> Result<Otp> {
    Otp::start(epmd, name, COOKIE, &[&ALONE[..], args].concat())
}

fn until_sees(node: &Otp, expected: &str) {
    wait::until(format!("{} sees {expected}", node.name()), PATIENCE, || {
        let sees = node.eval("lists:sort(nodes())").ok();
        sees.filter(|seen| seen == expected)
    });
}

/// The log lines that would need an operator's attention.
fn trouble(agent: &Agent) -> Vec<String> {
    let mut lines = agent.lines();
    lines.retain(|line| line.starts_with("WARN") || line.starts_with("ERROR"));
    lines
}

#[test]
fn nothing_configured_connects_the_nodes_of_this_host() -> Result<()> {
    let mut epmd = Epmd::start()?;
    let desk = Desk::new(&epmd, COOKIE)?;
    // Removals are quick, to show that a node that EPMD forgets is not removed. No topology is
    // configured.
    let engine =
        "[admin]\nlisten = '127.0.0.1:0'\n[engine]\nremoval_grace = '1s'\nremoval_misses = 1\n";
    std::fs::write(desk.dir().join("trunkline.toml"), engine)?;
    let a = node(&epmd, "a@127.0.0.1", &[])?;
    let agent = Agent::of(desk.start(&["run"], "run.log")?);
    wait::until("attached", PATIENCE, || {
        (agent.count("INFO attached", "a@127.0.0.1") == 1).then_some(())
    });
    let chosen = "topology local_epmd (local_epmd), because nothing else is configured";
    assert_eq!(agent.count("INFO", chosen), 1, "{}", agent.output());

    let b = node(&epmd, "b@127.0.0.1", &[])?;
    let tool = node(&epmd, "tool@127.0.0.1", &["-hidden"])?;
    let shell = node(&epmd, "rem-1a2b-app@127.0.0.1", &[])?;
    let c = node(&epmd, "c@127.0.0.1", &[])?;
    until_sees(&a, "['b@127.0.0.1','c@127.0.0.1']");
    assert_eq!(a.eval("nodes(hidden)")?, "['rem-trunkline-a@127.0.0.1']");
    assert_eq!(
        (
            tool.eval("nodes(connected)")?,
            shell.eval("nodes(connected)")?
        ),
        ("[]".into(), "[]".into())
    );
    assert_eq!(trouble(&agent), [""; 0]);

    // `discover` lists neither the shell nor the tool as a peer.
    let mut discover = desk.command(&["discover", "--json"]);
    let said = Said::of(discover.env("RELEASE_NODE", "a@127.0.0.1"))?;
    let value: serde_json::Value = serde_json::from_str(&said.out)?;
    let peers = value["topologies"][0]["peers"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let names: Vec<_> = peers
        .iter()
        .filter_map(|peer| peer["node"].as_str())
        .collect();
    assert_eq!(
        names,
        ["a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"],
        "{said:?}"
    );
    assert_eq!(peers[0]["self"], true);

    // EPMD restarts, and knows no node until the nodes register again.
    epmd.stop();
    wait::until("EPMD is missed", PATIENCE, || {
        (agent.count("WARN", "nothing answers at its EPMD port") == 1).then_some(())
    });
    epmd.restart()?;
    wait::until("EPMD is back", PATIENCE, || {
        (agent.count("INFO", "answers again") == 1).then_some(())
    });
    wait::stays("the links", Duration::from_secs(12), || {
        let seen = a
            .eval("lists:sort(nodes())")
            .map_err(|why| why.to_string())?;
        let whole = seen == "['b@127.0.0.1','c@127.0.0.1']";
        whole.then_some(()).ok_or(seen)
    });
    // A node that really stops is forgotten.
    drop(c);
    until_sees(&a, "['b@127.0.0.1']");
    wait::until("c is forgotten", PATIENCE, || {
        (agent.count("INFO", "c@127.0.0.1") > 0 && agent.output().contains("forgotten"))
            .then_some(())
    });
    assert_eq!(b.eval("nodes()")?, "['a@127.0.0.1']");
    Ok(())
}

/// The demo runs its own port mapper on its own port. OTP's is unaffected.
#[test]
fn the_demo_works_beside_otps_port_mapper() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let name = format!("app@{}", host.private());
    let node = Otp::on(&host, &name, COOKIE, &[])?;
    let mut demo = host.command(workspace::trunkline());
    let said = Said::of(demo.args(["demo", "--once", "--json"]))?;
    assert_eq!(said.code, 0, "{said:?}");
    let mesh: serde_json::Value = serde_json::from_str(said.out.trim())?;
    assert_eq!(mesh["missing"], serde_json::json!([]), "{mesh}");
    assert_eq!(mesh["nodes"].as_array().map(Vec::len), Some(3), "{mesh}");
    let names = node.eval("{ok, Names} = erl_epmd:names(), [Name || {Name, _} <- Names]")?;
    assert_eq!(names, "[\"app\"]");
    assert_eq!(node.eval("nodes(connected)")?, "[]");
    Ok(())
}

#[test]
fn short_names_connect_with_a_name_from_the_environment() -> Result<()> {
    let epmd = Epmd::start()?;
    let [a, b] = ["a@localhost", "b@localhost"];
    let (first, second) = (node(&epmd, a, &[])?, node(&epmd, b, &[])?);
    let desk = Desk::new(&epmd, COOKIE)?;
    let mut run = desk.command(&["run"]);
    run.env("RELEASE_NODE", b);
    let process = Process::start(run, desk.dir().join("run.log"))?;
    let agent = Agent::of(process);
    until_sees(&first, "[b@localhost]");
    until_sees(&second, "[a@localhost]");
    assert_eq!(agent.count("INFO serving", b), 1, "{}", agent.output());
    assert_eq!(trouble(&agent), [""; 0], "{}", agent.output());
    Ok(())
}

#[test]
fn nodes_connect_over_ipv6() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    for ip in ["::1".to_owned(), host.fly6().to_string()] {
        let names = ["app", "web"].map(|alive| format!("{alive}@{ip}"));
        let six = [&ALONE[..], &["-proto_dist", "inet6_tcp"]].concat();
        let start = |name: &str| Otp::on(&host, name, COOKIE, &six);
        let nodes = [start(&names[0])?, start(&names[1])?];
        let place = Place::new(&host, &names[0], COOKIE);
        let log = format!("{}.log", names[0]);
        let agent = place.run(&log)?;
        until_sees(&nodes[0], &format!("['{}']", names[1]));
        until_sees(&nodes[1], &format!("['{}']", names[0]));
        assert_eq!(trouble(&agent), [""; 0], "{}", agent.output());
        assert_eq!(place.say(&["ping", &names[1]])?.code, 0);
    }
    Ok(())
}

#[test]
fn node_of_the_other_address_family_is_reported() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let [four, six] = [
        format!("four@{}", host.private()),
        format!("six@{}", host.fly6()),
    ];
    let over_six = [&ALONE[..], &["-proto_dist", "inet6_tcp"]].concat();
    let nodes = [
        Otp::on(&host, &four, COOKIE, &ALONE)?,
        Otp::on(&host, &six, COOKIE, &over_six)?,
    ];
    // EPMD doesn't store the host, so each registered node appears to have the other's.
    for ours in [&four, &six] {
        let agent = Place::new(&host, ours, COOKIE).run(&format!("{ours}.log"))?;
        let why = wait::until("a reason", PATIENCE, || {
            let lines = agent.lines();
            lines
                .into_iter()
                .find(|line| line.contains("cannot connect"))
        });
        assert!(
            why.contains("(family_mismatch): IPv4/IPv6 mismatch"),
            "{why}"
        );
        assert!(why.contains("-proto_dist"), "{why}");
        drop(agent);
    }
    for node in nodes {
        assert_eq!(node.eval("nodes()")?, "[]");
    }
    Ok(())
}

/// As behind a NAT: the host doesn't have the address in the node's name.
#[test]
fn node_with_a_foreign_address_is_found_on_loopback() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let name = "app@203.0.113.77";
    let _app = Otp::on(&host, name, COOKIE, &ALONE)?;
    let agent = Place::new(&host, name, COOKIE).run("nat.log")?;
    wait::until("the agent is attached", PATIENCE, || {
        let attached = format!("attached · {name}");
        agent.output().contains(&attached).then_some(())
    });
    Ok(())
}

/// A node that has told nothing is greeted again at each poll, and these would log that.
#[tokio::test(flavor = "multi_thread")]
async fn node_with_tls_or_an_allow_list_counts_as_visible_after_one_greeting() -> Result<()> {
    let (epmd, authority) = (Epmd::start()?, Certificates::new("cluster")?);
    authority.issue("app", "127.0.0.1")?;
    let file = authority.mutual("app", "")?.display().to_string();
    let tls = node(
        &epmd,
        "tls@127.0.0.1",
        &["-proto_dist", "inet_tls", "-ssl_dist_optfile", &file],
    )?;
    let picky = node(&epmd, "picky@127.0.0.1", &[])?;
    picky.eval("net_kernel:allow([node()])")?;

    let (me, ip) = ("app@127.0.0.1".parse()?, "127.0.0.1".parse()?);
    let ask = r#"[Name, Host] = string:split(atom_to_list(node()), "@"),
                 element(2, erl_epmd:port_please(Name, Host))"#;
    for node in [tls, picky] {
        let port = node.eval(ask)?;
        let (name, port) = (node.name().parse()?, port.parse()?);
        let deadline = Instant::now() + PATIENCE;
        // On a busy machine a greeting can run out of time.
        while trunkline_cluster::Epmd
            .is_hidden(&me, &name, ip, port)
            .await
            != Some(false)
        {
            assert!(Instant::now() < deadline, "{name} stays unknown");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
    Ok(())
}
