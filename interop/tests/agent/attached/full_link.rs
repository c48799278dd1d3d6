//! Disconnects a peer that has stopped reading from a TLS link.

use anyhow::Result;
use rustix::process::Signal;
use trunkline::Tls;
use trunkline_cluster::{AttachConfig, Attached, Member as _, MemberEvent};
use trunkline_interop::certificates::{Certificates, arguments};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_proto::{Cookie, NodeName};

use crate::attached::site::{COOKIE, SOON, until_on};

#[tokio::test(flavor = "multi_thread")]
async fn disconnect_of_a_full_tls_link_does_not_block_net_kernel() -> Result<()> {
    let (epmd, certificates) = (Epmd::start()?, Certificates::new("test")?);
    certificates.issue("node", "127.0.0.1")?;
    let optfile = certificates.mutual("node", "")?;
    let args = arguments("inet_tls", &optfile);
    let args = args.iter().map(String::as_str).chain(KERNEL.split(' '));
    let args = Vec::from_iter(args);
    let start = |name| Otp::start(&epmd, name, COOKIE, &args);
    let (app, peer) = (start("app@127.0.0.1")?, start("peer@127.0.0.1")?);
    let peer_name: NodeName = peer.name().parse()?;

    let mut config = AttachConfig::new(app.name().parse()?, Cookie::new(COOKIE.as_bytes())?);
    (config.epmd_port, config.connect_timeout) = (epmd.port, SOON);
    config.tls = Some(Tls::from_optfile(optfile)?);
    let (member, mut events) = Attached::start(config).await?;
    let mut next = async || tokio::time::timeout(SOON, events.recv()).await.unwrap();
    while !matches!(next().await.unwrap(), MemberEvent::Attached { .. }) {}

    // A link that is not full ends with OTP's usual reason.
    until_on(&app, CONNECT, "true");
    member.disconnect(peer_name.clone()).await?;
    let reason = loop {
        match next().await.unwrap() {
            MemberEvent::LinkDown(node, reason) if node == peer_name => break reason,
            _ => {}
        }
    };
    assert_eq!(reason.text, "disconnect");
    until_on(&peer, "nodes()", "[]");

    until_on(&app, CONNECT, "true");
    peer.signal(Signal::STOP);
    app.eval(FLOOD)?;
    until_on(&app, IS_FULL, "true");
    member.disconnect(peer_name).await?;
    until_on(&app, "nodes()", "[]");
    assert_eq!(app.eval("net_kernel:get_net_ticktime()")?, "3600");
    assert_eq!(
        app.eval("nodes(hidden)")?,
        "['rem-trunkline-app@127.0.0.1']"
    );
    // A probe of another test may have reached the node's port, which TLS logs as a notice.
    let output = app.output().replace("NOTICE REPORT", "");
    assert!(!output.contains("REPORT"), "{output}");
    Ok(())
}

/// No tick ends the link, and only the test dials.
const KERNEL: &str = "-kernel net_ticktime 3600 -kernel dist_auto_connect never";

const CONNECT: &str = "net_kernel:connect_node('peer@127.0.0.1')";

/// Sends until the link has ended.
const FLOOD: &str = "Data = binary:copy(<<0>>, 100000),
    register(flood, spawn(fun Send() ->
        erlang:send({nobody, 'peer@127.0.0.1'}, Data, [noconnect]) =:= ok andalso Send()
    end))";

/// Whether the sender is suspended, and the link's buffer stays as it is.
const IS_FULL: &str = "Look = fun() -> process_info(whereis(flood), [status, reductions]) end,
    Before = Look(),
    timer:sleep(1000),
    Look() =:= Before andalso hd(Before) =:= {status, suspended}";
