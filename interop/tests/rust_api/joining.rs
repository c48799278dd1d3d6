//! The settings of a node reach its discovery.

use trunkline::{Node, Tls, Topology};
use trunkline_interop::certificates::{Certificates, arguments};
use trunkline_interop::otp::{Epmd, Otp, Release};
use trunkline_interop::wait;

use crate::{COOKIE, LIMIT};

#[tokio::test(flavor = "multi_thread")]
async fn guest_joins_over_tls_without_an_alarm() -> anyhow::Result<()> {
    let (epmd, certificates) = (Epmd::start()?, Certificates::new("test")?);
    certificates.issue("node", "127.0.0.1")?;
    let optfile = certificates.mutual("node", "")?;
    let args = arguments("inet_tls", &optfile);
    let args: Vec<_> = args.iter().map(String::as_str).collect();
    let app = Otp::of_release(Release::Otp27, &epmd, "app@127.0.0.1", COOKIE, &args)?;

    let node = Node::builder("guest@127.0.0.1").cookie(COOKIE);
    let node = node.epmd_port(epmd.port).tls(Tls::from_optfile(optfile)?);
    let node = node.start().await?;
    node.join(Topology::nodes([app.name()])).await?;
    node.wait_for_nodes(1, LIMIT).await?;
    wait::until("the app lists the guest", LIMIT, || {
        (app.eval("nodes()").ok()? == "['guest@127.0.0.1']").then_some(())
    });
    let topology = &node.cluster().unwrap().status().engine.topologies[0];
    assert_eq!((topology.lists_self, topology.alarm), (false, None));
    Ok(())
}
