//! How `trunkline rpc` connects to a node, and what it says when the connection fails.

use std::io::Write as _;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::{wait, workspace};

use crate::on_call::{COOKIE, PATIENCE};

const NODE: &str = "app@127.0.0.1";

/// Root would also find the agents of other tests. So the command runs with another user id, and
/// the same rights to files.
fn trunkline(host: &Host, args: &[&str]) -> Command {
    let mut command = host.command("unshare");
    command.arg("--map-user=4370").arg(workspace::trunkline());
    command.args(args).env("RELEASE_COOKIE", COOKIE);
    command.env("XDG_RUNTIME_DIR", host.dir());
    command
}

fn rpc(host: &Host, node: &str, text: &str) -> Command {
    trunkline(host, &["rpc", node, text, "--timeout", "60s"])
}

fn assert_value(command: &mut Command, value: &str) -> Result<()> {
    let said = Said::of(command)?;
    assert_eq!(
        (said.code, said.out.trim()),
        (0, value),
        "{command:?}: {said:?}"
    );
    Ok(())
}

#[test]
fn ticks_and_requests_of_the_node_are_answered() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = Otp::on(&host, NODE, COOKIE, &["-kernel", "net_ticktime", "4"])?;
    for (text, value) in [
        ("timer:sleep(6000)", "ok"),
        ("Me", "'rem-trunkline-cli-1@127.0.0.1'"),
        ("net_adm:ping(Me)", "pong"),
        ("rpc:call(Me, erlang, node, [])", "{badrpc,notsup}"),
        (
            "try gen_server:call({no, Me}, 1) catch exit:{Why, _} -> Why end",
            "noproc",
        ),
    ] {
        wait::until("the last command is disconnected", PATIENCE, || {
            node.eval("[] = nodes(hidden)").ok()
        });
        let text = format!("[Me] = nodes(hidden), {text}");
        assert_value(&mut rpc(&host, NODE, &text), value)?;
    }
    Ok(())
}

#[test]
fn names_in_the_hosts_file_and_ipv6_are_reached() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    for (name, args) in [
        ("short@localhost", &[][..]),
        ("six@::1", &["-proto_dist", "inet6_tcp"]),
    ] {
        let _node = Otp::on(&host, name, COOKIE, args)?;
        assert_value(&mut rpc(&host, name, "1"), "1")?;
    }
    Ok(())
}

#[test]
fn agent_supplies_the_cookie_and_overrides_a_configured_port() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let fixed = ["-kernel", "inet_dist_listen_min", "9100"];
    let _node = Otp::on(&host, NODE, COOKIE, &fixed)?;
    for flags in ["", "-erl_epmd_port 9100"] {
        let mut run = trunkline(&host, &["run"]);
        run.env("RELEASE_NODE", NODE).env("ERL_FLAGS", flags);
        let _agent = host.start(run, "agent.log")?;
        wait::until("the agent answers", PATIENCE, || {
            let said = Said::of(&mut trunkline(&host, &["status"])).ok()?;
            said.out.contains(NODE).then_some(())
        });
        let mut command = rpc(&host, NODE, "1");
        assert_value(&mut command, "1")?;
        assert_value(command.env_remove("RELEASE_COOKIE"), "1")?;
        let edited = host.dir().join("edited.toml");
        std::fs::write(&edited, format!("[node]\nname = '{NODE}'\nport = 9999\n"))?;
        assert_value(rpc(&host, NODE, "1").arg("--config").arg(edited), "1")?;
    }
    Ok(())
}

#[test]
fn connection_of_another_user_with_the_same_name_is_kept() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let start = |name| Otp::on(&host, name, COOKIE, &[]);
    let (_node, other) = (start(NODE)?, start("rem-trunkline-cli-1@127.0.0.1")?);
    other.eval(&format!("true = net_kernel:hidden_connect_node('{NODE}')"))?;
    // Until the node has finished its handshake, a second caller with the same name replaces the
    // first.
    other.eval(&format!("pong = net_adm:ping('{NODE}')"))?;
    assert_value(&mut rpc(&host, NODE, "length(nodes(hidden))"), "2")?;
    Ok(())
}

