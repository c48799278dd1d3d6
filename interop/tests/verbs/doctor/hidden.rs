//! Hidden nodes that the user names.

use anyhow::Result;

use crate::doctor::site::{Site, connect, node_on};

#[test]
fn link_between_named_hidden_nodes_is_checked() -> Result<()> {
    let site = Site::new()?;
    let flags = "-hidden -kernel net_ticktime 600";
    let a = site.node("a", flags)?;
    let b = node_on(&site.lab.host(2)?, "b", flags)?;
    let both = [a.name(), b.name()];
    site.finds(&[a.name()], &[], &["paths/hidden"])?;
    site.fails(&both, &["paths/partitioned"; 2])?;
    connect(&a, &b);
    site.fails(&both, &[])?.says("links", "pass on 1 link");
    site.server.firewall(&["ip saddr 10.20.0.2 drop"])?;
    site.fails(&both, &["links/link_stalled"])?;
    Ok(())
}
