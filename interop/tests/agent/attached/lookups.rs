//! The agent resolves hosts through a node that has its own `lookup`.

use std::net::IpAddr;

use anyhow::Result;
use trunkline_cluster::{AttachConfig, Attached};
use trunkline_interop::otp::Epmd;
use trunkline_proto::Cookie;

use crate::attached::site::{COOKIE, name, start, until};

#[tokio::test(flavor = "multi_thread")]
async fn node_gives_all_addresses_of_a_host_and_is_not_asked_for_an_address() -> Result<()> {
    let epmd = Epmd::start()?;
    let node = start(&epmd, 1, &[])?;
    node.eval(
        "inet_db:set_lookup([file]), [inet_db:add_host({127,0,0,N}, [\"twice\"]) || N <- [7, 8]]",
    )?;
    let mut config = AttachConfig::new(name(1), Cookie::new(COOKIE)?);
    config.epmd_port = epmd.port;
    let (member, _events) = Attached::start(config).await?;
    let environment = member.environment();
    until("it attaches", || environment.agent_process().is_some()).await;

    let resolver = member.resolver();
    let mut found = resolver.resolve("twice").await?;
    found.sort();
    assert_eq!(found, [7, 8].map(|n| IpAddr::from([127, 0, 0, n])));

    node.eval("1 = erlang:trace_pattern({inet, getaddrs, 2}, true, [call_count])")?;
    resolver.resolve("127.0.0.9").await?;
    let calls = node.eval("erlang:trace_info({inet, getaddrs, 2}, call_count)")?;
    assert_eq!(calls, "{call_count,0}");
    Ok(())
}
