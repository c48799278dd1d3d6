//! The settings of a node reach its discovery.

use tokio::net::UdpSocket;
use trunkline::{Node, Tls, Topology};
use trunkline_interop::certificates::{Certificates, arguments};
use trunkline_interop::otp::{Epmd, Otp, free_port};
use trunkline_interop::wait;

use crate::rust_api::{COOKIE, LIMIT};

#[tokio::test(flavor = "multi_thread")]
async fn guest_joins_by_dns_over_tls_without_an_alarm() -> anyhow::Result<()> {
    let (epmd, certificates) = (Epmd::start()?, Certificates::new("test")?);
    certificates.issue("node", "127.0.0.1")?;
    let optfile = certificates.mutual("node", "")?;
    let args = arguments("inet_tls", &optfile);
    let args: Vec<_> = args.iter().map(String::as_str).collect();
    let app = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &args)?;

    let node = Node::builder("guest@127.0.0.1").cookie(COOKIE);
    let node = node.epmd_port(epmd.port).tls(Tls::from_optfile(optfile)?);
    let node = node.start().await?;
    let name_server = UdpSocket::bind("127.0.0.1:0").await?;
    let dns = Topology::dns("app.internal.")
        .option("node_basename", "app")
        .option("nameservers", [name_server.local_addr()?])
        .option("resource_types", ["a"])
        .option("polling_interval", "100ms");
    node.join(dns).await?;
    // An alarm would need four answers.
    for _ in 0..8 {
        tokio::time::timeout(LIMIT, answer_with_loopback(&name_server)).await??;
    }
    node.wait_for_nodes(1, LIMIT).await?;
    wait::until("the app lists the guest", LIMIT, || {
        (app.eval("nodes()").ok()? == "['guest@127.0.0.1']").then_some(())
    });
    let topology = &node.cluster().unwrap().status().engine.topologies[0];
    assert_eq!((topology.lists_self, topology.alarm), (false, None));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_epmd_dial_each_other() -> anyhow::Result<()> {
    let (epmd, port) = (Epmd::start()?, free_port()?);
    let args = format!("-erl_epmd_port {port} -kernel inet_dist_use_interface {{127,0,0,1}}");
    let args: Vec<_> = args.split(' ').collect();
    let app = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &args)?;
    let start = |name| {
        let node = Node::builder(name).cookie(COOKIE).connect_timeout(LIMIT);
        // No port mapper can answer on port 0.
        node.epmd_port(0).without_epmd(port).start()
    };
    let (dialling, dialled) = (start("a@127.0.0.2").await?, start("b@127.0.0.3").await?);
    dialling.join(Topology::nodes([app.name()])).await?;
    dialling.wait_for_nodes(1, LIMIT).await?;
    wait::until("the app reaches b", LIMIT, || {
        (app.eval("net_adm:ping('b@127.0.0.3')").ok()? == "pong").then_some(())
    });
    // `global` completes the mesh.
    dialled.wait_for_nodes(2, LIMIT).await?;
    Ok(())
}

/// Answers one query with the record `A 127.0.0.1` (RFC 1035, section 4.1).
async fn answer_with_loopback(socket: &UdpSocket) -> std::io::Result<usize> {
    let mut query = [0; 512];
    let (_, client) = socket.recv_from(&mut query).await?;
    let (id, body) = (&query[..2], &query[12..]);
    let question = &body[..body.iter().position(|byte| *byte == 0).unwrap() + 5];
    let header = [0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
    let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1];
    socket
        .send_to(&[id, &header, question, &record].concat(), client)
        .await
}
