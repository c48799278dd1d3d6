//! Faults of name servers and APIs, with and without an agent.

use anyhow::Result;
use trunkline_interop::certificates::Certificates;
use trunkline_interop::digitalocean::{Api, Droplet, Trouble};
use trunkline_interop::dns::{NameServer, Record};
use trunkline_interop::netns::API_HOST;
use trunkline_interop::{wait, workspace};

use crate::doctor::site::{COOKIE, PATIENCE, Site};

#[test]
fn dns_answers_are_shown_and_listed_peers_are_dialled() -> Result<()> {
    let mut site = Site::new()?;
    let mut dns = NameServer::start(&site.lab.host(53)?, 0)?;
    let records = [
        ("app.internal", 1),
        ("app.internal", 53),
        ("one.internal", 53),
    ];
    let records = records.map(|(name, n)| Record::address(name, [10, 20, 0, n]));
    dns.serve("internal", records.into())?;
    site.desk
        .resolve_with(&[dns.host().private().into()], &[])?;
    let node = site.node("app", "")?;

    site.fails(&["app@typo.internal"], &["resolver/unresolved"])?
        .says("resolver", "10.20.0.53");
    site.finds(
        &["app@app.internal"],
        &["name/name_mismatch"],
        &["resolver/several_addresses"],
    )?
    .says("resolver", "A: 10.20.0.1, 10.20.0.53; AAAA: none");

    // The variables of a release with dns_cluster.
    site.env = vec![
        ("RELEASE_NODE", node.name().into()),
        ("DNS_CLUSTER_QUERY", "app.internal".into()),
    ];
    site.fails(&[], &["epmd/epmd_unreachable"])?
        .says("name", "listed by a source: app@10.20.0.53");
    site.env[1].1 = "one.internal".into();
    site.fails(&[], &["epmd/epmd_unreachable"])?
        .says("epmd", "load balancer");
    dns.fail("internal")?;
    // A and AAAA are a source each.
    site.fails(&[], &["source/source_failed"; 2])?
        .says("source", "SERVFAIL");
    Ok(())
}

#[test]
fn api_shows_scope_quota_and_empty_list() -> Result<()> {
    let mut site = Site::new()?;
    site.desk = site.server.clone();
    let authority = Certificates::new("api")?;
    authority.write_ca(&site.desk.dir().join("ca.pem"))?;
    let api = Api::start(&site.lab.host(API_HOST)?, &authority)?;
    api.allow_bursts();
    let _node = site.node("app", "")?;
    let file = site.desk.dir().join("trunkline.toml");
    let config = format!(
        "[node]\nname = 'app@10.20.0.1'\n[topologies.web]\nstrategy = 'digitalocean'\ntoken = '{}'\napi_ca_file = 'ca.pem'\n",
        api.token()
    );
    std::fs::write(&file, format!("{config}tag = 1"))?;
    site.fails(&[], &["source/bad_configuration"])?;
    std::fs::write(&file, config)?;
    site.fails(&[], &["source/no_results"])?;

    // The cause is on the first line, and the file still has every check.
    let said = site.plain_doctor(&["--timeout", "60s", "--report", "report.txt"])?;
    assert!(
        said.code == 1 && said.out.starts_with("✗ source"),
        "{said:?}"
    );
    assert_eq!(said.out.matches('✓').count(), 1, "{said:?}");
    let report = std::fs::read_to_string(site.desk.dir().join("report.txt"))?;
    assert!(report.contains("  ✓ epmd"), "{report}");

    api.put(Droplet::of(&site.server, "app"));
    api.use_quota(4900);
    site.finds(&[], &[], &["source/quota_low"])?
        .says("source", "lists 1 node");
    api.use_quota(0);
    api.fault(Trouble::Status(403));
    let refused = || {
        wait::until("the missing scope is named", PATIENCE, || {
            let said = site.doctor(&["--timeout", "60s"]).ok()?;
            assert!(!format!("{said:?}").contains(api.token()));
            (said.code == 1 && said.out.contains("droplet:read")).then_some(said.out)
        })
    };
    assert!(refused().contains("✗ source"));

    let mut run = site.desk.command(workspace::trunkline());
    run.arg("run").env("RELEASE_COOKIE", COOKIE);
    let _agent = site.desk.start(run, "agent.log")?;
    wait::until("the agent runs", PATIENCE, || {
        refused().contains("served by an agent").then_some(())
    });
    // Now only the agent knows the source.
    std::fs::remove_file(file)?;
    assert!(refused().contains("✗ source"));
    Ok(())
}

#[test]
fn droplet_without_a_node_draws_the_offer_of_tag_name_with_and_without_an_agent() -> Result<()> {
    let mut site = Site::new()?;
    let database = std::mem::replace(&mut site.desk, site.server.clone());
    let authority = Certificates::new("api")?;
    authority.write_ca(&site.desk.dir().join("ca.pem"))?;
    let api = Api::start(&site.lab.host(API_HOST)?, &authority)?;
    api.allow_bursts();
    api.set(vec![
        Droplet::of(&site.server, "app"),
        Droplet::of(&database, "db"),
    ]);
    let _node = site.node("app", "")?;
    let config = format!(
        "[node]\nname = 'app@10.20.0.1'\n[topologies.web]\nstrategy = 'digitalocean'\ntoken = '{}'\n\
         api_ca_file = 'ca.pem'\nhealth_check = {{ type = 'tcp', port = 80 }}\n",
        api.token()
    );
    std::fs::write(site.desk.dir().join("trunkline.toml"), config)?;

    let offer = "if that Droplet should run no node, set tag_name";
    let said = site.doctor(&["--timeout", "60s"])?;
    assert!(said.out.contains(offer), "{said:?}");

    let mut run = site.desk.command(workspace::trunkline());
    run.arg("run").env("RELEASE_COOKIE", COOKIE);
    let _agent = site.desk.start(run, "agent.log")?;
    wait::until("the offer beside the agent", PATIENCE, || {
        let out = site.doctor(&["--timeout", "60s"]).ok()?.out;
        (out.contains("served by an agent") && out.contains(offer)).then_some(())
    });
    Ok(())
}