#[test]
fn failures_have_the_same_words_with_and_without_direct() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = Otp::on(&host, NODE, COOKIE, &[])?;
    let fails = |name: &str, cookie: &str, timeout: &str, code: &str| {
        let say = |flags: &[&str]| {
            let args = [&["rpc", name, "erlang:node()", "--timeout", timeout], flags].concat();
            Said::of(trunkline(&host, &args).env("RELEASE_COOKIE", cookie))
        };
        let said = say(&[])?;
        assert!(said.code == 1 && said.err.contains(code), "{said:?}");
        assert_eq!(said, say(&["--direct"])?);
        anyhow::Ok(())
    };
    let web = host.listen(([127, 0, 0, 1], 8080))?;
    let answer = std::thread::spawn(move || {
        let (mut stream, _) = web.accept()?;
        stream
            .write_all(b"HTTP/1.1 400 Bad Request\r\n")
            .map(|()| stream)
    });
    let said = Said::of(rpc(&host, NODE, "1").args(["--port", "8080"]))?;
    assert!(said.err.contains("not_dist"), "{said:?}");
    answer.join().expect("it does not panic")?;

    fails("gone@127.0.0.1", COOKIE, "60s", "not_registered")?;
    fails("app@127.0.0.2", COOKIE, "60s", "name_mismatch")?;

    fails(NODE, "wrong", "60s", "cookie_mismatch")?;
    node.eval("logger:error(\"last\")")?;
    wait::until("the log", PATIENCE, || {
        node.output().contains("last").then_some(())
    });
    let rejected = node.output().matches("Invalid challenge reply").count();
    assert_eq!(rejected, 2, "one for each command");

    node.signal(Signal::STOP);
    fails(NODE, COOKIE, "3s", "timeout")?;
    node.signal(Signal::CONT);
    host.firewall(&["tcp dport 4369 drop"])?;
    fails(NODE, COOKIE, "1s", "epmd_unreachable")
}

#[test]
fn lost_connection_during_the_call_fails_without_a_second_attempt() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = Otp::on(&host, NODE, COOKIE, &[])?;
    node.eval("persistent_term:put(runs, 0)")?;
    let text = "persistent_term:put(runs, persistent_term:get(runs) + 1), disconnect_node(hd(nodes(hidden)))";
    let said = Said::of(&mut rpc(&host, NODE, text))?;
    let is_explained = said.err.contains("may have run");
    assert!(said.code == 1 && is_explained, "{said:?}");
    assert!(said.err.contains("the node still runs"), "{said:?}");
    assert_eq!(node.eval("persistent_term:get(runs)")?, "1");
    Ok(())
}

#[test]
fn frozen_node_is_noticed_before_a_long_timeout() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = Otp::on(&host, NODE, COOKIE, &["-kernel", "net_ticktime", "4"])?;
    // The command asks for the tick time 100 ms after it has connected.
    let text = r#"timer:sleep(3000), os:cmd("kill -STOP " ++ os:getpid())"#;
    let said = Said::of(&mut trunkline(
        &host,
        &["rpc", NODE, text, "--timeout", "1h"],
    ))?;
    node.signal(Signal::CONT);
    assert!(said.err.contains("may have run"), "{said:?}");
    Ok(())
}

#[test]
fn node_that_freezes_during_the_call_is_named_as_the_cause() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let node = Otp::on(&host, NODE, COOKIE, &[])?;
    let text = r#"os:cmd("kill -STOP " ++ os:getpid())"#;
    let said = Said::of(&mut trunkline(
        &host,
        &["rpc", NODE, text, "--timeout", "10s"],
    ))?;
    node.signal(Signal::CONT);
    assert_eq!(said.code, 1, "{said:?}");
    for words in ["may still run", "the node is busy or frozen"] {
        assert!(said.err.contains(words), "{said:?}");
    }
    Ok(())
}
