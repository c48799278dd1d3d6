//! After a drop the agent ends the dials that wait for the dead host, and no handshake.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::wait::{self, Took};

const COOKIE: &str = "dials-after-a-drop";
const APP: &str = "app@10.20.0.1";
const PEER: &str = "app@10.20.0.2";
const PATIENCE: Duration = Duration::from_secs(60);

/// OTP ends no link and no dial within [`PATIENCE`].
const KERNEL: &str = "-kernel net_ticktime 3600 -kernel net_setuptime 120";

/// Without this or a CA, a TLS dial of OTP 27 fails before it opens a connection.
const NO_CA: &str = "-ssl_dist_opt client_verify verify_none";

const UNDIAL: &str = include_str!("../../../crates/cluster/src/joining/programs/undial.erl");

/// Such a node has booted beside the dead host, and its `global` would wait for the dial.
#[test]
fn drop_ends_the_dial_of_a_node_that_never_had_the_link() -> Result<()> {
    let lab = Lab::new()?;
    let (here, there) = (lab.host(1)?, lab.host(2)?);
    let args = Vec::from_iter(KERNEL.split(' '));
    let start = |host, name| Otp::on(host, name, COOKIE, &args);
    let app = start(&here, APP)?;
    let _peer = start(&there, PEER)?;
    let newcomer = start(&here, "new@10.20.0.1")?;
    let (list, _agent) = join_both(&app, &here)?;

    there.firewall(&["iifname eth0 meta l4proto tcp drop"])?;
    newcomer.eval(&format!("net_kernel:connect_node('{APP}')"))?;
    dial(&newcomer, PEER)?;
    fs::write(&list, APP)?;
    until(&newcomer, "persistent_term:get(dialled)", "false");
    Ok(())
}

#[test]
fn drop_ends_dials_but_no_handshake() -> Result<()> {
    let lab = Lab::new()?;
    let here = lab.host(1)?;
    let there = lab.host(2)?;
    let start = |host, name: &str, args: &str| {
        let args = Vec::from_iter(KERNEL.split(' ').chain(args.split_whitespace()));
        Otp::on(host, name, COOKIE, &args)
    };

    let app = start(&here, APP, "")?;
    let peer = start(&there, PEER, "")?;
    transaction_returns_after_the_drop(&app, &here, &there)?;
    drop(peer);

    // Without EPMD a dial waits in other functions.
    let ipv4 = [&here, &there].map(|it| it.private().to_string());
    let ipv6 = [&here, &there].map(|it| it.fly6().to_string());
    for (protocol, port, [own, dead]) in [
        ("inet_tcp", 9100, &ipv4),
        ("inet6_tcp", 9101, &ipv6),
        ("inet_tls", 9102, &ipv4),
    ] {
        let args = format!("-proto_dist {protocol} -erl_epmd_port {port} {NO_CA}");
        let node = start(&here, &format!("{protocol}@{own}"), &args)?;
        let dead = format!("app@{dead}");
        dial(&node, &dead)?;
        wait::until(format!("the dial by {protocol} is ended"), PATIENCE, || {
            undial(&node, &dead).ok()?.find("true")
        });
        until(&node, "persistent_term:get(dialled)", "false");
    }

    there.open_firewall()?;
    let peer = start(&there, PEER, "")?;
    handshakes_survive(&app, &peer)?;
    assert!(!app.output().contains("REPORT"), "{}", app.output());
    Ok(())
}

/// Starts the agent of `app`, which lists both nodes. Returns the file with that list.
fn join_both(app: &Otp, here: &Host) -> Result<(PathBuf, Agent)> {
    let list = here.dir().join("nodes");
    fs::write(&list, format!("{APP}\n{PEER}\n"))?;
    let path = list.display();
    let config = format!("[topologies.all]\nstrategy = 'file'\npath = '{path}'\n");
    fs::write(here.dir().join("trunkline.toml"), config)?;
    let agent = Place::new(here, APP, COOKIE).run("agent.log")?;
    until(app, "length(nodes())", "1");
    Ok((list, agent))
}

/// The peer's host falls silent and leaves the list, while `app` holds a lock on both nodes.
fn transaction_returns_after_the_drop(app: &Otp, here: &Host, there: &Host) -> Result<()> {
    let (list, _agent) = join_both(app, here)?;

    app.eval(
        "ok = global:sync(),
         Work = fun() ->
             net_kernel:monitor_nodes(true),
             persistent_term:put(lock, held),
             receive {nodedown, _} -> released end
         end,
         spawn(fun() -> persistent_term:put(lock, global:trans({lock, self()}, Work)) end)",
    )?;
    until(app, "persistent_term:get(lock)", "held");

    there.firewall(&["iifname eth0 meta l4proto tcp drop"])?;
    fs::write(&list, APP)?;
    let _total = Took::new("from the unlisting to the end of global:trans");
    until(app, "nodes()", "[]");
    let _rest = Took::new("from the drop to the end of global:trans");
    until(app, "persistent_term:get(lock)", "released");
    Ok(())
}

/// Runs the program on both ends of a handshake with the restarted `peer`.
fn handshakes_survive(app: &Otp, peer: &Otp) -> Result<()> {
    // The kernel of a frozen node accepts the connection.
    freeze(app)?;
    dial(peer, APP)?;
    until(peer, &is_in_handshake(APP), "true");
    assert_eq!(undial(peer, APP)?, "[]");

    freeze(peer)?;
    app.signal(Signal::CONT);
    until(app, &is_in_handshake(PEER), "true");
    assert_eq!(undial(app, PEER)?, "[]");

    peer.signal(Signal::CONT);
    until(peer, "persistent_term:get(dialled)", "true");
    Ok(())
}

/// On a busy machine a node runs on for a moment after the signal.
fn freeze(node: &Otp) -> Result<()> {
    let pid = node.eval("list_to_integer(os:getpid())")?;
    node.signal(Signal::STOP);
    wait::until("the node is frozen", PATIENCE, || {
        let status = wait::seen(fs::read_to_string(format!("/proc/{pid}/status"))).ok()?;
        status.find("T (stopped)")
    });
    Ok(())
}

fn is_in_handshake(with: &str) -> String {
    format!(
        "{{ok, Owner}} = net_kernel:node_info('{with}', owner),
         [{{_, waiting}}, {{_, Stack}}] = process_info(Owner, [status, current_stacktrace]),
         lists:keymember(recv_status, 2, Stack) or lists:keymember(recv_challenge_reply, 2, Stack)"
    )
}

/// Starts a dial, which stores its result as `dialled`.
fn dial(node: &Otp, to: &str) -> Result<String> {
    let dial = format!("persistent_term:put(dialled, net_kernel:connect_node('{to}'))");
    node.eval(&format!("spawn(fun() -> {dial} end)"))
}

/// Runs the agent's program. It returns `[]` if it has ended no dial.
fn undial(node: &Otp, to: &str) -> Result<String> {
    let program = String::from_iter(UNDIAL.lines().filter(|line| !line.starts_with('%')));
    node.eval(&format!("Node = '{to}', Count = 10, Limit = 1, {program}"))
}

fn until(node: &Otp, expression: &str, value: &str) {
    wait::until(format!("{expression} is {value}"), PATIENCE, || {
        node.eval(expression).ok().filter(|it| it == value)
    });
}
