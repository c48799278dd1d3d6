use std::process::Command;

use anyhow::Result;
use trunkline_interop::process::run;
use trunkline_interop::wait;
use trunkline_interop::workspace::conda;

use crate::registries::member::Member;
use crate::registries::outage::boot_after_outage;
use crate::registries::server::{Server, free_ports};
use crate::registries::{PATIENCE, killed_ends_for_a_silenced_reader, scenario, silent};

/// A server with these settings in HCL, and the port of its API.
fn start(settings: &'static str) -> Result<(Server, u16)> {
    let program = conda("consul")?;
    let [http, server, lan] = free_ports();
    let consul = Server::new(http, move |dir| {
        let mut consul = Command::new(&program);
        // Otherwise Consul checks online for a newer version.
        consul.env("CHECKPOINT_DISABLE", "1");
        consul.current_dir(dir).args([
            "agent",
            "-server",
            "-bootstrap-expect=1",
            "-data-dir=data",
            "-bind=127.0.0.1",
            "-client=127.0.0.1",
            "-hcl=disable_update_check = true",
            "-dns-port=-1",
            "-grpc-port=-1",
            "-serf-wan-port=-1",
        ]);
        consul.arg(format!("-http-port={http}"));
        consul.arg(format!("-server-port={server}"));
        consul.arg(format!("-serf-lan-port={lan}"));
        consul.arg(format!("-hcl={settings}"));
        consul
    });
    Ok((consul, http))
}

#[test]
fn nodes_find_each_other_through_consul() -> Result<()> {
    let (mut consul, http) = start("acl { enabled = false }")?;
    // https://github.com/hashicorp/consul/issues/2644. Its lists are samples, so a short one ends no link.
    consul.answers_during_replay = true;
    let at = |port| {
        format!(
            "strategy = 'consul'\nbase_url = 'http://127.0.0.1:{port}'\nservice_name = 'my-app'\n"
        )
    };
    let options = |ttl| format!("{}polling_interval = '500ms'\nttl = '{ttl}'\n", at(http));
    let members = scenario(&mut consul, &options("10m"), &options("5s"));
    let reads = |port| format!("{}register = false\npolling_interval = '1h'\n", at(port));
    killed_ends_for_a_silenced_reader(members, &silent::member(http, "index=", reads));
    Ok(())
}

#[test]
fn token_without_node_read_is_an_error_until_it_gets_the_rule() -> Result<()> {
    const TOKEN: &str = "11111111-1111-4111-8111-111111111111";
    const WRITE: &str = r#"service "my-app" { policy = "write" }"#;
    // Consul 1.11 renamed `master` to `initial_management`, and still accepts it.
    let (_consul, http) = start(
        r#"acl { enabled = true default_policy = "deny" tokens { master = "root" agent = "root" } }"#,
    )?;
    let program = conda("consul")?;
    let acl = |args: &[&str]| {
        let mut command = Command::new(&program);
        command.env("CONSUL_HTTP_ADDR", format!("127.0.0.1:{http}"));
        run(command
            .env("CONSUL_HTTP_TOKEN", "root")
            .arg("acl")
            .args(args))
    };
    // Consul refuses requests until it has elected itself leader.
    wait::until("the policy", PATIENCE, || {
        acl(&["policy", "create", "-name=app", "-rules", WRITE]).ok()
    });
    acl(&["token", "create", "-policy-name=app", "-secret", TOKEN])?;
    let options = format!(
        "strategy = 'consul'\nbase_url = 'http://127.0.0.1:{http}'\nservice_name = 'my-app'\n\
         access_token = '{TOKEN}'\npolling_interval = '500ms'\nttl = '2s'\n"
    );
    let member = Member::start("app@10.0.0.1", &options);
    member.until_fails_with("app@10.0.0.1, but does not show it");
    let lists = member.lists_since(0);
    assert!(lists.iter().all(Vec::is_empty), "{lists:?}");

    let rules = format!("{WRITE}\nnode_prefix \"\" {{ policy = \"read\" }}");
    acl(&["policy", "update", "-name=app", "-rules", &rules])?;
    member.until_lists(&["app@10.0.0.1"]);
    Ok(())
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn node_starts_with_its_peer_after_an_outage_of_consul() -> Result<()> {
    let topology = r#":consul, config: [base_url: "http://10.20.0.9:8500", service_name: "app"]"#;
    boot_after_outage(topology, |_, host| {
        let mut consul = host.command(conda("consul")?);
        consul.args([
            "agent",
            "-dev",
            "-client=10.20.0.9",
            "-hcl=disable_update_check = true",
        ]);
        host.start(consul, "consul.log")
    })
}
