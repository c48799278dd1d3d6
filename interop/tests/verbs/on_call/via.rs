//! `--via`: the command has one port, and neither an address for the node's name nor its EPMD.

use anyhow::Result;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::otp::{Epmd, Otp, free_port};
use trunkline_interop::verb::{Desk, Said};

use crate::on_call::COOKIE;

const NAME: &str = "app@pod.invalid";

/// A node named [`NAME`], and the value of `--via` for it.
fn node(epmd: &Epmd, more: &[&str]) -> Result<(Otp, String)> {
    let port = free_port()?.to_string();
    let args = [&["-kernel", "inet_dist_listen_min", &port], more].concat();
    let node = Otp::start(epmd, NAME, COOKIE, &args)?;
    Ok((node, format!("localhost:{port}")))
}

#[test]
fn verbs_reach_a_node_and_its_peers_through_one_port() -> Result<()> {
    let desk = Desk::new(&Epmd::start()?, COOKIE)?;
    let epmd = Epmd::start()?;
    let (app, via) = node(&epmd, &[])?;
    let _other = Otp::start(&epmd, "other@127.0.0.1", COOKIE, &[])?;
    app.eval("true = net_kernel:connect_node('other@127.0.0.1')")?;
    let say = |words: &[&str]| desk.say(&[words, &["--via", &via, "--timeout", "120s"]].concat());
    for (words, out) in [
        (&["ping", NAME][..], "pong"),
        (&["nodes", NAME], "visible  other@127.0.0.1"),
        (
            &["rpc", NAME, "--all", "node()"],
            "other@127.0.0.1  'other@127.0.0.1'",
        ),
        (&["wait", NAME, "--min-peers", "1"], "1 peer connected"),
        (&["drain", NAME], "is draining"),
        (&["join", NAME], "is a member"),
        (
            &["ping", "app@127.0.0.1"],
            "the node there calls itself app@pod.invalid",
        ),
    ] {
        let said = say(words)?;
        assert!(said.out.contains(out), "{words:?}: {said:?}");
    }
    let text = "[disconnect_node(N) || N <- nodes(hidden)], timer:sleep(infinity)";
    let cut = say(&["rpc", NAME, text])?;
    assert!(cut.err.contains("the tunnel and the node"), "{cut:?}");
    drop(app);
    let closed = say(&["rpc", NAME, "1"])?;
    assert!(closed.err.contains("tunnel"), "{closed:?}");
    Ok(())
}

#[test]
fn tls_checks_the_real_name_of_the_node() -> Result<()> {
    let ca = Certificates::new("via")?;
    ca.issue("node", "pod.invalid")?;
    let side = format!("[{}, {{verify, verify_peer}}]", ca.shown("node"));
    ca.options(
        "dist.conf",
        &format!("[{{server, {side}}}, {{client, {side}}}]."),
    )?;
    let flags = format!(
        "-proto_dist inet_tls -ssl_dist_optfile {}",
        ca.path("dist.conf").display()
    );
    let epmd = Epmd::start()?;
    let (_app, via) = node(&epmd, &flags.split(' ').collect::<Vec<_>>())?;
    let desk = Desk::new(&epmd, COOKIE)?;
    for (name, out) in [(NAME, "pong"), ("app@other.invalid", "pang: tls_failed")] {
        let mut ping = desk.command(&["ping", name, "--via", &via, "--timeout", "120s"]);
        let said = Said::of(ping.env("ERL_FLAGS", &flags))?;
        assert!(said.out.starts_with(out), "{said:?}");
    }
    Ok(())
}
